"""Runs the whole evaluation, and writes it to docs/. `make evaluation` calls it."""

import os
import shlex
import sys
from pathlib import Path

import click

from chaos.bench.baselines import floor_echo, floor_fsync
from chaos.bench.bench_context import BenchContext, Effort
from chaos.bench.course_streams import course_streams
from chaos.bench.kills import run_kills
from chaos.bench.measure import Sink
from chaos.bench.measured import take_cluster
from chaos.bench.posts import single_posts
from chaos.bench.throughput import posts_per_second
from chaos.command import inventory_option, local_option, output_option, run_cli
from chaos.evaluation.evaluation_page import LOAD, TARGETS, write_page
from chaos.inventory import read_inventory
from chaos.local_inventory import read_playground

_RECORDS = Path("build/evaluation")
_WINDOW_SECONDS = 4.0


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@inventory_option
@local_option
@click.option("--kills", type=click.IntRange(1), default=5, show_default=True, help="Kill each target this often.")
@output_option("docs", "Write the page to this folder.", exists=True)
def evaluate(inventory: Path, local: bool, kills: int, output: Path) -> None:
    """Evaluate a running cluster as the assignment asks, and write evaluation.md."""
    machine_load, effort, sink = os.getloadavg()[0], Effort(kills=kills, posting_seconds=5.0), Sink(click.echo)
    with take_cluster(read_playground() if local else read_inventory(inventory)) as cluster:
        session = BenchContext(cluster, effort, _RECORDS, sink)
        for baseline in (floor_echo, floor_fsync):
            baseline(effort, sink, _RECORDS)
        for bench in (single_posts, course_streams, posts_per_second):
            bench(session)
        found = run_kills(session, TARGETS, LOAD, _WINDOW_SECONDS)
    command = f'make evaluation EVALUATION="{shlex.join(sys.argv[1:])}"' if sys.argv[1:] else "make evaluation"
    click.echo(f"written: {write_page(output, sink.measures(), found, command, machine_load)}")


if __name__ == "__main__":
    run_cli("evaluation", evaluate)
