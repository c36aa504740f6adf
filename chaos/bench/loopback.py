"""Benchmarks a cluster on this machine, and writes build/bench/summary.json. `make bench-loopback` calls it.

Each round measures the baselines, then one cluster, then the other. If the speed of the machine changes, it therefore
changes for both. Only the measured cluster runs, because an idle one also takes CPU time.
"""

import dataclasses
import math
import shutil
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import click

from chaos.bench import checkout, scratch
from chaos.bench.baselines import BASELINES
from chaos.bench.bench_context import QUICK, Bench, BenchContext, Effort, Lost
from chaos.bench.busy import busy
from chaos.bench.course_streams import course_streams
from chaos.bench.idle import idle, idle_streams
from chaos.bench.kills import frozen_python, kill_available, restart_to_serving
from chaos.bench.measure import Sink, entries, lines, ratios, write_summary
from chaos.bench.measured import Local
from chaos.bench.posts import busy_posts, single_posts
from chaos.bench.throughput import overload, posts_per_second
from chaos.command import run_cli

# In the order of each round: first measures that need an idle machine, last those that add many posts.
BENCHES: dict[str, Bench] = {
    "idle_cpu_percent": idle,
    "post_to_follower_ms": single_posts,
    "cpu_ms_per_post_100": single_posts,
    "cpu_ms_per_post_500": partial(single_posts, per_second=500),
    "busy_posts": busy_posts,
    "available_kill_write_gap": kill_available,
    "available_kill_timeline_gap": kill_available,
    "course_streams": course_streams,
    "posts_per_second": posts_per_second,
    "restart_to_serving_ms": restart_to_serving,
    "busy": busy,
    "frozen_python": frozen_python,
    "idle_stream_kib": idle_streams,
    "overload": overload,
}
# These run only once, because they take long, inject faults, or leave the processes larger.
SCENARIOS = ("busy", "frozen_python", "idle_stream_kib", "overload")
# The baselines that each measure is compared with.
_BASELINES_OF = {
    "post_to_follower_ms": ("floor_echo", "floor_fsync"),
    "busy_posts": ("floor_echo", "floor_fsync"),
    "available_kill_write_gap": ("floor_kill",),
    "available_kill_timeline_gap": ("floor_kill",),
}
LOST = 1


def chosen(only: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the names of the baselines and of the measures in a run. By default, these are all but the scenarios."""
    names = only or [name for name in (*BASELINES, *BENCHES) if name not in SCENARIOS]
    measures = [name for name in BENCHES if name in names]
    needed = {floor for name in measures for floor in _BASELINES_OF.get(name, ())}
    return [name for name in BASELINES if name in names or name in needed], measures


def _run_rounds(sessions: Sequence[BenchContext], only: Sequence[str], folder: Path, baselines: Sink) -> None:
    """Add values to the sinks of the sessions, and to `baselines`. Raises Lost, CannotRun."""
    effort = sessions[0].effort
    wanted, measures = chosen(only)
    benches = list(dict.fromkeys(BENCHES[name] for name in measures if name not in SCENARIOS))
    scenarios = [BENCHES[name] for name in measures if name in SCENARIOS]
    for n in range(effort.rounds if benches or wanted else 0):
        click.echo(f"round {n + 1} of {effort.rounds}")
        for name in wanted:
            BASELINES[name](effort, baselines, folder)
        for session in sessions if n % 2 == 0 else reversed(sessions):
            _measure(session, benches)
    for session in sessions:
        _measure(session, scenarios)


def _measure(session: BenchContext, benches: Sequence[Bench]) -> None:
    if benches:
        with session.cluster.running():
            for bench in benches:
                bench(session)


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.option("--against", metavar="COMMIT", help="Build this commit, and compare it with your checkout.")
@click.option(
    "--only", type=click.Choice([*BASELINES, *BENCHES]), multiple=True, help="Run only this benchmark. Repeatable."
)
@click.option("--quick", is_flag=True, help="Measure only briefly, to check that the benchmarks work.")
@click.option("--kills", type=click.IntRange(1), help="Kill the leader of each cluster this often.  [default: 40]")
@click.option("--rounds", type=click.IntRange(1), help="Measure in this many rounds.  [default: 4]")
@click.option(
    "--minutes", type=click.FloatRange(0.1), help="Run the benchmark `busy` for this many minutes.  [default: 10]"
)
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    default=checkout.ROOT / "build/bench",
    help="Write summary.json and the clusters' data to this folder.  [default: build/bench]",
)
def bench(
    against: str | None,
    only: tuple[str, ...],
    quick: bool,
    kills: int | None,
    rounds: int | None,
    minutes: float | None,
    output: Path,
) -> None:
    """Measure four masters, four slaves and a router on 127.0.0.1: what they cost, and how long their clients wait.

    Many figures are also given in multiples of a baseline from the same run. `busy`, `frozen_python`, `idle_stream_kib`
    and `overload` run only if you name them with --only.

    Exit status: 1 a post was lost, duplicated or out of order, 4 the run could not start or finish.
    """
    effort = _effort(quick, kills, rounds, minutes)
    folder = output.resolve() / "loopback"
    scratch.start_empty(folder)
    checkouts = [checkout.ours(), *([checkout.against(against, click.echo)] if against else [])]
    sessions, machine = [_session(found, folder, effort) for found in checkouts], Sink(click.echo)
    try:
        _run_rounds(sessions, only, folder, machine)
    except KeyboardInterrupt:
        machine.notes.append("the run was interrupted: only finished benchmarks are included")
        _report(checkouts, sessions, machine, output)
        raise
    except Lost as e:
        print(f"bench-loopback: {e}. The figures of this run are invalid.", file=sys.stderr)
        sys.exit(LOST)
    _report(checkouts, sessions, machine, output)
    for found in checkouts:
        shutil.rmtree(folder / found.label)  # the data of the clusters; it stays if a post was lost


def _session(found: checkout.Checkout, folder: Path, effort: Effort) -> BenchContext:
    sink = Sink(lambda sentence: click.echo(f"  {found.label:6} {sentence}"))
    return BenchContext(Local(found, folder / found.label), effort, folder / f"{found.label}-histories", sink)


def _report(
    checkouts: Sequence[checkout.Checkout], sessions: Sequence[BenchContext], machine: Sink, output: Path
) -> None:
    """Write and print the figures. Each one comes from a part of the run that lost no post."""
    baselines, (ours, *others) = machine.measures(), [session.sink.measures() for session in sessions]
    theirs, commit = (others[0], checkouts[1].commit) if others else ([], "")
    notes = list(dict.fromkeys(note for sink in (machine, *(s.sink for s in sessions)) for note in sink.notes))
    path = write_summary(output, baselines, ours, commit=commit, theirs=theirs, notes=notes)
    for found, measures in zip(checkouts, (ours, theirs), strict=False):
        heading = f"{found.label}, {found.commit}"[:33]
        click.echo(f"\n{heading:34} {'p50':>9} {'p99':>9} {'max':>9}{'':25}p50 / p99 in multiples of")
        click.echo("\n".join(lines(entries((*baselines, *measures)))))
    if commit:
        click.echo(f"\nours / theirs ({commit[:12]}), of the p50")
        click.echo("\n".join(f"{name:34} {value:>9}" for name, value in ratios(ours, theirs).items()))
    click.echo("".join(f"\n{note}" for note in notes) + f"\nwritten: {path}")


def _effort(quick: bool, kills: int | None, rounds: int | None, minutes: float | None) -> Effort:
    effort = QUICK if quick else Effort()
    if rounds:
        total = effort.kills * effort.rounds
        effort = dataclasses.replace(effort, rounds=rounds, kills=math.ceil(total / rounds))
    if kills:
        effort = dataclasses.replace(effort, kills=math.ceil(kills / effort.rounds))
    return dataclasses.replace(effort, busy_minutes=minutes) if minutes else effort


if __name__ == "__main__":
    run_cli("bench-loopback", bench)
