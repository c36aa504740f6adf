"""Runs each workload on each system, prints the table, and writes build/bench/peers.json and peers.md."""

import os
import resource
import shutil
import time
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

import click
import msgspec

from bench import scratch
from bench.peers.etcd import Etcd
from bench.peers.jetstream import JetStream
from bench.peers.system import Cluster
from bench.peers.table import QUICK, Column, Plan, Results, markdown
from bench.peers.tiny import TinySns
from bench.peers.workloads import WORKLOADS
from chaos.cannot_run import CannotRun
from chaos.command import COULD_NOT_RUN, output_option


class System(NamedTuple):
    title: str
    cluster: type[Cluster]
    tuned: bool = False
    workloads: Collection[str] = WORKLOADS


SYSTEMS = {
    "tiny": System("Tiny SNS", TinySns),
    "tiny-tuned": System("Tiny SNS, tuned", TinySns, tuned=True, workloads=("stop", "single")),
    "etcd": System("etcd", Etcd),
    "etcd-tuned": System("etcd, tuned", Etcd, tuned=True, workloads=("kill", "stop", "single")),
    "nats": System("NATS JetStream", JetStream),
}


@click.command()
@click.option("--only", type=click.Choice([*WORKLOADS]), multiple=True, help="Run only this workload; repeatable.")
@click.option("--system", type=click.Choice([*SYSTEMS]), multiple=True, help="Measure only this system; repeatable.")
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the benchmark works.")
@output_option("build/bench", "Keep the results and the clusters' data in this folder.", file_okay=False)
def command(only: Sequence[str], system: Sequence[str], quick: bool, output: Path) -> None:
    """Measure Tiny SNS, etcd and NATS JetStream in turns, with three nodes each on 127.0.0.1.

    This takes up to five minutes. Run it on an idle machine. A system whose server is not on the PATH is left out.

    Exit status: 1 a system lost or duplicated a post, 4 a workload could not start or finish.
    """
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    folder, results = output.resolve() / "peers", Results(QUICK if quick else Plan(), len(os.sched_getaffinity(0)))
    for name, (title, cluster, tuned, _) in SYSTEMS.items():
        try:
            if name in (system or SYSTEMS):
                results.columns[name] = Column(title, cluster(folder, tuned).conditions())
        except CannotRun as e:
            if system:
                raise
            _omit(results, f"**{title}** is left out: {e}.")
    scratch.start_empty(folder)
    try:
        finished = _take_turns([workload for workload in WORKLOADS if workload in (only or WORKLOADS)], folder, results)
    except KeyboardInterrupt:
        shutil.rmtree(folder)
        raise
    if finished:
        shutil.rmtree(folder)
    (output / "peers.json").write_bytes(msgspec.json.encode(results))
    (output / "peers.md").write_text(f"{markdown(results)}\n")
    click.echo(f"\n{markdown(results)}\n\nwritten: {output / 'peers.json'}, {output / 'peers.md'}")
    if any(any(column.samples.get(name, ())) for column in results.columns.values() for name in ("lost", "duplicated")):
        raise click.exceptions.Exit(1)
    if not finished:
        raise click.exceptions.Exit(COULD_NOT_RUN)


def _take_turns(workloads: Sequence[str], folder: Path, results: Results) -> bool:
    """Add the samples of each workload to each column. Return False if one has failed; its logs stay in `folder`."""
    began, finished = time.monotonic(), True
    for workload in workloads:
        for name, column in results.columns.items():
            if workload not in SYSTEMS[name].workloads:
                continue
            click.echo(f"{time.monotonic() - began:4.0f} s  {workload}: {column.title}")
            cluster = SYSTEMS[name].cluster(folder / f"{workload}-{name}", SYSTEMS[name].tuned)
            cluster.folder.mkdir()
            try:
                with cluster.running():
                    samples = WORKLOADS[workload](cluster, results.plan)
            except (CannotRun, TimeoutError) as e:
                _omit(results, f"**{column.title}** did not finish the workload `{workload}`: {e}.")
                click.echo(f"its logs are in {cluster.folder}")
                finished = False
                continue
            shutil.rmtree(cluster.folder)
            for row, values in samples.items():
                column.samples.setdefault(row, []).extend(values)
    return finished


def _omit(results: Results, sentence: str) -> None:
    results.omissions.append(sentence)
    click.echo(sentence.replace("**", ""))
