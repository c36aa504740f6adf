"""Prints the report on a terminal."""

from rich.console import Console
from rich.table import Table

from chaos.checks.verdict import Word
from chaos.report.contents import Downtime, Run, checks

_COLOURS = {Word.PASS: "green", Word.FAIL: "red"}


def show(console: Console, run: Run) -> None:
    """Print the waits by fault, the checked guarantees, and the verdict."""
    verdict, found = run.verdict, run.downtimes.values()
    only_kills = all(downtime.kind == "kill" for downtime in found)
    table = Table(title="Downtime that clients saw, in ms", title_justify="left")
    table.add_column("killed" if only_kills else "fault")
    for heading in ("times", "writes p50", "max", "timelines p50", "max"):
        table.add_column(heading, justify="right")
    for downtime in found:
        figures = (downtime.writes.p50, downtime.writes.max, downtime.timeline.p50, downtime.timeline.max)
        table.add_row(_name(downtime, only_kills), str(downtime.writes.runs), *(f"{figure:.1f}" for figure in figures))
    for name, waits in (("no fault", run.calm), ("baseline server", run.baseline)):
        if waits:
            table.add_row(name, str(waits.runs), f"{waits.p50:.1f}", f"{waits.max:.1f}", "", "")
    console.print(table)
    if run.seen.crowd:
        console.print(_crowd_table(run, only_kills))
    console.print(run.load_note, soft_wrap=True)
    for check in checks(run):
        if check.problem:
            console.print(f"broken  {check.title}: {check.problem}", style="red", markup=False, soft_wrap=True)
        elif check.looked_at:
            console.print(f"held  {check.title} ({check.looked_at})", soft_wrap=True)
    console.print(verdict.word, style=f"bold {_COLOURS.get(verdict.word, 'yellow')}")
    for reason in verdict.reasons:
        console.print(f"  - {reason}", markup=False)
    console.print(f"report: {run.folder / 'report.html'}", markup=False, soft_wrap=True)


def _crowd_table(run: Run, only_kills: bool) -> Table:
    table = Table(title=f"Waits of the crowd of {run.seen.crowd_size:,} readers, in ms", title_justify="left")
    table.add_column("killed" if only_kills else "fault")
    for heading in ("times", "median reader p50", "max", "last reader p50", "max"):
        table.add_column(heading, justify="right")
    rows = [(_name(downtime, only_kills), downtime.crowd) for downtime in run.downtimes.values()]
    for name, crowd in (*rows, ("no fault", run.calm_crowd)):
        if crowd:
            figures = (crowd.median.p50, crowd.median.max, crowd.last.p50, crowd.last.max)
            table.add_row(name, str(crowd.last.runs), *(f"{figure:.0f}" for figure in figures))
    return table


def _name(downtime: Downtime, only_kills: bool) -> str:
    target = "leader" if downtime.target == "available" else downtime.target
    return target if only_kills else f"{downtime.kind} {target}"
