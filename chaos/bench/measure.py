"""Collects measured values, and writes them to files."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from chaos.checks.percentiles import summarise


@dataclass(frozen=True, slots=True)
class Measure:
    """All values of one measure, in one unit."""

    name: str
    unit: str
    values: list[float]
    of: str = ""  # a baseline of the same run; figures are also given in multiples of its p50
    parts: dict[str, list[float]] = field(default_factory=dict)  # the shares in each value, e.g. of each process

    def write(self, folder: Path) -> str:
        """Write <name>.json, and return the figures as a line of text. Raises ValueError without values."""
        summary = summarise(self.values)
        folder.mkdir(parents=True, exist_ok=True)
        figures = {self.name: {"unit": self.unit, **asdict(summary)}}
        (folder / f"{self.name}.json").write_text(json.dumps(figures, indent=1) + "\n")
        return (
            f"{self.name}: {summary.runs} runs, min {summary.min:g}, p50 {summary.p50:g}, p99 {summary.p99:g},"
            f" max {summary.max:g} {self.unit}"
        )


class Sink:
    """Collects the measures of one cluster from all rounds."""

    def __init__(self) -> None:
        self._measures: dict[str, Measure] = {}
        self.notes: list[str] = []  # what could not be measured

    def add(
        self, name: str, unit: str, values: Sequence[float], *, of: str = "", parts: Mapping[str, float] | None = None
    ) -> None:
        """Add values to a measure. `parts`: the shares in this value, e.g. of each process."""
        measure = self._measures.setdefault(name, Measure(name, unit, [], of))
        measure.values.extend(values)
        for part, value in (parts or {}).items():
            measure.parts.setdefault(part, []).append(value)

    def note(self, sentence: str) -> None:
        if sentence not in self.notes:
            self.notes.append(sentence)

    def measures(self) -> list[Measure]:
        """Return all measures that have values."""
        return [measure for measure in self._measures.values() if measure.values]
