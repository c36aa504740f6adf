"""Runs the whole evaluation, and writes it to docs/. `make evaluation` calls it."""

import os
import tempfile
from pathlib import Path

import click

from chaos.bench.baselines import BASELINES
from chaos.bench.bench_context import Effort
from chaos.bench.measure import Sink
from chaos.cluster import look
from chaos.cluster_lock import ClusterLock
from chaos.command import inventory_option, output_option, run_cli
from chaos.evaluation.evaluation_page import write_report
from chaos.evaluation.experiment import FAULT_FREE_SECONDS, Evaluation
from chaos.evaluation.latencies import figures, posts_per_second
from chaos.inventory import read_inventory
from chaos.remotes import Remotes

_PER_SECOND = 50
_FULL_SECONDS = 5.0
_KILL_SECONDS = 8.0  # between two kills


@click.command()
@inventory_option
@click.option("--kills", type=click.IntRange(1), default=5, show_default=True, help="Kill each target this often.")
@output_option("docs", "Write the page to this folder.", exists=True)
def evaluate(inventory: Path, kills: int, output: Path) -> None:
    """Evaluate a deployed cluster as the assignment asks, and write evaluation.md."""
    hosts = read_inventory(inventory)
    load = os.getloadavg()[0]
    sink = Sink(click.echo)
    with tempfile.TemporaryDirectory(dir=output) as folder:  # on the disk of the page
        for floor in BASELINES.values():
            floor(Effort(), sink, Path(folder))
    with Remotes(hosts) as remotes, ClusterLock(remotes):
        evaluation = Evaluation(remotes, click.echo)
        setups = evaluation.setups
        rates = []
        for setup in setups:
            (seen,), _ = evaluation.talk([setup], _FULL_SECONDS, 0)
            rates.append(posts_per_second(seen, _FULL_SECONDS))
            click.echo(f"{setup.name}: {rates[-1]:,.0f} posts/s")
        seconds = FAULT_FREE_SECONDS + 3 * kills * _KILL_SECONDS
        click.echo(f"all side by side for {seconds:.0f} s, {_PER_SECOND} posts/s each")
        together, killed = evaluation.talk(setups, seconds, 1000 / _PER_SECOND, kills)
        available = look(hosts).available
    page = write_report(
        output,
        [figures(seen, killed, seconds, rate) for seen, rate in zip(together, rates, strict=True)],
        together,
        killed,
        sink.measures(),
        command="make evaluation",
        release=available.release if available else "unknown",
        hosts=len(hosts.hosts),
        inventory=inventory,
        load=load,
        rate=_PER_SECOND,
        full_seconds=_FULL_SECONDS,
    )
    click.echo(f"written: {page}")


if __name__ == "__main__":
    run_cli("evaluation", evaluate)
