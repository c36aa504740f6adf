"""The commands with which an operator inspects the service: `sns status`, `sns why` and `sns logs`."""

import json
import sys
from collections.abc import Iterator, Sequence

import click

from tinysns.cli import client_config, options, running

_LABELS = {"leads": "leader", "matters": "warnings"}  # by the keys of `sns why --json`


@click.command()
@click.option("--watch", "-w", is_flag=True, help="Refresh every second until Ctrl-C.")
@options.json
@options.router
def status(watch: bool, as_json: bool, routers: tuple[str, ...]) -> None:
    """Show all processes, the leader, and each problem with its next step. Exit with 3 on any problem."""
    from tinysns.cli import status_table

    if watch and as_json:
        raise click.UsageError("--watch and --json cannot be combined")

    async def work() -> None:
        endpoints = client_config.endpoints(routers)
        found = await status_table.query(endpoints)
        place = status_table.place_of(found, endpoints)
        status_table.show(found, place, as_json)
        if found.problems():
            running.fail(status_table.problem_lines(found, place), running.EXIT_UNKNOWN)

    running.run(status_table.watch(client_config.endpoints(routers)) if watch else work())


@click.command()
@options.json
def why(as_json: bool) -> None:
    """Show why this host is unhealthy, the next step, and recent events.

    Run it on a cluster host; it works even if all processes and other hosts are down. If it finds no cause, it shows
    the exit status, restarts and journal. To include the journal, run `sudo /usr/local/bin/sns why`.
    """
    try:
        from tinysns.cli import why as why_
    except ImportError as e:
        kinds = [kind for kind in ("slave", "router") if (client_config.CONFIG.parent / f"{kind}.toml").exists()]
        if not kinds:
            raise
        _show_why(list(_without_libraries(e, kinds)), as_json)
        sys.exit(running.EXIT_UNKNOWN)

    try:
        _show_why(why_.explain(client_config.CONFIG.parent), as_json)
    except why_.CannotLook as e:
        _show_why([*why_.diagnosis([e.problem], e.place), *why_.codes([e.problem])], as_json)
        sys.exit(e.exit_code)


def _without_libraries(error: ImportError, kinds: Sequence[str]) -> Iterator[tuple[str, str]]:
    from tinysns.cli import units
    from tinysns.domain.advice import Place, next_step
    from tinysns.runtime.discovery import place_in
    from tinysns.runtime.failed_starts import no_library

    problem = no_library(error)
    yield "cause", problem.sentence
    yield "next", next_step(problem, place_in(client_config.CONFIG) or Place.DEPLOYED)
    for kind in kinds:
        yield from units.evidence(units.read_unit(kind, units.RUN))
    yield "code", problem.code


def _show_why(found: Sequence[tuple[str, str]], as_json: bool) -> None:
    """Print the lines, with one label for those that have the same key."""
    if as_json:
        click.echo(json.dumps(found))
        return
    before = ""
    for name, sentence in (line for line in found if line[0] != "code"):  # codes are for programs
        click.echo(click.style(f"{'' if name == before else _LABELS.get(name, name):10}", bold=True) + sentence)
        before = name


@click.command()
@click.option("--since", default="1h", show_default=True, metavar="SPAN", help="Go back this far: 90s, 15m, 2h, 1d.")
@click.option("--host", "hosts", multiple=True, metavar="NAME", help="Show only this host. Repeatable.")
@options.json
def logs(since: str, hosts: tuple[str, ...], as_json: bool) -> None:
    """Show all hosts' recent logs, merged by time. Run it on a cluster host."""
    from tinysns.cli import logs as logs_

    lines, missing = running.run(logs_.collect(client_config.CONFIG.parent, hosts, logs_.span_seconds(since)))
    for line in lines:
        click.echo(logs_.shown(line, as_json))
    if missing:
        running.fail("; ".join(missing), running.EXIT_UNKNOWN)


COMMANDS = (status, why, logs)
