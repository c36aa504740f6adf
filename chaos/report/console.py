"""Prints the report on a terminal: the checks and budgets, one table, and the verdict."""

from collections.abc import Iterator, Sequence

import rich.box
import rich.table
from rich.console import Console
from rich.padding import Padding
from rich.text import Text

from chaos.checks.verdict import Word
from chaos.measures.budgets import BudgetResult
from chaos.measures.waits import Client
from chaos.records.counts import counted
from chaos.records.text import readable
from chaos.report.contents import Run
from chaos.report.guarantees import Check, checks
from chaos.report.summary import summary
from chaos.report.tables import NAMES, NET_GAP, PROBED, UNIT, Cell, budget_line, by_measure

_COLOURS = {Word.PASS: "green", Word.FAIL: "red"}
_INDENT = "    "
_NARROW_WIDTH = 10  # of a column of figures, so that the crowd leaves room for the names of faults


def show(console: Console, run: Run) -> None:
    """Print the checks, what each fault cost, and the verdict. Text from the run is never read as markup."""
    for check in checks(run):
        console.print(_check(check), soft_wrap=True)
    for budget in (one for one in run.verdict.budgets if one.limit_ms):
        style = "red" if budget.result is BudgetResult.EXCEEDED else ""
        console.print(_text(f"{budget.result}  {budget_line(budget)}", style=style), soft_wrap=True)
    if (table := _table(run)).row_count:
        console.print()
        console.print(table)
    for note in _notes(run):
        console.print(_text(note), soft_wrap=True)
    console.print()
    for line in _verdict(run):
        console.print(line, soft_wrap=True)


def _text(text: str, style: str = "") -> Text:
    return Text(readable(text), style)


def _indented(text: str) -> str:
    return _INDENT + text.replace("\n", f"\n{_INDENT}")


def _check(check: Check) -> Text:
    if check.problem:
        return _text(f"broken  {check.title}:\n{_indented(check.problem.rstrip())}", style="red")
    if check.looked_at:
        return _text(f"held  {check.title} ({check.looked_at})")
    return _text(f"not checked  {check.title} (needs {check.needs})")


def _table(run: Run) -> rich.table.Table:
    """Return a row for each fault, under the name of its measure. More kinds of clients do not fit into 80 columns."""
    table = rich.table.Table(box=rich.box.SIMPLE_HEAD, show_edge=False, pad_edge=False, padding=(0, 0, 0, 1))
    table.add_column(UNIT, overflow="fold")
    has_crowd = any(row.crowd_ms for row in run.rows.values())
    for heading in ("times", *(NAMES[kind] for kind in PROBED), *(["crowd"] if has_crowd else [])):
        is_narrow = has_crowd and heading != NAMES[Client.COURSE]  # notes on course clients have the longest words
        table.add_column(heading, justify="right", overflow="fold", max_width=_NARROW_WIDTH if is_narrow else None)
    for measure, lines in by_measure(run.rows).items():
        table.add_row(measure, style="bold")
        for name, cells in lines.items():
            crowd = [str(run.rows[name].crowd_ms.get("last", ""))] if has_crowd else []
            table.add_row(*_line(name, cells), *crowd)
    return table


def _line(name: str, cells: Sequence[Cell]) -> Iterator[Padding | str]:
    """Yield the name and the cells of a row. To save width, a note that holds for all clients stands under the name."""
    _times, *clients = cells
    shared = [note for note in clients[0].notes if all(note in cell.notes for cell in clients)]
    yield Padding.indent("\n  ".join((name, *shared)), 2)
    for cell in cells:
        yield "\n".join((cell.figure, *(note for note in cell.notes if note not in shared)))


def _notes(run: Run) -> Iterator[str]:
    if any(row.crowd_ms for row in run.rows.values()):
        yield f"The crowd's figure is the longest wait of any of its {counted(run.seen.crowd_size, 'client')}."
    if run.clock_error_ms:
        yield f"Kill times are accurate to {run.clock_error_ms:.1f} ms."
    if free := [f"{one.kind}={one.worst.whole_ms}" for one in run.verdict.budgets if one.worst and not one.limit_ms]:
        yield f"Largest net gaps in ms, for --budget: {', '.join(free)}."
    if any(one.limit_ms for one in run.verdict.budgets):
        yield NET_GAP
    if run.load_note:
        yield run.load_note


def _verdict(run: Run) -> Iterator[Text]:
    if run.warning:
        yield _text(run.warning, style="yellow")
    yield _text(f"report: {run.folder / 'report.html'}")
    result, *sentences = summary(run)
    yield _text(result, style=f"bold {_COLOURS.get(run.verdict.word, 'yellow')}")
    for reason in run.verdict.reasons:
        yield _text(f"  - {_indented(reason).strip()}")
    yield from map(_text, sentences)
