"""Runs the measurements, prints their tables, and writes build/bench/scale.json and scale.svg."""

import shutil
import time
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import click

from bench import checkout, scratch
from bench.crowd import graph
from bench.crowd.sizes import Sizes
from bench.results import Measure, Results, entries, number
from bench.scale import measures
from bench.scale.measures import QUICK, Plan
from bench.scale.quotas import find_quotas
from bench.scale.table import draw, markdown
from bench.tables import publish
from chaos.command import output_option


@click.command()
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the benchmark works.")
@click.option(
    "--against", metavar="COMMIT", help="Also measure the web workers with this commit's servers and library."
)
@click.option("--rounds", type=click.IntRange(1), default=1, show_default=True, help="Set the samples per rate.")
@output_option("build/bench", "Keep the results, the graph and the clusters' data in this directory.", file_okay=False)
def command(quick: bool, against: str | None, rounds: int, output: Path) -> None:
    """Measure the read throughput of four voters with 0, 1 and 2 read replicas, and what 8 replicas cost the leader.

    The clients are a few web workers, and then a crowd with open timelines. All run on 127.0.0.1.

    Each master gets the same small share of a core, as if it had its own slow host. This needs root, or a cgroup
    with the CPU controller that you own. Otherwise, the rates are computed from CPU times.

    Exit status: 4 the run could not start or finish.
    """
    plan = replace(QUICK if quick else Plan(), rounds=rounds)
    folder, began = output.resolve() / "scale", time.monotonic()
    scratch.allow_descriptors()
    quotas = find_quotas()
    sizes = Sizes(crowd=plan.clients, course_clients=0)
    sources = [checkout.ours(), *([checkout.against(against, click.echo)] if against else [])]
    backups = {one.label: graph.cached(one, output.resolve() / "graphs", plan.users, sizes) for one in sources}
    scratch.start_empty(folder)
    found: dict[str, list[Measure]] = {"ours": [], "theirs": []}

    def record(label: str, measured: Iterable[Measure]) -> None:
        for one in measured:
            found[label].append(one)
            click.echo(f"{time.monotonic() - began:4.0f} s  {label}: {one.name}: {number(one.values[0])} {one.unit}")

    for turn in range(rounds):
        for source in checkout.in_turns(sources, turn):
            label = source.label
            record(label, measures.of_workers(plan, source, folder / f"{label}-{turn}", backups[label], quotas))
    record("ours", measures.of_crowd(plan, folder / "crowd", backups["ours"], quotas))
    record("ours", (measures.post_cpu_ms(plan, folder / f"posts-{n}", n) for n in (0, plan.many_readers)))
    shutil.rmtree(folder)
    settings = {"cores": plan.cores, "is_limited": quotas is not None, "clients": plan.clients}
    commit = sources[1].commit if against else ""
    results = Results(entries(found["ours"]), settings, commit=commit, theirs=entries(found["theirs"]))
    publish(results, output / "scale.json", markdown(results))
    draw(results, output / "scale.svg")
