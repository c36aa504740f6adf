"""Runs the scenarios of the crowd, prints their table, and writes build/bench/crowd.json."""

import itertools
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any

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
_SPARE_DESCRIPTORS = 200


def _size_option(
    name: str, help: str, least: int = 1, alias: str = ""
) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the option for a field of Sizes. `alias`: another name that it accepts."""
    field = name.replace("-", "_")
    flags = [f"--{flag}" for flag in (name, alias) if flag]
    help = f"{help}  [default: {getattr(Sizes(), field):.0f}]"
    return click.option(*flags, field, type=click.IntRange(least), metavar="N", help=help)


@click.command()
@click.option("--only", type=click.Choice([*SCENARIOS]), multiple=True, help="Run only this scenario. Repeatable.")
@click.option("--large", is_flag=True, help="Also run the scenario `large`. It needs 35 GB of disk space.")
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the scenarios work.")
@click.option("--prepare", is_flag=True, help="Only generate the graphs that these scenarios need.")
@click.option("--against", metavar="COMMIT", help="Also measure this commit's servers, and its library from 0.4.0 on.")
@click.option("--rounds", type=click.IntRange(1), default=1, show_default=True, help="Set the runs per scenario.")
@_size_option("crowd", "Use this many clients in each scenario with faults, and in `delivery`.", alias="readers")
@_size_option("many-clients", "Use this many clients in `many`.", alias="many-readers")
@_size_option(
    "course-clients",
    "Use this many clients in `course`, `course_delivery` and `library_delivery`,"
    " and timelines in `footprint` and `shared`.",
    alias="course-readers",
)
@_size_option("users", "Put this many users into the default graph.", least=100)
@_size_option("state-users", "Put this many users into the graph of `state`.", least=100)
@_size_option("large-users", "Put this many users into the graph of `large`.", least=100)
@_size_option("seed", "Generate the graphs from this seed.", least=0)
@_size_option("wait-seconds", "Wait this long for a post to reach all clients.")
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
    large: bool,
    quick: bool,
    prepare: bool,
    against: str | None,
    rounds: int,
    row_seconds: int,
    output: Path,
    **given: Any,
) -> None:
    """Measure a cluster on 127.0.0.1 with many clients and a power-law graph of users.

    Library clients use TLS, and so does the baseline of `library_delivery`. The other clients and baselines do not.
    CPU times are those of all masters, unless a row names other servers.

    Exit status: 1 a row has failed, 4 the run could not start or finish.
    """
    sizes = replace(QUICK if quick else Sizes(), **{name: size for name, size in given.items() if size is not None})
    names = [name for name in SCENARIOS if name in only or (large if name == "large" else not only)]
    if (most := scratch.allow_descriptors()) < sizes.many_clients + _SPARE_DESCRIPTORS and "many" in names:
        raise CannotRun(f"`ulimit -Hn` is {most}, too low for so many clients; raise it, or lower --many-clients")
    output, folder = output.resolve(), output.resolve() / "crowd"
    setups = []
    for found in (checkout.ours(), *([checkout.against(against, click.echo)] if against else [])):
        graphs = {}
        for users in sorted({users for name in names for users in SCENARIOS[name].graphs(sizes)}):
            click.echo(f"graph of {users:,} users")
            graphs[users] = graph.cached(found, output / "graphs", users, sizes)
        setups.append(Setup(found, folder / found.label, sizes, graphs))
    if prepare:
        return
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
