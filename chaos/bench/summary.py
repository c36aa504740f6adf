"""Writes summary.json: the figures of a run, compared with its baselines and with another commit."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from chaos.bench.measure import Measure
from chaos.checks.percentiles import summarise

FILE = "summary.json"
Entry = dict[str, str | int | float | dict[str, float]]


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
    """Write summary.json, and return its path.

    `commit`, `theirs`: the other commit, and its measures. `notes`: sentences about what could not be measured.
    """
    summary: dict[str, object] = {**entries((*baselines, *ours))}
    if commit:
        theirs_entries = {
            k: v for k, v in entries((*baselines, *theirs)).items() if k not in {one.name for one in baselines}
        }
        summary["against"] = {"commit": commit, "ratios": ratios(ours, theirs), "theirs": theirs_entries}
    if notes:
        summary["notes"] = list(notes)
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / FILE
    path.write_text(json.dumps(summary, indent=1) + "\n")
    return path


def lines(measures: Mapping[str, Entry]) -> list[str]:
    """Return the lines of a table for the terminal: one for each measure, and one for its parts."""
    found = []
    for name, entry in measures.items():
        line = f"{name:34} {_number(entry['p50']):>9} {_number(entry['p99']):>9} {_number(entry['max']):>9}"
        line += f" {entry['unit']!s:10} {entry['runs']!s:>5} runs"
        if "of" in entry:
            line += f"   {entry['multiple_p50']} / {entry['multiple_p99']} x {entry['of']}"
        found.append(line)
        parts = entry.get("parts")
        if isinstance(parts, dict):
            found.append("    " + ", ".join(f"{part} {_number(value)}" for part, value in parts.items()))
    return found


def _number(value: object) -> str:
    if not isinstance(value, int | float):
        raise TypeError(f"{value!r} is no figure")
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.3g}"
