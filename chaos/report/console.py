"""Prints the report on a terminal."""

from collections.abc import Mapping

from rich.console import Console
from rich.table import Table

from chaos.checks.percentiles import Summary
from chaos.checks.verdict import Word
from chaos.checks.waits import Client
from chaos.plan import target_name
from chaos.report.contents import NAMES, PROBED, Downtime, Run
from chaos.report.guarantees import checks
from chaos.report.summary import summary

_COLOURS = {Word.PASS: "green", Word.FAIL: "red"}


def show(console: Console, run: Run) -> None:
    """Print the waits by fault, the checked guarantees and the verdict, and then the summary."""
    verdict = run.verdict
    only_kills = all(row.kind == "kill" for row in run.downtimes.values())
    if run.seen.probes:
        table = _waits_table("Downtime in ms: median (maximum)", run, only_kills, is_longest=False)
        if run.baseline:
            table.add_row("baseline", str(run.baseline.runs), _cell(run.baseline))
        console.print(table)
    console.print(_waits_table("Longest wait until healthy, in ms: median (maximum)", run, only_kills, is_longest=True))
    if run.seen.crowd:
        console.print(_crowd_table(run, only_kills))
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
    for n, sentence in enumerate(summary(run)):
        console.print(sentence, style=None if n else style, markup=False, soft_wrap=True)


def _waits_table(title: str, run: Run, only_kills: bool, *, is_longest: bool) -> Table:
    table = _table(title, only_kills, *(NAMES[client] for client in PROBED))  # more do not fit into 80 columns
    for row in run.downtimes.values():
        cells = _cells(row.longest if is_longest else row.downtime, row.disconnects)
        table.add_row(_name(row, only_kills), str(row.times), *cells)
    if without := run.control if is_longest else run.sham:
        table.add_row("no fault", str(max(waits.runs for waits in without.values())), *_cells(without))
    return table


def _cells(found: Mapping[Client, Summary], disconnects: int = 0) -> list[str]:
    cells = {client: _cell(found.get(client)) for client in PROBED}
    if disconnects:
        course = cells[Client.COURSE]
        cells[Client.COURSE] = f"{course}\n{disconnects} x disconnected" if course else "disconnected"
    return list(cells.values())


def _crowd_table(run: Run, only_kills: bool) -> Table:
    title = f"Waits of the crowd of {run.seen.crowd_size:,} clients, in ms"
    table = _table(title, only_kills, "median client", "last client")
    rows = [(_name(downtime, only_kills), downtime.crowd) for downtime in run.downtimes.values()]
    for name, crowd in (*rows, ("no fault", run.crowd_before)):
        if crowd:
            table.add_row(name, str(crowd.last.runs), _cell(crowd.median), _cell(crowd.last))
    return table


def _table(title: str, only_kills: bool, *headings: str) -> Table:
    table = Table("killed" if only_kills else "fault", title=title, title_justify="left")
    for heading in ("times", *headings):
        table.add_column(heading, justify="right")
    return table


def _cell(waits: Summary | None) -> str:
    if waits is None:
        return ""
    return f"{waits.p50:,.0f} ({waits.max:,.0f})" if waits.runs > 1 else f"{waits.p50:,.0f}"


def _name(downtime: Downtime, only_kills: bool) -> str:
    return target_name(downtime.target) if only_kills else downtime.name
