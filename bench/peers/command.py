"""Runs each workload on each system, prints the table, and writes build/bench/peers.json and peers.md.

Terms. A *system* is a product with its settings, and a column of the table. A *workload* uses a cluster in one way,
and returns samples for some rows (workloads.py). A *note* is a sentence below the table.

Invariant. Only one cluster runs at a time. In a *round*, each system runs one workload on a new cluster, so that a
change in the machine's speed affects them alike. A round gives one sample of a rate.

Steps.

1. Find the systems whose servers are installed.
2. Run the workloads. A failed one becomes a note, and its logs stay.
3. Write and print the results.
4. Fail if a post was lost or duplicated, or a workload has failed.
"""

import os
import shutil
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import click

from bench import checkout, scratch
from bench.peers.etcd import Etcd, EtcdWithTls
from bench.peers.jetstream import JetStream
from bench.peers.system import Cluster
from bench.peers.table import COUNTS, QUICK, TITLES, Plan, Samples, conditions, markdown
from bench.peers.tiny import TinySns, TinySnsWithStub
from bench.peers.workloads import RATES, WORKLOADS
from bench.results import Measure, Results, entries
from bench.tables import publish
from chaos.command import COULD_NOT_RUN, output_option
from chaos.errors import CannotRun

DAMAGED = 1  # the exit status after a lost or duplicated post


class System(NamedTuple):
    cluster: Callable[[Path, bool], Cluster]
    tuned: bool = False  # with shorter timeouts than its defaults
    workloads: Collection[str] = WORKLOADS  # a variant of a system runs only those for which it exists


SYSTEMS = {
    "tiny": System(TinySns),
    "tiny-tuned": System(TinySns, tuned=True, workloads=("stop", "single")),
    "tiny-stub": System(TinySnsWithStub, workloads=("kill", "stop", "single", "writers")),
    "etcd": System(Etcd),
    "etcd-tls": System(EtcdWithTls, workloads=("subscribers",)),
    "etcd-tuned": System(Etcd, tuned=True, workloads=("kill", "stop", "single")),
    "nats": System(JetStream),
}


@click.command()
@click.option("--only", type=click.Choice([*WORKLOADS]), multiple=True, help="Run only this workload; repeatable.")
@click.option("--system", type=click.Choice([*SYSTEMS]), multiple=True, help="Measure only this system; repeatable.")
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the benchmark works.")
@click.option("--against", metavar="COMMIT", help="Also measure this commit's servers and library.")
@click.option(
    "--rounds", type=click.IntRange(1), help="Set the runs per workload.  [default: 3 for rates, otherwise 1]"
)
@output_option("build/bench", "Keep the results and the clusters' data in this directory.", file_okay=False)
def command(
    only: Sequence[str], system: Sequence[str], quick: bool, against: str | None, rounds: int | None, output: Path
) -> None:
    """Compare Tiny SNS with etcd and NATS JetStream in alternating runs, with three nodes each on 127.0.0.1.

    This takes about ten minutes. Run it on an idle machine. A system whose server is not on the PATH is skipped.

    Exit status: 1 a system lost or duplicated a post, 4 a workload could not start or finish.
    """
    scratch.allow_descriptors()
    folder, plan = output.resolve() / "peers", QUICK if quick else Plan()
    plan = replace(plan, samples=rounds or plan.samples, rounds=rounds or plan.rounds)
    systems, system_notes = _find_systems(system, against, folder)
    workloads = [name for name in WORKLOADS if name in only or not only]
    scratch.start_empty(folder)
    try:
        samples, failures = _take_turns(workloads, systems, folder, plan)
    except KeyboardInterrupt:
        shutil.rmtree(folder)
        raise
    if not failures:
        shutil.rmtree(folder)
    notes = [*conditions(plan, len(os.sched_getaffinity(0))), *system_notes, *failures]
    results = Results(entries(measures_of(samples)), asdict(plan), notes)
    (output / "peers.md").write_text(f"{markdown(results)}\n")
    publish(results, output / "peers.json", markdown(results))
    if any(map(_has_damaged_posts, samples.values())):
        raise click.exceptions.Exit(DAMAGED)
    if failures:
        raise click.exceptions.Exit(COULD_NOT_RUN)


def measures_of(samples: Mapping[str, Samples]) -> Iterator[Measure]:
    """Yield a measure "SYSTEM/ROW" for each row that has samples. Numbers of posts are added up."""
    for system, found in samples.items():
        for row, values in found.items():
            if values:
                yield Measure(f"{system}/{row}", "", [sum(values)] if row in COUNTS else values)
        rates, of_etcd = found.get("posts_per_second", []), samples.get("etcd", {}).get("posts_per_second", [])
        if rates and system != "etcd" and len(rates) == len(of_etcd):  # after a failure, the rounds do not pair up
            percents = [100 * rate / other for rate, other in zip(rates, of_etcd, strict=True)]
            yield Measure(f"{system}/percent_of_etcd", "", percents)


def _find_systems(requested: Sequence[str], against: str | None, folder: Path) -> tuple[dict[str, System], list[str]]:
    """Return the systems that can run, and a note on each system. Raises CannotRun if a requested one cannot run."""
    wanted = {name: system for name, system in SYSTEMS.items() if name in requested or not requested}
    if against:
        wanted["theirs"] = System(partial(TinySns, other=checkout.against(against, click.echo)))
    systems, notes = {}, []
    for name, system in wanted.items():
        try:
            notes.append(f"**{TITLES[name]}:** {system.cluster(folder, system.tuned).conditions()}")
            systems[name] = system
        except CannotRun as e:  # its server is missing or too old
            if requested:
                raise
            notes.append(_announce(f"**{TITLES[name]}** is left out: {e}."))
    return systems, notes


def turns(workloads: Sequence[str], systems: Mapping[str, System], plan: Plan) -> Iterator[tuple[str, int, str]]:
    """Yield the workload, the number of its round and the system, for each start of a cluster."""
    for workload in workloads:
        names = [name for name, system in systems.items() if workload in system.workloads]
        for number in range(plan.samples if workload in RATES else plan.rounds):
            yield from ((workload, number, name) for name in checkout.in_turns(names, number))


def _take_turns(
    workloads: Sequence[str], systems: Mapping[str, System], folder: Path, plan: Plan
) -> tuple[dict[str, Samples], list[str]]:
    """Run each workload on each of these systems. Return the samples by system, and a note for each failure."""
    samples: dict[str, Samples] = {name: {} for name in systems}
    began, failures = time.monotonic(), []
    for workload, number, name in turns(workloads, systems, plan):
        system = systems[name]
        click.echo(f"{time.monotonic() - began:4.0f} s  {workload}: {TITLES[name]}")
        cluster = system.cluster(folder / f"{workload}-{name}-{number}", system.tuned)
        cluster.folder.mkdir()
        try:
            with cluster.running():
                found = WORKLOADS[workload](cluster, replace(plan, silent_seconds=0) if number else plan)
        except (CannotRun, TimeoutError) as e:
            failures.append(_announce(f"**{TITLES[name]}** did not finish the workload `{workload}`: {e}."))
            click.echo(f"its logs are in {cluster.folder}")
            continue
        shutil.rmtree(cluster.folder)
        for row, values in found.items():
            samples[name].setdefault(row, []).extend(values)
    return samples, failures


def _has_damaged_posts(samples: Samples) -> bool:
    return any(samples.get("lost", ())) or any(samples.get("duplicated", ()))


def _announce(sentence: str) -> str:
    """Print a note at once, without its Markdown, and return it."""
    click.echo(sentence.replace("**", ""))
    return sentence
