"""Collects measured values, and defines the JSON file that every benchmark writes.

The file has an `Entry` under the name of each measure. The other keys are optional:

    options    the options of the command
    settings   the sizes of the run
    notes      sentences about its conditions, and about missing measures
    against    the `commit` of --against, its entries (`theirs`), and the `ratios` of the medians
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from statistics import median
from typing import Any, Self

import msgspec

from chaos.errors import CannotRun
from chaos.measures.percentiles import Summary, summarise

_MAX_SHOWN = 20  # values in a line of progress


class Lost(CannotRun):
    """The service lost, duplicated or reordered a post, so all figures of the run are worthless."""


@dataclass(frozen=True, slots=True)
class Measure:
    """All values of one measure, in one unit."""

    name: str
    unit: str
    values: list[float]
    of: str = ""  # a baseline of the same run; figures are also given in multiples of its p50
    parts: dict[str, list[float]] = field(default_factory=dict)  # details of each value, e.g. each process's share
    failed: str = ""  # why it has no values


def single(name: str, value: float, unit: str, parts: Mapping[str, float] | None = None) -> Measure:
    return Measure(name, unit, [value], parts={part: [share] for part, share in (parts or {}).items()})


class Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    """The figures of a measure. `parts` are medians. If it has `failed`, it has no runs."""

    unit: str
    runs: int
    min: float
    p50: float
    p99: float
    max: float
    of: str = ""
    multiple_p50: float | None = None
    multiple_p99: float | None = None
    parts: dict[str, float] = {}
    failed: str = ""


def entries(measures: Iterable[Measure]) -> dict[str, Entry]:
    """Return an entry for each name. Multiples are relative to the p50 of its baseline, if that was measured.

    Measures of one name count as one, which has failed if any of them has.
    """
    found: dict[str, Measure] = {}
    for measure in measures:
        _join(found, measure)
    return {name: _entry(measure, found.get(measure.of)) for name, measure in found.items()}


def _join(found: dict[str, Measure], new: Measure) -> None:
    """Add a measure to those of earlier rounds."""
    old = found.get(new.name)
    if old is None or new.failed:
        found[new.name] = new
    elif not old.failed:
        parts = {name: old.parts.get(name, []) + new.parts.get(name, []) for name in old.parts | new.parts}
        found[new.name] = replace(old, values=old.values + new.values, parts=parts)


def _entry(measure: Measure, baseline: Measure | None) -> Entry:
    figures = summarise(measure.values) if measure.values else Summary(0, 0, 0, 0, 0)
    parts = {name: round(median(values), 3) for name, values in measure.parts.items()}
    entry = Entry(measure.unit, **asdict(figures), parts=parts, failed=measure.failed)
    if baseline is None or not (one := summarise(baseline.values).p50):
        return entry
    p50, p99 = round(figures.p50 / one, 3), round(figures.p99 / one, 3)
    return msgspec.structs.replace(entry, of=baseline.name, multiple_p50=p50, multiple_p99=p99)


@dataclass(frozen=True, slots=True)
class Results:
    measures: Mapping[str, Entry]
    settings: Mapping[str, float] = field(default_factory=dict)
    notes: Sequence[str] = ()
    commit: str = ""
    theirs: Mapping[str, Entry] = field(default_factory=dict)
    options: str = ""

    def group(self, name: str) -> dict[str, Entry]:
        """Return the measures that are called "NAME/...", by the rest of their names."""
        return {key.partition("/")[2]: entry for key, entry in self.measures.items() if key.startswith(f"{name}/")}

    def ratios(self) -> dict[str, float]:
        """Return ours / theirs of the medians, for each measure that both have. Skip those where theirs is 0."""
        both = ((name, ours, self.theirs.get(name)) for name, ours in self.measures.items() if ours.runs)
        return {name: round(ours.p50 / theirs.p50, 3) for name, ours, theirs in both if theirs and theirs.p50}

    def write(self, file: Path) -> None:
        against = self.commit and {"commit": self.commit, "ratios": self.ratios(), "theirs": self.theirs}
        others = {"options": self.options, "settings": self.settings, "notes": self.notes, "against": against}
        content = {**self.measures, **{key: value for key, value in others.items() if value}}
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(msgspec.json.format(msgspec.json.encode(content), indent=1) + b"\n")

    @classmethod
    def of_json(cls, content: Mapping[str, Any]) -> Self:
        """Return our side of a decoded file. Raises msgspec.ValidationError."""
        others = {key: content[key] for key in ("options", "settings", "notes") if key in content}
        measures = {name: entry for name, entry in content.items() if name not in (*others, "against")}
        return cls(msgspec.convert(measures, dict[str, Entry]), **others)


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
        shares = {part: [share] for part, share in (parts or {}).items()}
        _join(self._measures, Measure(name, unit, [*values], of, shares))
        shown = ", ".join(map(number, values)) if len(values) <= _MAX_SHOWN else f"p50 {number(median(values))}"
        self.on_progress(f"{name}: {shown} {unit}")

    def measures(self) -> list[Measure]:
        """Return all measures that have values."""
        return [measure for measure in self._measures.values() if measure.values]


def number(value: float) -> str:
    """Return a measured value without decimals from 10 on, and with two digits below."""
    return f"{value:,.0f}" if abs(value) >= 10 else f"{value:.2g}"
