"""The commands with which an operator inspects the service: `sns status`, `sns why` and `sns logs`."""

import json
import sys

import click

from tinysns.cli import client_config, options, running


@click.command()
@click.option("--watch", "-w", is_flag=True, help="Refresh every second until you press Ctrl-C.")
@options.json
@options.router
def status(watch: bool, as_json: bool, routers: tuple[str, ...]) -> None:
    """Show all processes, the leader, and each problem with its next step. Exit with 3 if there is a problem."""
    from tinysns.cli import status_table
    from tinysns.operators.status import cluster_status

    if watch and as_json:
        raise click.UsageError("--watch and --json cannot be combined")

    async def work() -> None:
        found = await cluster_status(*client_config.endpoints(routers))
        status_table.show(found, as_json)
        if found.problems():
            running.fail(status_table.problem_lines(found), running.EXIT_UNKNOWN)

    running.run(status_table.watch(client_config.endpoints(routers)) if watch else work())


@click.command()
@options.json
def why(as_json: bool) -> None:
    """Show why this host is unhealthy, the next step, and recent events.

    Run it on a host of the service. It works even if all processes and all other hosts are down. To see crashes from
    before a reboot, run it as root: they come from the journal.
    """
    from tinysns.cli import why as why_

    try:
        found, exit_code = why_.explain(client_config.CONFIG.parent), 0
    except why_.CannotLook as e:
        found, exit_code = list(why_.diagnosis([e.cause])), e.exit_code
    if as_json:
        click.echo(json.dumps(found))
    else:
        why_.show(found)
    sys.exit(exit_code)


@click.command()
@click.option("--since", default="1h", show_default=True, metavar="SPAN", help="Go back this far: 90s, 15m, 2h, 1d.")
@click.option("--host", "hosts", multiple=True, metavar="NAME", help="Show only this host. Can be repeated.")
@options.json
def logs(since: str, hosts: tuple[str, ...], as_json: bool) -> None:
    """Show the recent logs of all hosts, merged by time. Run it on a host of the service."""
    from tinysns.cli import logs as logs_

    lines, missing = running.run(logs_.collect(client_config.CONFIG.parent, hosts, logs_.span_seconds(since)))
    for line in lines:
        click.echo(logs_.shown(line, as_json))
    if missing:
        running.fail("; ".join(missing), running.EXIT_UNKNOWN)


COMMANDS = (status, why, logs)
