"""Runs the scenarios of the crowd, prints their table, and writes build/bench/crowd.json."""

import itertools
import shutil
import sys
import time
from collections.abc import Iterator
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

import click

from bench import checkout, scratch
from bench.crowd import graph
from bench.crowd.rows import label_of
from bench.crowd.scenarios import SCENARIOS, Setup, Steps
from bench.crowd.sizes import QUICK, Sizes
from bench.results import Measure, Results, entries
from bench.tables import detailed_cell, overview, paragraphs, publish
from chaos.command import output_option
from chaos.errors import CannotRun
from chaos.traffic.helpers import Helper

FAILED = 1


@click.command()
@click.option("--only", type=click.Choice([*SCENARIOS]), multiple=True, help="Run only this scenario. Repeatable.")
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the scenarios work.")
@click.option("--against", metavar="COMMIT", help="Also measure this commit's servers and library.")
@click.option("--rounds", type=click.IntRange(1), default=1, show_default=True, help="Set the runs per scenario.")
@click.option("--users", type=click.IntRange(100), help=f"Set the users of the graph.  [default: {Sizes().users}]")
@click.option(
    "--row-seconds",
    type=click.IntRange(1),
    default=150,
    show_default=True,
    help="Abort a scenario if one row takes longer. Rows of `comparison` and `large` get six times as long.",
)
@output_option("build/bench", "Keep crowd.json, the graphs and the clusters' data in this directory.", file_okay=False)
def command(
    only: tuple[str, ...],
    quick: bool,
    against: str | None,
    rounds: int,
    users: int | None,
    row_seconds: int,
    output: Path,
) -> None:
    """Measure a cluster on 127.0.0.1 with many clients and a power-law graph of users.

    The scenario `large` needs 35 GB of disk space, and runs only if --only names it. Python clients use TLS, and course
    clients do not. CPU times are those of all masters, unless a row names other servers.

    Exit status: 1 a row has failed, 4 the run could not start or finish.
    """
    sizes = QUICK if quick else Sizes()
    sizes = replace(sizes, users=users or sizes.users)
    names = [name for name in SCENARIOS if name in only or (not only and name != "large")]
    scratch.allow_descriptors()
    output, folder = output.resolve(), output.resolve() / "crowd"
    setups = []
    for found in (checkout.ours(), *([checkout.against(against, click.echo)] if against else [])):
        graphs = {}
        for count in sorted({count for name in names for count in SCENARIOS[name].graphs(sizes)}):
            click.echo(f"graph of {count:,} users")
            graphs[count] = graph.cached(found, output / "graphs", count, sizes)
        setups.append(Setup(found, folder / found.label, sizes, graphs))
    scratch.start_empty(folder)
    columns: dict[str, list[Measure]] = {"ours": [], "theirs": []}
    began = time.monotonic()
    try:
        for name, number in itertools.product(names, range(rounds)):
            for setup in checkout.in_turns(setups, number):
                for measure in _measures(name, setup, row_seconds):
                    label, shown = setup.checkout.label, detailed_cell(entries([measure])[measure.name])
                    click.echo(f"{time.monotonic() - began:4.0f} s  {label} {measure.name}: {shown}")
                    columns[label].append(measure)
    finally:  # also after Ctrl-C
        ours, theirs = map(entries, columns.values())
        results = Results(ours, asdict(sizes), commit=setups[1].checkout.commit if against else "", theirs=theirs)
        rows = (f"- {row}: {label_of(row, results.settings)}" for row in ours)
        publish(results, output / "crowd.json", paragraphs(overview(results), "\n".join(rows)))
    if any(measure.failed for measures in columns.values() for measure in measures):
        click.echo(f"bench: a row has failed; see the logs in {folder}", err=True)
        sys.exit(FAILED)
    shutil.rmtree(folder)


def _measures(name: str, setup: Setup, row_seconds: int) -> Iterator[Measure]:
    """Yield a measure for each row of a scenario, whatever happens to it."""
    scenario = SCENARIOS[name]
    missing = list(scenario.rows)
    with Helper(f"`{name}`:", partial(Steps, name, setup), seconds=row_seconds * scenario.timeout_factor) as steps:
        try:
            while measure := steps.call(Steps.measure):
                missing.remove(measure.name)
                yield measure
        except CannotRun as e:
            yield from (Measure(row, "", [], failed=" ".join(str(e).split())) for row in missing)
    for log in setup.folder.glob("*/*.log"):  # the next scenario uses the same cluster
        log.rename(log.with_suffix(f".{name}.txt"))
