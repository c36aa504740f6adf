"""Benchmarks a cluster, and writes build/bench/summary.json. `make bench` and `make bench-loopback` call it."""

import math
import shutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import click

from bench import checkout, scratch
from bench.cluster.context import DEPLOYED, QUICK, BenchContext, Effort
from bench.cluster.rounds import NAMES, OLD_NAMES, chosen, run_rounds
from bench.measured import Local, take_cluster
from bench.results import Entry, Lost, Measure, Results, Sink, entries
from bench.tables import overview, publish
from chaos.command import COULD_NOT_RUN, inventory_option, output_option
from chaos.errors import CannotRun
from chaos.hosts.inventory import read_inventory

LOST = 1


@click.command()
@inventory_option()
@click.option("--loopback", is_flag=True, help="Start a cluster on 127.0.0.1 instead of using an inventory.")
@click.option("--against", metavar="COMMIT", help="Build this commit, and compare it with your checkout.")
@click.option("--only", type=click.Choice(NAMES), multiple=True, help="Run only this benchmark. Repeatable.")
@click.option("--quick", is_flag=True, help="Measure only briefly, to check that the benchmarks work.")
@click.option("--kills", type=click.IntRange(1), help="Kill the leader this many times.  [default: 20, on loopback 40]")
@click.option("--rounds", type=click.IntRange(1), help="Measure in this many rounds.  [default: 1, on loopback 4]")
@click.option(
    "--minutes", type=click.FloatRange(0.1), help="Run the benchmark `busy` for this many minutes.  [default: 10]"
)
@output_option("build/bench", "Write summary.json and the records of the run to this directory.")
def command(
    inventory: Path,
    loopback: bool,
    against: str | None,
    only: tuple[str, ...],
    quick: bool,
    kills: int | None,
    rounds: int | None,
    minutes: float | None,
    output: Path,
) -> None:
    """Measure a cluster's resource usage, latency and throughput.

    Many figures are also given as multiples of a baseline from the same run. `busy`, `frozen_python`,
    `idle_stream_kib`, `overload`, `balanced_spread` and `deploy_fresh` run only if you name them with --only.

    Exit status: 4 the run could not start or finish, or a post was lost, duplicated or out of order. With --loopback,
    such a post exits with 1.
    """
    if against and not loopback:
        raise CannotRun("--against needs a cluster on this machine; use `make bench-loopback`")
    names = chosen(only, loopback=loopback)
    effort = _effort(QUICK if quick else Effort() if loopback else DEPLOYED, kills, rounds, minutes)
    if not loopback:
        with take_cluster(read_inventory(inventory), deployed=names != ["deploy_fresh"]) as cluster:
            session = BenchContext(cluster, effort, output / "runs", Sink(click.echo))
            _measure([session], names, output, lost_status=COULD_NOT_RUN)
        return
    folder = output.resolve() / "loopback"
    scratch.start_empty(folder)
    checkouts = [checkout.ours(), *([checkout.against(against, click.echo)] if against else [])]
    sessions = [_local_session(found, folder, effort) for found in checkouts]
    _measure(sessions, names, output, commit=checkouts[1].commit if against else "")
    for found in checkouts:
        shutil.rmtree(folder / found.label)  # the data of the clusters; it stays if a post was lost


def _local_session(found: checkout.Checkout, folder: Path, effort: Effort) -> BenchContext:
    sink = Sink(lambda sentence: click.echo(f"  {found.label:6} {sentence}"))
    return BenchContext(Local(found, folder / found.label), effort, folder / f"{found.label}-histories", sink)


def _measure(
    sessions: Sequence[BenchContext], names: Sequence[str], output: Path, commit: str = "", lost_status: int = LOST
) -> None:
    """Run the benchmarks, and report them. `commit`: that of the second session."""
    machine = Sink(click.echo)
    try:
        run_rounds(sessions, names, output, machine)
    except Lost as e:
        click.echo(f"bench: {e}. The figures of this run are invalid.", err=True)
        sys.exit(lost_status)
    except (KeyboardInterrupt, CannotRun):
        machine.notes.append("the run ended early: only finished benchmarks are included")
        _report(sessions, machine, output, commit)
        raise
    _report(sessions, machine, output, commit)


def _report(sessions: Sequence[BenchContext], machine: Sink, output: Path, commit: str) -> None:
    """Write and print the figures. Each one comes from a part of the run that lost no post."""
    sinks = [session.sink for session in sessions]
    notes = list(dict.fromkeys(note for sink in (machine, *sinks) for note in sink.notes))
    report(output, machine.measures(), sinks[0].measures(), commit, sinks[1].measures() if commit else [], notes)


def report(
    output: Path,
    baselines: Sequence[Measure],
    ours: Sequence[Measure],
    commit: str = "",
    theirs: Sequence[Measure] = (),
    notes: Sequence[str] = (),
) -> None:
    """Print the measures, and write them under all their names: to summary.json, and ours also to NAME.json."""

    def with_old_names(found: Mapping[str, Entry]) -> dict[str, Entry]:
        return {**found, **{old: found[name] for old, name in OLD_NAMES.items() if name in found}}

    shared = entries(baselines)
    others = {name: entry for name, entry in entries((*baselines, *theirs)).items() if name not in shared}
    shown = Results(entries((*baselines, *ours)), notes=notes, commit=commit, theirs=others)
    results = replace(shown, measures=with_old_names(shown.measures), theirs=with_old_names(others))
    for name in results.measures.keys() - with_old_names(shared).keys():
        Results({name: results.measures[name]}).write(output / f"{name}.json")
    publish(results, output / "summary.json", overview(shown))


def _effort(effort: Effort, kills: int | None, rounds: int | None, minutes: float | None) -> Effort:
    kills, rounds = kills or effort.kills * effort.rounds, rounds or effort.rounds
    return replace(effort, rounds=rounds, kills=math.ceil(kills / rounds), busy_minutes=minutes or effort.busy_minutes)
