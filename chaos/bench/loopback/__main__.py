"""Benchmarks a cluster on this machine, and writes build/bench/summary.json."""

import dataclasses
import math
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

import click

from chaos.bench import checkout
from chaos.bench.baselines import BASELINES
from chaos.bench.bench_context import QUICK, BenchContext, Effort, Lost
from chaos.bench.measure import Sink
from chaos.bench.measured import Local
from chaos.bench.rounds import BENCHES, run
from chaos.bench.summary import entries, lines, ratios, write_summary
from chaos.command import run_cli

LOST = 1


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
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    checkouts = [checkout.ours(), *([checkout.against(against, click.echo)] if against else [])]
    sessions, machine = [_session(found, folder, effort) for found in checkouts], Sink()
    try:
        run(sessions, only, effort, folder, machine, click.echo)
    except KeyboardInterrupt:
        machine.note("the run was interrupted: only finished benchmarks are included")
        _report(checkouts, sessions, machine, output)
        raise
    except Lost as e:
        print(f"bench-loopback: {e}. The figures of this run are invalid.", file=sys.stderr)
        sys.exit(LOST)
    _report(checkouts, sessions, machine, output)
    for found in checkouts:
        shutil.rmtree(folder / found.label)  # the data of the clusters; it stays if a post was lost


def _session(found: checkout.Checkout, folder: Path, effort: Effort) -> BenchContext:
    def on_progress(sentence: str) -> None:
        click.echo(f"  {found.label:6} {sentence}")

    return BenchContext(Local(found, folder / found.label), effort, folder / f"{found.label}-histories", on_progress)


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
