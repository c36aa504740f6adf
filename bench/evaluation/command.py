"""Runs the whole evaluation, and writes it to build/evaluation. `make evaluation` calls it."""

from pathlib import Path

import click

from bench.cluster.baselines import baseline_echo, baseline_fsync
from bench.cluster.context import BenchContext, Effort
from bench.cluster.course_streams import course_streams
from bench.cluster.kills import run_kills
from bench.cluster.posts import single_posts
from bench.cluster.throughput import posts_per_second
from bench.evaluation.page import LOAD, RECORDS, TARGETS, write_page
from bench.measured import take_cluster
from bench.results import Sink
from bench.tables import options
from chaos.command import inventory_option, local_option, output_option
from chaos.hosts.inventory import read_inventory
from chaos.hosts.local_inventory import read_playground
from chaos.report import build, publish

_WINDOW_SECONDS = 6.0  # in shorter ones, the restarts leave two slow cores too little idle time


@click.command()
@inventory_option()
@local_option
@click.option("--kills", type=click.IntRange(1), default=5, show_default=True, help="Set the kills per target.")
@output_option(str(RECORDS), "Write the page, its picture and its measures to this directory.", file_okay=False)
def command(inventory: Path, local: bool, kills: int, output: Path) -> None:
    """Evaluate a running cluster as the assignment asks, and write evaluation.md."""
    output.mkdir(parents=True, exist_ok=True)
    effort, sink = Effort(kills=kills, posting_seconds=5.0), Sink(click.echo)
    with take_cluster(read_playground() if local else read_inventory(inventory)) as cluster:
        session = BenchContext(cluster, effort, RECORDS, sink)
        for baseline in (baseline_echo, baseline_fsync):
            baseline(effort, sink, RECORDS)
        for bench in (single_posts, course_streams, posts_per_second):
            bench(session)
        found = run_kills(session, TARGETS, LOAD, _WINDOW_SECONDS)
    build(found.folder)
    publish(found.folder)
    make = f'make evaluation EVALUATION="{options()}"' if options() else "make evaluation"
    click.echo(f"written: {write_page(output, sink.measures(), found, make)}")
