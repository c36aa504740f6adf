"""Runs the measurements, prints their tables, and writes build/bench/scale.json and scale.svg."""

import json
import resource
import shutil
import time
from collections import defaultdict
from dataclasses import asdict, replace
from pathlib import Path

import click

from bench import checkout, scratch
from bench.crowd import graph
from bench.crowd.table import Sizes
from bench.scale import measures
from bench.scale.measures import QUICK, Plan
from bench.scale.quotas import find_quotas
from bench.scale.results import Results, Served, draw, markdown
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

    Exit status: 4 the run could not start or finish. A missed target is no failure.
    """
    plan = QUICK if quick else Plan()
    plan = replace(plan, cores=cores, clients=clients or plan.clients)
    folder, began = output.resolve() / "scale", time.monotonic()
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    quotas = None if no_cgroups else find_quotas()
    sizes = Sizes(readers=plan.clients, many_readers=0, course_readers=0)
    backup = graph.cached(checkout.ours(), output.resolve() / "graphs", plan.users, sizes)
    scratch.start_empty(folder)
    served, post_cpu_ms = defaultdict[str, dict[int, Served]](dict), {}
    for load, readers, found in measures.reads(plan, folder / "reads", backup, quotas):
        served[load][readers] = found
        click.echo(f"{time.monotonic() - began:4.0f} s  readers: {readers}, {load}/s: {found.per_second:,.0f}")
    for readers in (0, plan.many_readers):
        ms = post_cpu_ms[readers] = measures.post_cpu_ms(plan, folder / f"posts-{readers}", readers)
        click.echo(f"{time.monotonic() - began:4.0f} s  readers: {readers}, leader's ms for a post: {ms['leader']:.2f}")
    shutil.rmtree(folder)
    results = Results(plan.cores, quotas is not None, plan.clients, dict(served), post_cpu_ms)
    (output / "scale.json").write_text(json.dumps(asdict(results), indent=1))
    draw(results, output / "scale.svg")
    click.echo(f"\n{markdown(results)}\n\nwritten: {output / 'scale.json'}, {output / 'scale.svg'}")
