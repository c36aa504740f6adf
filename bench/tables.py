"""Writes results as Markdown tables, for the terminal and for the docs."""

import shlex
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from bench.results import Entry, Results, number

if TYPE_CHECKING:  # the package imports matplotlib
    from chaos.report.tables import Table

_MIN_SAMPLES_FOR_P99 = 100


def table(headings: Sequence[str], rows: Iterable[Sequence[str]], *, numeric: bool = False) -> str:
    """Return a Markdown table. `numeric`: align all columns but the first to the right."""
    rule = "|---|" + ("--:|" if numeric else "---|") * (len(headings) - 1)
    head, *body = (f"| {' | '.join(cells)} |" for cells in (headings, *rows))
    return "\n".join((head, rule, *body))


def of_report(found: "Table") -> str:
    """Return a table of a chaos report."""
    rows = ((name, *map(str, cells)) for name, cells in found.lines.items())
    return table((found.title, *found.headings), rows, numeric=True)


def paragraphs(*texts: str) -> str:
    return "\n\n".join(text for text in texts if text)


def cell(entry: Entry) -> str:
    """Return the median with its unit, and the p99 or the maximum if there are several values."""
    if entry.failed:
        return f"failed: {entry.failed}"
    text = f"{number(entry.p50)} {entry.unit}".strip()
    name, high = ("p99", entry.p99) if entry.runs >= _MIN_SAMPLES_FOR_P99 else ("maximum", entry.max)
    return text if entry.runs == 1 else f"{text} (median), {number(high)} ({name})"


def detailed_cell(entry: Entry) -> str:
    """Return the `cell`, its multiples of the baseline (p50 / p99), and its parts."""
    multiples = f"{entry.multiple_p50} / {entry.multiple_p99} x {entry.of}" if entry.of else ""
    parts = ", ".join(f"{name} {number(value)}" for name, value in entry.parts.items())
    return "; ".join(text for text in (cell(entry), multiples, parts) if text)


def overview(results: Results) -> str:
    """Return a row for each measure, beside that of the other commit, and then the notes."""
    headings, ratios = ["measure", "result", "samples"], results.ratios()
    rows = {name: [name, detailed_cell(entry), f"{entry.runs:,}"] for name, entry in results.measures.items()}
    if results.commit:
        headings += [f"theirs ({results.commit[:12]})", "ours / theirs"]
        for name, row in rows.items():
            row += [detailed_cell(results.theirs[name]) if name in results.theirs else "", str(ratios.get(name, ""))]
    return paragraphs(table(headings, rows.values()), *results.notes)


def options() -> str:
    """Return the options of this command, as the variable of its make target has them."""
    return shlex.join(sys.argv[2:])


def publish(results: Results, file: Path, text: str) -> None:
    """Write the results of this command, and print their text."""
    replace(results, options=options()).write(file)
    click.echo(f"\n{text}\n\nwritten: {file}")
