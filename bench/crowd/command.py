"""Runs the scenarios of the crowd, prints their table, and writes build/bench/crowd.json."""

import json
import resource
import shlex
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
from bench.crowd.scenarios import SCENARIOS, Setup, Steps
from bench.crowd.table import QUICK, Figure, Sizes, markdown
from chaos.cannot_run import CannotRun
from chaos.helpers import Helper

FAILED = 1
_SPARE_DESCRIPTORS = 200


def _size_option(name: str, help: str, least: int = 1) -> Callable[[Callable[..., None]], Callable[..., None]]:
    default = getattr(Sizes(), name.replace("-", "_"))
    return click.option(f"--{name}", type=click.IntRange(least), metavar="N", help=f"{help}  [default: {default:.0f}]")


@click.command()
@click.option("--only", type=click.Choice([*SCENARIOS]), multiple=True, help="Run only this scenario. Repeatable.")
@click.option("--large", is_flag=True, help="Also run the scenario `large`. It needs 35 GB of disk space.")
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the scenarios work.")
@click.option("--prepare", is_flag=True, help="Only generate the graphs that these scenarios need.")
@click.option("--against", metavar="COMMIT", help="Also measure the servers of this commit, with your clients.")
@_size_option("readers", "Use this many readers in `kill`, `stop`, `delivery` and `large`.")
@_size_option("many-readers", "Use this many readers in `many`.")
@_size_option("course-readers", "Use this many course clients in `course`.")
@_size_option("users", "Put this many users into the usual graph.", least=100)
@_size_option("state-users", "Put this many users into the graph of `state`.", least=100)
@_size_option("large-users", "Put this many users into the graph of `large`.", least=100)
@_size_option("seed", "Generate the graphs from this seed.", least=0)
@_size_option("wait-seconds", "Wait this long for a post to reach all readers.")
@click.option(
    "--row-seconds",
    type=click.IntRange(1),
    default=150,
    show_default=True,
    help="Give up a scenario if one row takes longer. Rows of `large` get six times as long.",
)
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path, file_okay=False),
    default=checkout.ROOT / "build/bench",
    help="Keep crowd.json, the graphs and the clusters' data in this folder.  [default: build/bench]",
)
def command(
    only: tuple[str, ...],
    large: bool,
    quick: bool,
    prepare: bool,
    against: str | None,
    row_seconds: int,
    output: Path,
    **given: Any,
) -> None:
    """Measure a cluster on 127.0.0.1 with many readers and a power-law graph of users.

    Library clients use TLS. The other clients and the baseline server do not. CPU times are those of all masters.

    Exit status: 1 a row has failed (a missed target is no failure), 4 the run could not start or finish.
    """
    sizes = replace(QUICK if quick else Sizes(), **{name: size for name, size in given.items() if size is not None})
    names = [name for name in SCENARIOS if name in only or (large if name == "large" else not only)]
    _allow_descriptors(sizes.many_readers if "many" in names else 0)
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
    columns: dict[str, list[Figure]] = {_heading(setup): [] for setup in setups}
    began = time.monotonic()
    try:
        for name in names:
            for setup in setups:
                for figure in _figures(name, setup, row_seconds):
                    click.echo(f"{time.monotonic() - began:4.0f} s  {setup.checkout.label} {figure.row}: {figure}")
                    columns[_heading(setup)].append(figure)
    finally:  # also after Ctrl-C
        results = {heading: [asdict(figure) for figure in figures] for heading, figures in columns.items()}
        table = markdown(columns, sizes)
        summary = {"options": shlex.join(sys.argv[1:]), "sizes": asdict(sizes), "results": results, "table": table}
        (output / "crowd.json").write_text(json.dumps(summary, indent=1))
        click.echo(f"\n{table}\n\nwritten: {output / 'crowd.json'}")
    if any(figure.value is None for figures in columns.values() for figure in figures):
        click.echo(f"bench-crowd: a row has failed; see the logs in {folder}", err=True)
        sys.exit(FAILED)
    shutil.rmtree(folder)


def _figures(name: str, setup: Setup, row_seconds: int) -> Iterator[Figure]:
    """Yield a figure for each row of a scenario, whatever happens to it."""
    scenario = SCENARIOS[name]
    missing = list(scenario.rows)
    with Helper(f"`{name}`:", partial(Steps, name, setup), seconds=row_seconds * scenario.timeout_factor) as steps:
        try:
            while figure := steps.call(Steps.measure):
                missing.remove(figure.row)
                yield figure
        except CannotRun as e:
            yield from (Figure(row, None, " ".join(str(e).split())) for row in missing)
    for log in setup.folder.glob("*/*.log"):  # the next scenario uses the same cluster
        log.rename(log.with_suffix(f".{name}.txt"))


def _heading(setup: Setup) -> str:
    commit = setup.checkout.commit
    return f"{setup.checkout.label}, {commit[:7]}{'+' if commit.endswith('+') else ''}"


def _allow_descriptors(connections: int) -> None:
    """Raise the limit of open files for all processes of the run. Raises CannotRun if it is too low."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    if most < connections + _SPARE_DESCRIPTORS:
        raise CannotRun(f"`ulimit -Hn` is {most}, too low for {connections} readers; raise it, or lower --many-readers")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
