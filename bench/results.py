"""Collects measured values, and writes summary.json: the figures, compared with baselines and with another commit."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from statistics import median

from chaos.checks.percentiles import summarise

FILE = "summary.json"
# Earlier releases have these names. Files have a measure under all its names, and --only accepts each.
OLD_NAMES = {
    "available_kill_write_gap": "leader_kill_write_gap",
    "available_kill_write_gap_until_back": "leader_kill_write_gap",
    "available_kill_timeline_gap": "leader_kill_timeline_gap",
    "post_to_follower": "post_to_follower_ms",
}
_MAX_SHOWN = 20  # values in a line of progress
Entry = dict[str, str | int | float | dict[str, float]]


@dataclass(frozen=True, slots=True)
class Measure:
    """All values of one measure, in one unit."""

    name: str
    unit: str
    values: list[float]
    of: str = ""  # a baseline of the same run; figures are also given in multiples of its p50
    parts: dict[str, list[float]] = field(default_factory=dict)  # the shares in each value, e.g. of each process


class Sink:
    """Collects the measures of one cluster from all rounds."""

    def __init__(self, on_progress: Callable[[str], None] = print) -> None:
        self.on_progress = on_progress
        self._measures: dict[str, Measure] = {}
        self.notes: list[str] = []  # what could not be measured

    def add(
        self, name: str, unit: str, values: Sequence[float], *, of: str = "", parts: Mapping[str, float] | None = None
    ) -> None:
        """Add values to a measure, and report them. `parts`: the shares in this value, e.g. of each process."""
        measure = self._measures.setdefault(name, Measure(name, unit, [], of))
        measure.values.extend(values)
        for part, value in (parts or {}).items():
            measure.parts.setdefault(part, []).append(value)
        shown = (
            ", ".join(map(_number, values)) if len(values) <= _MAX_SHOWN else f"p50 {_number(summarise(values).p50)}"
        )
        self.on_progress(f"{name}: {shown} {unit}")

    def measures(self) -> list[Measure]:
        """Return all measures that have values."""
        return [measure for measure in self._measures.values() if measure.values]


def entries(measures: Sequence[Measure]) -> dict[str, Entry]:
    """Return an entry for each measure. Multiples are relative to the p50 of its baseline, if that was measured."""
    found = {measure.name: measure for measure in measures}
    return {measure.name: _entry(measure, found.get(measure.of)) for measure in measures}


def _entry(measure: Measure, baseline: Measure | None) -> Entry:
    figures = summarise(measure.values)
    entry: Entry = {
        "unit": measure.unit,
        "runs": figures.runs,
        "p50": figures.p50,
        "p99": figures.p99,
        "max": figures.max,
    }
    if baseline is not None and (one := summarise(baseline.values).p50) > 0:
        entry |= {"multiple_p50": round(figures.p50 / one, 3), "multiple_p99": round(figures.p99 / one, 3)}
        entry["of"] = baseline.name
    if measure.parts:
        entry["parts"] = {name: round(median(values), 3) for name, values in measure.parts.items()}
    return entry


def ratios(ours: Sequence[Measure], theirs: Sequence[Measure]) -> dict[str, float]:
    """Return the ratio of the medians, ours / theirs, for each measure that both have. Skip those where theirs is 0."""
    others = {measure.name: summarise(measure.values).p50 for measure in theirs}
    return {
        measure.name: round(summarise(measure.values).p50 / others[measure.name], 3)
        for measure in ours
        if others.get(measure.name)
    }


def write_summary(
    folder: Path,
    baselines: Sequence[Measure],
    ours: Sequence[Measure],
    *,
    commit: str = "",
    theirs: Sequence[Measure] = (),
    notes: Sequence[str] = (),
) -> Path:
    """Write <name>.json for each of our measures, and summary.json. Return the path of the summary.

    `commit`, `theirs`: the other commit, and its measures. `notes`: sentences about what could not be measured.
    """
    ours, theirs = _with_old_names(ours), _with_old_names(theirs)
    summary: dict[str, object] = {**entries((*baselines, *ours))}
    if commit:
        found = entries((*baselines, *theirs))
        theirs_entries = {measure.name: found[measure.name] for measure in theirs}
        summary["against"] = {"commit": commit, "ratios": ratios(ours, theirs), "theirs": theirs_entries}
    if notes:
        summary["notes"] = list(notes)
    folder.mkdir(parents=True, exist_ok=True)
    for measure in ours:
        figures = {measure.name: {"unit": measure.unit, **asdict(summarise(measure.values))}}
        (folder / f"{measure.name}.json").write_text(json.dumps(figures, indent=1) + "\n")
    path = folder / FILE
    path.write_text(json.dumps(summary, indent=1) + "\n")
    return path


def _with_old_names(measures: Sequence[Measure]) -> list[Measure]:
    copies = (replace(one, name=old) for old, name in OLD_NAMES.items() for one in measures if one.name == name)
    return [*measures, *copies]


def lines(measures: Mapping[str, Entry]) -> list[str]:
    """Return the lines of a table for the terminal: one for each measure, and one for its parts."""
    found = []
    for name, entry in measures.items():
        single = entry["runs"] == 1
        figures = (_number(entry["p50"]), *("" if single else _number(entry[key]) for key in ("p99", "max")))
        line = f"{name:34} {' '.join(f'{figure:>9}' for figure in figures)}"
        line += f" {entry['unit']!s:10} {entry['runs']!s:>5} {'run ' if single else 'runs'}"
        if "of" in entry:
            multiples = entry["multiple_p50"] if single else f"{entry['multiple_p50']} / {entry['multiple_p99']}"
            line += f"   {multiples} x {entry['of']}"
        found.append(line)
        parts = entry.get("parts")
        if isinstance(parts, dict):
            found.append("    " + ", ".join(f"{part} {_number(value)}" for part, value in parts.items()))
    return found


def _number(value: object) -> str:
    if not isinstance(value, int | float):
        raise TypeError(f"{value!r} is no figure")
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.3g}"
