"""Runs each workload on each system, prints the table, and writes build/bench/peers.json and peers.md."""

import itertools
import os
import shutil
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

import click

from bench import scratch
from bench.peers.etcd import Etcd
from bench.peers.jetstream import JetStream
from bench.peers.system import Cluster
from bench.peers.table import COUNTS, QUICK, TITLES, Plan, Samples, conditions, markdown
from bench.peers.tiny import TinySns
from bench.peers.workloads import WORKLOADS
from bench.results import Measure, Results, entries
from bench.tables import publish
from chaos.cannot_run import CannotRun
from chaos.command import COULD_NOT_RUN, output_option


class System(NamedTuple):
    cluster: type[Cluster]
    tuned: bool = False
    workloads: Collection[str] = WORKLOADS


SYSTEMS = {
    "tiny": System(TinySns),
    "tiny-tuned": System(TinySns, tuned=True, workloads=("stop", "single")),
    "etcd": System(Etcd),
    "etcd-tuned": System(Etcd, tuned=True, workloads=("kill", "stop", "single")),
    "nats": System(JetStream),
}


@click.command()
@click.option("--only", type=click.Choice([*WORKLOADS]), multiple=True, help="Run only this workload; repeatable.")
@click.option("--system", type=click.Choice([*SYSTEMS]), multiple=True, help="Measure only this system; repeatable.")
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the benchmark works.")
@output_option("build/bench", "Keep the results and the clusters' data in this folder.", file_okay=False)
def command(only: Sequence[str], system: Sequence[str], quick: bool, output: Path) -> None:
    """Measure Tiny SNS, etcd and NATS JetStream in turns, with three nodes each on 127.0.0.1.

    This takes up to seven minutes. Run it on an idle machine. A system whose server is not on the PATH is left out.

    Exit status: 1 a system lost or duplicated a post, 4 a workload could not start or finish.
    """
    scratch.allow_descriptors()
    folder, plan = output.resolve() / "peers", QUICK if quick else Plan()
    notes, samples = conditions(plan, len(os.sched_getaffinity(0))), dict[str, Samples]()
    for name, (cluster, tuned, _) in SYSTEMS.items():
        try:
            if name in (system or SYSTEMS):
                notes.append(f"**{TITLES[name]}:** {cluster(folder, tuned).conditions()}")
                samples[name] = {}
        except CannotRun as e:
            if system:
                raise
            notes.append(_announce(f"**{TITLES[name]}** is left out: {e}."))
    scratch.start_empty(folder)
    try:
        failures = _take_turns([name for name in WORKLOADS if name in (only or WORKLOADS)], folder, plan, samples)
    except KeyboardInterrupt:
        shutil.rmtree(folder)
        raise
    if not failures:
        shutil.rmtree(folder)
    results = Results(entries(measures_of(samples)), asdict(plan), notes + failures)
    (output / "peers.md").write_text(f"{markdown(results)}\n")
    publish(results, output / "peers.json", markdown(results))
    if any(any(found.get(name, ())) for found in samples.values() for name in ("lost", "duplicated")):
        raise click.exceptions.Exit(1)
    if failures:
        raise click.exceptions.Exit(COULD_NOT_RUN)


def measures_of(samples: Mapping[str, Samples]) -> Iterator[Measure]:
    for system, found in samples.items():
        for name, values in found.items():
            if values:
                yield Measure(f"{system}/{name}", "", [sum(values)] if name in COUNTS else values)


def _take_turns(workloads: Sequence[str], folder: Path, plan: Plan, samples: Mapping[str, Samples]) -> list[str]:
    """Add the samples of each workload to each system. Return a sentence for each failure; its logs stay."""
    began, failures = time.monotonic(), []
    for workload, name in itertools.product(workloads, samples):
        if workload not in SYSTEMS[name].workloads:
            continue
        click.echo(f"{time.monotonic() - began:4.0f} s  {workload}: {TITLES[name]}")
        cluster = SYSTEMS[name].cluster(folder / f"{workload}-{name}", SYSTEMS[name].tuned)
        cluster.folder.mkdir()
        try:
            with cluster.running():
                found = WORKLOADS[workload](cluster, plan)
        except (CannotRun, TimeoutError) as e:
            failures.append(_announce(f"**{TITLES[name]}** did not finish the workload `{workload}`: {e}."))
            click.echo(f"its logs are in {cluster.folder}")
            continue
        shutil.rmtree(cluster.folder)
        for row, values in found.items():
            samples[name].setdefault(row, []).extend(values)
    return failures


def _announce(sentence: str) -> str:
    click.echo(sentence.replace("**", ""))
    return sentence
