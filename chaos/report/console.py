"""Prints the report on a terminal."""

from rich.console import Console
from rich.table import Table

from chaos.checks.percentiles import summarise
from chaos.checks.verdict import Verdict, Word
from chaos.report.contents import Run, checks, downtimes

_STYLE = {
    Word.PASS: "bold green",
    Word.FAIL: "bold red",
    Word.TOO_SLOW: "bold yellow",
    Word.NO_VERDICT: "bold yellow",
}


def show(console: Console, run: Run, verdict: Verdict) -> None:
    """Print the waits by fault, the checked guarantees, and the verdict."""
    found = downtimes(run, verdict)
    only_kills = all(downtime.kind == "kill" for downtime in found)
    table = Table(title="Downtime that clients saw, in ms", title_justify="left")
    table.add_column("killed" if only_kills else "fault")
    for heading in ("times", "writes p50", "max", "timelines p50", "max"):
        table.add_column(heading, justify="right")
    for downtime in found:
        figures = (downtime.writes.p50, downtime.writes.max, downtime.timeline.p50, downtime.timeline.max)
        target = "leader" if downtime.target == "available" else downtime.target
        name = target if only_kills else f"{downtime.kind} {target}"
        table.add_row(name, str(downtime.writes.runs), *(f"{figure:.1f}" for figure in figures))
    if verdict.faults:
        calm = summarise([checked.calm_ms for checked in verdict.faults])
        table.add_row("no fault", str(calm.runs), f"{calm.p50:.1f}", f"{calm.max:.1f}", "", "")
    if baseline := run.baseline:
        table.add_row("baseline server", str(baseline.runs), f"{baseline.p50:.1f}", f"{baseline.max:.1f}", "", "")
    console.print(table)
    console.print(run.load_note, soft_wrap=True)
    for check in checks(run, verdict):
        if check.problem:
            console.print(f"broken  {check.title}: {check.problem}", style="red", markup=False, soft_wrap=True)
        elif check.looked_at:
            console.print(f"held  {check.title} ({check.looked_at})", soft_wrap=True)
    console.print(f"[{_STYLE[verdict.word]}]{verdict.word}[/]")
    for reason in verdict.reasons:
        console.print(f"  - {reason}", markup=False)
    console.print(f"report: {run.folder / 'report.html'}", markup=False, soft_wrap=True)
