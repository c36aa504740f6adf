"""Runs the measurements, prints their tables, and writes build/bench/scale.json and scale.svg."""

import itertools
import shutil
import time
from dataclasses import replace
from pathlib import Path

import click

from bench import checkout, scratch
from bench.crowd import graph
from bench.crowd.sizes import Sizes
from bench.results import Results, entries, number
from bench.scale import measures
from bench.scale.measures import QUICK, Plan
from bench.scale.quotas import find_quotas
from bench.scale.table import draw, markdown
from bench.tables import publish
from chaos.command import output_option


@click.command()
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the benchmark works.")
@click.option(
    "--cores",
    type=click.FloatRange(0.05, 1),
    default=Plan().cores,
    show_default=True,
    help="Limit each master to so many cores.",
)
@click.option("--clients", type=click.IntRange(1), metavar="N", help=f"Connect N clients.  [default: {Plan().clients}]")
@click.option("--no-cgroups", is_flag=True, help="Compute the rates from CPU times, even if cgroups are available.")
@output_option("build/bench", "Keep the results, the graph and the clusters' data in this folder.", file_okay=False)
def command(quick: bool, cores: float, clients: int | None, no_cgroups: bool, output: Path) -> None:
    """Measure what 1, 2 and 4 readers serve, and what 8 readers cost the leader, on 127.0.0.1.

    Each master gets the same small share of a core, as if it had a slow host of its own. This needs root, or a cgroup
    with the CPU controller that you own. Otherwise, the rates are computed from CPU times.

    Exit status: 4 the run could not start or finish.
    """
    plan = QUICK if quick else Plan()
    plan = replace(plan, cores=cores, clients=clients or plan.clients)
    folder, began = output.resolve() / "scale", time.monotonic()
    scratch.allow_descriptors()
    quotas = None if no_cgroups else find_quotas()
    sizes = Sizes(crowd=plan.clients, many_clients=0, course_clients=0)
    backup = graph.cached(checkout.ours(), output.resolve() / "graphs", plan.users, sizes)
    scratch.start_empty(folder)
    found = []
    posts = (measures.post_cpu_ms(plan, folder / f"posts-{readers}", readers) for readers in (0, plan.many_readers))
    for one in itertools.chain(measures.reads(plan, folder / "reads", backup, quotas), posts):
        found.append(one)
        click.echo(f"{time.monotonic() - began:4.0f} s  {one.name}: {number(one.values[0])} {one.unit}")
    shutil.rmtree(folder)
    results = Results(entries(found), {"cores": plan.cores, "is_limited": quotas is not None, "clients": plan.clients})
    publish(results, output / "scale.json", markdown(results))
    draw(results, output / "scale.svg")
