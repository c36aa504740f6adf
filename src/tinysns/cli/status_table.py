"""`sns status` as a table for people or as JSON for programs."""

import asyncio
import dataclasses
import json
import sys
import time
from typing import Any

import click
from rich.console import Console, Group
from rich.live import Live
from rich.table import Table
from rich.text import Text

from tinysns.cli.client_config import Endpoints
from tinysns.client import Unreachable
from tinysns.operators.evidence import overview_of
from tinysns.operators.health import problems_of
from tinysns.operators.overview import Overview, Role
from tinysns.operators.status import ClusterStatus, MasterState, RouterState, SlaveState, cluster_status

_COLUMNS = ("host", "process", "pid", "inc", "state", "term", "commit", "applied", "restarts", "up")
_RIGHT = ("pid", "inc", "term", "commit", "applied", "restarts", "up")
_WATCH_SECONDS = 1.0
_WORDS = {Role.SEARCHING: "no leader", Role.REFUSING: "not serving"}


def show(status: ClusterStatus, as_json: bool) -> None:
    if not as_json:
        _console().print(_overview(status))
        return
    leader, problems = status.leader, tuple(problems_of(status))
    found = {
        "leader": leader.name if leader else None,
        "term": leader.term if leader else None,
        "problems": status.problems(),
        **dataclasses.asdict(status),
    }
    _add_aliases(found)
    found.update(
        next_steps=[problem.next_step for problem in problems],
        voters_healthy=all(problem.spares_quorum for problem in problems),
        spare_voters=status.spare_voters,
        readers=status.readers,
    )
    click.echo(json.dumps(found))


def problem_lines(status: ClusterStatus) -> str:
    """Return the verdict on an unhealthy cluster, then a line for each problem. Each next step appears once."""
    problems = tuple(problems_of(status))
    verdict = "unhealthy, but writes are not affected" if all(p.spares_quorum for p in problems) else "unhealthy"
    lines, steps = [f"{verdict}:"], set()
    for problem in problems:
        lines.append(f"- {problem.sentence}." + ("" if problem.next_step in steps else f" Next: {problem.next_step}."))
        steps.add(problem.next_step)
    return "\n".join(lines)


def _add_aliases(found: dict[str, Any]) -> None:
    """Add the keys that scripts for older releases read."""
    found.update(troubles=found["problems"], deputies=found["backup_routers"])
    for master in found["masters"]:
        master.update(trouble=master["problem"], fsync=True)
    for slave in found["slaves"]:
        slave.update(master_trouble=slave["master_problem"])


async def watch(endpoints: Endpoints) -> None:
    """Show the status every second until cancelled. On a terminal, each table replaces the previous one."""
    console = _console()
    with Live(console=console, auto_refresh=False) as live:
        while True:
            try:
                status = await cluster_status(*endpoints)
                found = _overview(status)
                if status.problems():
                    found = Group(found, _bad(problem_lines(status)))
            except Unreachable as e:
                found = Group(_bad(str(e)))
            if console.is_terminal:
                live.update(found, refresh=True)
            else:
                console.print(found)
            await asyncio.sleep(_WATCH_SECONDS)


def _console() -> Console:
    """Return a console. For pipes its width is fixed, so that a narrow terminal truncates nothing."""
    return Console(highlight=False, width=None if sys.stdout.isatty() else 120)


def _overview(status: ClusterStatus) -> Group:
    found = overview_of(status)
    return Group(_table(status, found), Text(f"{found.headline}. {found.detail}".strip()))


def _table(status: ClusterStatus, found: Overview) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 1), collapse_padding=True)
    for name in _COLUMNS:
        table.add_column(name, justify="right" if name in _RIGHT else "left", no_wrap=True, header_style="bold")
    for router in status.routers:
        table.add_row(*_router(router, status.host_of(router)))
    for master, slave in zip(status.masters, status.slaves, strict=True):
        table.add_row(*_master(master, slave, _role(master, status, found)))
        table.add_row(*_slave(slave, status.backup_router_of(slave)))
    for name in status.unreported:
        table.add_row(name, "master", "", "", _bad("no answer"))
    return table


def _router(router: RouterState, host: str) -> tuple[str | Text, ...]:
    if router.unreachable:
        return host, "router", "", "", _bad("no answer")
    return host, "router", str(router.pid), "", _good("up"), "", "", "", "", _since(router.started_unix_ns)


def _master(master: MasterState, slave: SlaveState, role: Text) -> tuple[str | Text, ...]:
    restarts = "" if slave.unreachable else str(slave.restarts)
    if master.unreachable:
        return master.name, "master", "", "", _bad("no answer"), "", "", "", restarts
    numbers = (master.term, master.commit_index, master.applied_index)
    return (
        master.name, "master", str(master.pid), str(master.incarnation), role, *map(str, numbers), restarts,
        _since(master.started_unix_ns),
    )  # fmt: skip


def _role(master: MasterState, status: ClusterStatus, found: Overview) -> Text:
    if master in status.removed:
        return _bad("removed")
    role = found.roles[master.name]
    if role is Role.LEADER:
        return Text("leader", style="bold green")
    if role is Role.READER and master.name not in status.readers:
        return _bad("joining")
    word = _WORDS.get(role, role.replace("_", " "))
    return _good(word) if role in (Role.STANDBY, Role.READER) else _bad(word)


def _slave(slave: SlaveState, backup_router: RouterState | None) -> tuple[str | Text, ...]:
    if slave.unreachable:
        return slave.name, "slave", "", "", _bad("no answer")
    state = _good("up") if slave.state == "serving" else _bad(slave.shown_state)
    if backup_router is not None:
        state.append(", ").append(_bad("no backup router") if backup_router.unreachable else _good("backup router"))
    return slave.name, "slave", str(slave.pid), "", state, "", "", "", "", _since(slave.started_unix_ns)


def _good(word: str) -> Text:
    return Text(word, style="green")


def _bad(word: str) -> Text:
    return Text(word, style="bold red")


def _since(started_unix_ns: int) -> str:
    """Format the uptime, by this machine's clock."""
    return duration(time.time() - started_unix_ns / 1e9)


def duration(of_seconds: float) -> str:
    """Format a duration in its two largest units: "3h05m"."""
    seconds = max(0, int(of_seconds))
    for unit, size, lower, lower_size in (("d", 86400, "h", 3600), ("h", 3600, "m", 60), ("m", 60, "s", 1)):
        if seconds >= size:
            return f"{seconds // size}{unit}{seconds % size // lower_size:02}{lower}"
    return f"{seconds}s"
