"""`sns why`: what happened on this host, and how it is.

It needs no other host. It reads the recent log (runtime/recent_log.py), and asks the slave, the master and the router
or backup router of this host. That router knows how far the other masters are.
"""

import asyncio
import os
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from tinysns.cli.status_table import duration
from tinysns.client.status import MasterState, RouterState, SlaveState, master_state, router_state, slave_state
from tinysns.domain.events import Elected, Ended
from tinysns.runtime import recent_log
from tinysns.runtime.settings import MasterSettings, SettingsError, SlaveSettings, load

MATTERING = 3  # lines shown
_RECENT_SECONDS = 24 * 3600.0  # what is older has been seen, or does not matter


@dataclass(frozen=True, slots=True)
class Known:
    """What this host knows without the others."""

    host: str
    slave: SlaveState
    master: MasterState
    router: RouterState  # or the backup router
    diary: Sequence[recent_log.Entry]
    disk: str  # what is free on that of the data folder
    at: float  # wall clock, for display


def look(config: Path) -> Known:
    """`config`: the folder that deployment wrote. Raises click.ClickException where there is none."""
    try:
        slave, master = load(config / "slave.toml", SlaveSettings), load(config / "master.toml", MasterSettings)
    except SettingsError as e:
        raise click.ClickException(f"run this on a host of the service, `sns status` anywhere: {e}") from None
    router = slave.backup_router.listen if slave.backup_router is not None else slave.routers[0]
    ca, own = None, master.listen
    if master.tls is not None and master.me.tls:
        ca, own, router = master.tls.ca, master.me.tls, master.tls_routers[master.routers.index(router)]

    async def ask() -> tuple[SlaveState, MasterState, RouterState]:
        return await asyncio.gather(slave_state(slave.listen), master_state(own, ca), router_state(router, ca))

    states = asyncio.run(ask())
    return Known(slave.name, *states, recent_log.read(slave.runtime), disk(master.data), time.time())


def disk(folder: Path) -> str:
    """What is free on the disk of this folder, or why that cannot be said."""
    try:
        found = os.statvfs(folder)
    except OSError as e:
        return f"{folder} cannot be looked at: {e.strerror}"
    free, size = (blocks * found.f_frsize / 2**30 for blocks in (found.f_bavail, found.f_blocks))
    return f"{free:.1f} of {size:.1f} GiB free for {folder}"


def show(found: Sequence[tuple[str, str]]) -> None:
    """One name for all lines that belong together."""
    before = ""
    for name, sentence in found:
        click.echo(click.style(f"{'' if name == before else name:9}", bold=True) + sentence)
        before = name


def lines(known: Known) -> Iterator[tuple[str, str]]:
    """(what, sentence), in the order in which a person asks."""
    yield from _leadership(known)
    yield "slave", _slave(known)
    yield "master", _master(known)
    yield "log", _positions(known)
    yield "disk", known.disk
    recent = [entry for entry in known.diary if entry.is_bad and known.at - entry.at < _RECENT_SECONDS]
    bad = [entry for entry in recent if entry.text != known.slave.master_problem]  # that stands above
    if not bad:
        yield "matters", "no warnings in the last 24 hours"
    for entry in bad[-MATTERING:]:
        yield "matters", f"{_clock(entry.at)} {entry.kind}: {entry.sentence}"


def _leadership(known: Known) -> Iterator[tuple[str, str]]:
    last = next((entry for entry in reversed(known.diary) if entry.leader), None)
    if last is None:
        yield "leads", "unknown: no leader since this host was started"
        return
    sentence = f"{last.leader} since {_clock(last.at)} ({duration(known.at - last.at)}), term {last.term}"
    if not known.master.unreachable and not known.master.leader:
        sentence = f"unknown: this host has no contact with a leader; the last one was {sentence}"
    yield "leads", sentence
    if not isinstance(last.event, Elected):  # an earlier release logged it
        yield "because", last.text
    elif last.event.lost:
        yield "because", last.event.reason
    else:
        yield "because", "planned handover, or the first leader since this master started"


def _slave(known: Known) -> str:
    slave = known.slave
    now = f"does not answer: {slave.unreachable}" if slave.unreachable else f"pid {slave.pid}, {_up(known, slave)}"
    return now + _last_end(known, "slave")


def _master(known: Known) -> str:
    master = known.master
    if master.unreachable:
        why = known.slave.master_problem
        now = f"does not serve: {why}" if why else f"does not answer: {master.unreachable}"
        if known.slave.next_start_in_seconds:
            now += f"; the next one starts in {known.slave.next_start_in_seconds:.0f} s"
    else:
        how = "serves" if master.serving else f"refuses clients: {master.problem}"
        now = f"pid {master.pid}, {_up(known, master)}, incarnation {master.incarnation}, {how}"
    return now + _last_end(known, "master")


def _last_end(known: Known, kind: str) -> str:
    for entry in reversed(known.diary):
        if isinstance(entry.event, Ended) and entry.event.kind == kind:
            return f"; the last one ended {_clock(entry.at)}: {entry.event.how}"
    return ""


def _positions(known: Known) -> str:
    if known.router.unreachable:
        return f"applied {known.master.applied_index}; of the others nothing is known without the router of this host"
    newest = max((master.applied_index for master in known.router.masters), default=0)
    found = []
    for master in known.router.masters:
        behind = newest - master.applied_index
        words = [f"{behind} behind"] if behind else []
        words += [] if master.connected else ["when it was last heard"]
        found.append(f"{master.name} {master.applied_index}" + (f" ({', '.join(words)})" if words else ""))
    return ", ".join(found) or "no master has spoken to the router of this host yet"


def _up(known: Known, process: SlaveState | MasterState) -> str:
    return f"up {duration(known.at - process.started_unix_ns / 1e9)}"


def _clock(at: float) -> str:
    """The local time; with the day if it was another one."""
    day = "" if time.time() - at < 12 * 3600 else "%d %b "
    return time.strftime(f"{day}%H:%M:%S", time.localtime(at))
