"""`sns why`: show the state of this host, and what happened on it.

It needs no other host. It reads the recent log (runtime/recent_log.py), and asks the slave, the master and the router
or backup router of this host. That router knows how far the other masters are. A reboot empties the recent log, so
earlier crashes come from the journal.
"""

import asyncio
import os
import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from tinysns.cli.client_config import host_settings
from tinysns.cli.status_table import duration
from tinysns.client.status import MasterState, RouterState, SlaveState, master_state, router_state, slave_state
from tinysns.domain import events
from tinysns.domain.events import Elected, Ended
from tinysns.runtime import recent_log
from tinysns.runtime.settings import MasterSettings, SlaveSettings

_SHOWN_WARNINGS = 3
_RECENT_SECONDS = 24 * 3600.0
_LABELS = {"leads": "leader", "matters": "warnings"}  # by the keys of `sns why --json`
_JOURNAL = (
    "journalctl", "--identifier=tinysns-slave", '--grep="event":"ended"', "--reverse", "--lines=200",
    "--output=short-unix", "--quiet",
)  # fmt: skip
_JOURNAL_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class Known:
    """The facts that are available without other hosts."""

    slave: SlaveState
    master: MasterState
    router: RouterState  # or the backup router
    log: Sequence[recent_log.Entry]
    disk: str  # free space for the data folder, as a sentence
    at: float  # wall clock, for display
    crashes: Sequence[tuple[float, Ended]] = ()  # from the journal, with their times, newest first


def look(config: Path) -> Known:
    """Collect the facts. Raise click.ClickException if the folder `config` does not have the settings of a host."""
    slave = host_settings(config / "slave.toml", SlaveSettings, "use `sns status`")
    master = host_settings(config / "master.toml", MasterSettings, "use `sns status`")
    router = slave.backup_router.listen if slave.backup_router is not None else slave.routers[0]
    ca, own = None, master.listen
    if master.tls is not None and master.me.tls:
        ca, own, router = master.tls.ca, master.me.tls, master.tls_routers[master.routers.index(router)]

    async def ask() -> tuple[SlaveState, MasterState, RouterState]:
        return await asyncio.gather(slave_state(slave.listen), master_state(own, ca), router_state(router, ca))

    states = asyncio.run(ask())
    crashes = crashes_in_journal() if slave.runtime.parent == Path("/run") else []  # a playground has no journal
    return Known(*states, recent_log.read(slave.runtime), disk(master.data), time.time(), crashes)


def crashes_in_journal() -> list[tuple[float, Ended]]:
    """Return the crashes of masters and slaves, newest first. The list is empty if the user cannot read the journal."""
    try:
        journal = subprocess.run(_JOURNAL, capture_output=True, errors="replace", timeout=_JOURNAL_SECONDS).stdout
    except (OSError, subprocess.TimeoutExpired):
        return []
    found = ((float(at), events.read(text)[1]) for at, text in re.findall(r"^(\d+\.\d+) (.*)", journal, re.MULTILINE))
    return [(at, event) for at, event in found if isinstance(event, Ended) and _is_crash(event)]


def _is_crash(ended: Ended) -> bool:
    """Exclude orderly stops: a slave logs none for itself, and starts no master after one."""
    return ended.kind == "slave" or ended.next_start_seconds is not None


def disk(folder: Path) -> str:
    """Describe the free space on the disk of this folder, or the error."""
    try:
        found = os.statvfs(folder)
    except OSError as e:
        return f"cannot access {folder}: {e.strerror}"
    free, size = (blocks * found.f_frsize / 2**30 for blocks in (found.f_bavail, found.f_blocks))
    if free < 1:
        return f"{free * 1024:.0f} MiB of {size:.1f} GiB free for {folder}"
    return f"{free:.1f} of {size:.1f} GiB free for {folder}"


def show(found: Sequence[tuple[str, str]]) -> None:
    """Print the lines, with one label for those that have the same key."""
    before = ""
    for name, sentence in found:
        click.echo(click.style(f"{'' if name == before else _LABELS.get(name, name):10}", bold=True) + sentence)
        before = name


def lines(known: Known) -> Iterator[tuple[str, str]]:
    """Yield the key and the sentence of each line."""
    yield from _leadership(known)
    yield "slave", _slave(known)
    yield "master", _master(known)
    yield "log", _positions(known)
    yield "disk", known.disk
    recent = [entry for entry in known.log if entry.is_bad and known.at - entry.at < _RECENT_SECONDS]
    bad = [entry for entry in recent if entry.text != known.slave.master_problem]  # shown in the master's line
    if not bad:
        yield "matters", f"no {'other ' if recent else ''}warnings in the last 24 hours"
    for entry in bad[-_SHOWN_WARNINGS:]:
        yield "matters", f"{_clock(entry.at)} {entry.kind}: {entry.sentence}"


def _leadership(known: Known) -> Iterator[tuple[str, str]]:
    last = next((entry for entry in reversed(known.log) if entry.leader), None)
    if last is None:
        yield "leads", "unknown: no leader since this host was started"
        return
    sentence = f"{last.leader} since {_clock(last.at)} ({duration(known.at - last.at)}), term {last.term}"
    if known.master.unreachable:
        sentence = f"unknown: the master of this host does not answer; the last one was {sentence}"
    elif not known.master.leader:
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
        if master.serving and master.problem:
            how = f"refuses posts: {master.problem}"
        now = f"pid {master.pid}, {_up(known, master)}, incarnation {master.incarnation}, {how}"
    return now + _last_end(known, "master")


def _last_end(known: Known, kind: str) -> str:
    for entry in reversed(known.log):
        if isinstance(entry.event, Ended) and entry.event.kind == kind:
            return f"; the last one ended {_clock(entry.at)}: {entry.event.how}"
    for at, ended in known.crashes:
        if ended.kind == kind:
            return f"; last crash in the journal {_clock(at)}: {ended.how}"
    return ""


def _positions(known: Known) -> str:
    if known.router.unreachable:
        return f"applied {known.master.applied_index}; other masters unknown: the local router does not answer"
    newest = max((master.applied_index for master in known.router.masters), default=0)
    found = []
    for master in known.router.masters:
        behind = newest - master.applied_index
        words = [f"{behind} behind"] if behind else []
        words += [] if master.connected else ["not connected"]
        found.append(f"{master.name} {master.applied_index}" + (f" ({', '.join(words)})" if words else ""))
    return ", ".join(found) or "no master has reported to the router of this host yet"


def _up(known: Known, process: SlaveState | MasterState) -> str:
    return f"up {duration(known.at - process.started_unix_ns / 1e9)}"


def _clock(at: float) -> str:
    """Format a local time, with the day if it is more than 12 hours ago."""
    day = "" if time.time() - at < 12 * 3600 else "%d %b "
    return time.strftime(f"{day}%H:%M:%S", time.localtime(at))
