"""Prints the report on a terminal."""

from rich.console import Console
from rich.table import Table

from chaos.checks.percentiles import Summary
from chaos.checks.verdict import Word
from chaos.plan import target_name
from chaos.report.contents import CLIENTS, COURSE, Downtime, Run, checks, duration, longest_wait

_COLOURS = {Word.PASS: "green", Word.FAIL: "red"}
_CLIENTS = CLIENTS[:3]  # more do not fit into 80 columns


def show(console: Console, run: Run) -> None:
    """Print the waits by fault, the checked guarantees, and the verdict."""
    verdict, found = run.verdict, run.downtimes.values()
    only_kills = all(downtime.kind == "kill" for downtime in found)
    table = _table("Downtime in ms: median (maximum)", only_kills, *_CLIENTS)
    for downtime in found:
        cells = {client: _cell(downtime.by_client.get(client)) for client in _CLIENTS}
        if downtime.disconnects:
            cells[COURSE] = (
                f"{cells[COURSE]}\n{downtime.disconnects} x disconnected" if cells[COURSE] else "disconnected"
            )
        table.add_row(_name(downtime, only_kills), str(downtime.writes.runs), *cells.values())
    for name, waits in (("no fault", run.calm), ("baseline", run.baseline)):
        if waits:
            table.add_row(name, str(waits.runs), _cell(waits))
    console.print(table)
    if run.seen.crowd:
        console.print(_crowd_table(run, only_kills))
    console.print(run.load_note, soft_wrap=True)
    if run.warning:
        console.print(run.warning, style="yellow", soft_wrap=True)
    for check in checks(run):
        if check.problem:
            console.print(f"broken  {check.title}: {check.problem}", style="red", markup=False, soft_wrap=True)
        elif check.looked_at:
            console.print(f"held  {check.title} ({check.looked_at})", soft_wrap=True)
        else:
            console.print(f"not checked  {check.title} (needs {check.needs})", soft_wrap=True)
    if worst := run.worst:
        clients, ms = longest_wait(worst)
        console.print(f"longest wait: {duration(ms)}, for {clients}, after {worst.fault.label}")
    console.print(verdict.word, style=f"bold {_COLOURS.get(verdict.word, 'yellow')}")
    for reason in verdict.reasons:
        console.print(f"  - {reason}", markup=False)
    console.print(f"report: {run.folder / 'report.html'}", markup=False, soft_wrap=True)


def _crowd_table(run: Run, only_kills: bool) -> Table:
    title = f"Waits of the crowd of {run.seen.crowd_size:,} readers, in ms"
    table = _table(title, only_kills, "median reader", "last reader")
    rows = [(_name(downtime, only_kills), downtime.crowd) for downtime in run.downtimes.values()]
    for name, crowd in (*rows, ("no fault", run.calm_crowd)):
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
