"""Compares the report.json of two runs."""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from rich.console import Console
from rich.table import Table

from chaos.cannot_run import CannotRun
from chaos.checks.difference import Difference, Trend, difference
from chaos.report.json import VERSION

_STYLE = {Trend.BETTER: "green", Trend.WORSE: "red", Trend.NOISE: "", Trend.TOO_FEW: "dim"}

Report = dict[str, Any]  # see json.py for its fields


@dataclass(frozen=True, slots=True)
class ComparedFigure:
    """A figure that both runs have. `of_service`: False if it describes only the machine."""

    name: str
    difference: Difference
    of_service: bool = True

    @property
    def got_worse(self) -> bool:
        """Whether the service got worse."""
        return self.of_service and self.difference.change is Trend.WORSE


def read_report(path: Path) -> Report:
    """Read the report.json of a run directory, or a report.json itself. Raises CannotRun."""
    file = path / "report.json" if path.is_dir() else path
    try:
        found = json.loads(file.read_text())
    except (OSError, ValueError) as e:
        raise CannotRun(f"{file} cannot be read ({e}); `sns-chaos report {path}` makes it") from e
    if not isinstance(found, dict) or found.get("version") != VERSION:
        raise CannotRun(f"{file} has another format; create it again with `sns-chaos report FOLDER`")
    return found


def compare(before: Report, after: Report) -> list[ComparedFigure]:
    """Compare all figures: first by kind of fault, in the order of the first run, then those of all windows."""
    rows: list[ComparedFigure] = []
    for kind, target in dict.fromkeys((fault["kind"], fault["target"]) for fault in before["faults"]):
        for what in ("writes", "timeline", "reads", "arrivals"):
            rows += _row(before, after, f"{kind} {target}, {what} ms", _downtime(kind, target, what))
    rows += _row(before, after, "posts/s", _each("posts_per_second"), more_is_better=True)
    rows += _row(before, after, "without a fault, writes ms", _each("calm_ms"))
    rows += _row(before, after, "baseline, ms", _each("bare_ms"), of_service=False)
    return rows


def show_comparison(console: Console, rows: list[ComparedFigure]) -> None:
    """Print the table, and a warning if the speed of the machine differs between the runs."""
    table = Table(box=None)
    table.add_column("p50 of", no_wrap=True)
    for heading in ("before", "after", "ratio", "99 % between"):
        table.add_column(heading, justify="right")
    table.add_column("", no_wrap=True)
    for row in rows:
        found = row.difference
        figures = (f"{found.before:,.1f}", f"{found.after:,.1f}", f"{found.after / found.before:.2f}")
        table.add_row(
            row.name, *figures, f"{found.low:.2f} - {found.high:.2f}", found.change, style=_STYLE[found.change]
        )
    console.print(table)
    if any(not row.of_service and row.difference.change in (Trend.BETTER, Trend.WORSE) for row in rows):
        console.print("The baseline has changed, so the machine was not equally fast in both runs.")


def _row(
    before: Report,
    after: Report,
    name: str,
    values: Callable[[Report], list[float]],
    *,
    more_is_better: bool = False,
    of_service: bool = True,
) -> Iterator[ComparedFigure]:
    """Yield a row if both runs have measured this figure."""
    old, new = values(before), values(after)
    if old and new:
        yield ComparedFigure(name, difference(old, new, more_is_better=more_is_better), of_service)


def _downtime(kind: str, target: str, what: str) -> Callable[[Report], list[float]]:
    def values(report: Report) -> list[float]:
        faults = [fault for fault in report["faults"] if (fault["kind"], fault["target"]) == (kind, target)]
        return [fault["downtime_ms"][what] for fault in faults if fault["downtime_ms"].get(what)]

    return values


def _each(key: str) -> Callable[[Report], list[float]]:
    return lambda report: [fault[key] for fault in report["faults"] if fault[key]]
