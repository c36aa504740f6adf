"""Prints the report on a terminal."""

import rich.table
from rich.console import Console

from chaos.checks.verdict import Word
from chaos.report.contents import Run
from chaos.report.guarantees import checks
from chaos.report.summary import summary
from chaos.report.tables import PROBED, Table, crowd_waits, first_screen, longest_waits

_COLOURS = {Word.PASS: "green", Word.FAIL: "red"}


def show(console: Console, run: Run) -> None:
    """Print the waits by fault, the checked guarantees and the verdict, and then the page's first screen."""
    verdict = run.verdict
    first = first_screen(run.rows)
    # More kinds of clients do not fit into 80 columns.
    for table in (longest_waits(run.rows, PROBED), crowd_waits(run.rows, run.seen.crowd_size)):
        if table.lines and table not in first:
            console.print(_drawn(table))
    console.print(run.load_note, soft_wrap=True)
    if run.clock_error_ms:
        console.print(f"The instants of the kills are exact to {run.clock_error_ms:.1f} ms.")
    for check in checks(run):
        if check.problem:
            console.print(f"broken  {check.title}: {check.problem}", style="red", markup=False, soft_wrap=True)
        elif check.looked_at:
            console.print(f"held  {check.title} ({check.looked_at})", soft_wrap=True)
        else:
            console.print(f"not checked  {check.title} (needs {check.needs})", soft_wrap=True)
    style = f"bold {_COLOURS.get(verdict.word, 'yellow')}"
    console.print(verdict.word, style=style)
    for reason in verdict.reasons:
        console.print(f"  - {reason}", markup=False)
    console.print(f"report: {run.folder / 'report.html'}\n", markup=False, soft_wrap=True)
    if run.warning:
        console.print(run.warning, style="yellow", soft_wrap=True)
    for table in first:
        console.print(_drawn(table))
    for n, sentence in enumerate(summary(run)):
        console.print(sentence, style=None if n else style, markup=False, soft_wrap=True)


def _drawn(table: Table) -> rich.table.Table:
    drawn = rich.table.Table("fault", title=table.title, title_justify="left")
    for heading in table.headings:
        drawn.add_column(heading, justify="right")
    for name, cells in table.lines.items():
        drawn.add_row(name, *("\n".join((cell.figure, *cell.notes)) for cell in cells))
    return drawn
