"""`sns why`: show why this host is unhealthy (causes.py), its state, and what happened on it.

It needs no other host. It reads the recent log (runtime/recent_log.py), and asks the slave, the master and the router
or backup router of this host. That router knows how far the other masters are. A reboot empties the recent log, so
earlier crashes come from the journal.

If the master has no leader, `sns why` also asks the other masters and routers, for the overview of `sns status`.
Only they know of a removal while this host was off.
Before it calls this host healthy, it asks the other hosts to connect to it (from_outside.py).
"""

import asyncio
import os
import re
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from pathlib import Path
from typing import TypeVar

import click

from tinysns.cli import causes, from_outside
from tinysns.cli.client_config import host_settings
from tinysns.cli.interfaces import of_own_interface
from tinysns.cli.status_table import duration
from tinysns.cli.units import RUN, Unit, evidence, output_of, read_unit
from tinysns.domain import events
from tinysns.domain.advice import Place, next_step, with_remedy
from tinysns.domain.events import Elected, Ended
from tinysns.domain.problems import Code, Problem
from tinysns.operators.evidence import overview_of
from tinysns.operators.overview import Writes
from tinysns.operators.states import MasterState, RouterState, SlaveState
from tinysns.operators.status import ClusterStatus, master_state, router_state, slave_state
from tinysns.runtime import failed_starts, recent_log
from tinysns.runtime.access import no_address, with_closed_folder
from tinysns.runtime.discovery import guess_place_of_folder, guess_place_of_slaves, place_in
from tinysns.runtime.settings import MIN_RESERVE_MB, MasterSettings, RouterSettings, SettingsError, SlaveSettings, load

T = TypeVar("T")

_SHOWN_WARNINGS = 3
_RECENT_SECONDS = 24 * 3600.0
_JOURNAL = (
    "journalctl", "--identifier=tinysns-slave", '--grep="event":"ended"', "--reverse", "--lines=200",
    "--output=short-unix", "--quiet",
)  # fmt: skip
_NOT_ASKED = "this host lacks its address"
_STARTED_SLAVE = Unit("slave")


@dataclass(frozen=True, slots=True)
class Known:
    """The facts that are available on this host."""

    slave: SlaveState
    master: MasterState
    router: RouterState  # or the backup router
    log: Sequence[recent_log.Entry]
    disk: str  # free space for the data folder, as a sentence
    at: float  # wall clock, for display
    crashes: Sequence[tuple[float, Ended]] = ()  # from the journal, with their times, newest first
    of_host: Sequence[Problem] = ()  # problems of its address and its disk
    of_interface: Problem | None = None
    slave_unit: Unit = _STARTED_SLAVE
    router_unit: Unit | None = None  # None: the router runs on another host
    has_backup_router: bool = False
    other_masters: Sequence[MasterState] = ()  # asked only if the master has no leader
    from_outside: Sequence[Problem] = ()  # asked only if the host finds no cause by itself
    other_routers: Sequence[RouterState] = ()  # asked together with the other masters
    place: Place = Place.DEPLOYED

    @property
    def cluster(self) -> ClusterStatus:
        """The answers that an overview needs. It needs none of slaves."""
        return ClusterStatus((self.router, *self.other_routers), (self.master, *self.other_masters), ())


class CannotLook(click.ClickException):
    """A file of this host cannot be used, so that `problem` is all that `sns why` finds."""

    def __init__(self, sentence: str, config: Path) -> None:
        self.problem = with_closed_folder(Problem(Code.SETTINGS_UNUSABLE, sentence), config)
        self.place = place_in(config / "client.toml") or guess_place_of_folder(config)
        super().__init__(f"{self.problem.sentence}; {next_step(self.problem, self.place)}")


def explain(config: Path) -> list[tuple[str, str]]:
    """Return the key and the sentence of each line. `config`: the folder with the settings of this host.

    Raise CannotLook, or click.ClickException on a machine that is not a host of the service.
    """
    try:
        return _explain(config)
    except OSError as e:  # the CA certificate, or the folder itself
        raise CannotLook(f"cannot use {e.filename or config}: {e.strerror}", config) from None


def _explain(config: Path) -> list[tuple[str, str]]:
    has_master = (config / "slave.toml").exists() or (config / "master.toml").exists()
    if not has_master and (config / "router.toml").exists():
        router = _settings(config / "router.toml", RouterSettings)
        address, ca = router.listen, None
        if router.tls is not None and router.tls_routers:
            address, ca = router.tls_routers[router.routers.index(address)], router.tls.ca
        silent = asyncio.run(router_state(address, ca)).unreachable
        unit = _router_unit()
        found = [cut] if (cut := of_own_interface(config)) else []
        found += _of_silent_unit(unit, silent) if silent else ()
        found = found or asyncio.run(from_outside.check(router))
        return [*diagnosis(found, Place.DEPLOYED, unit), *codes(found)]
    return list(lines(look(config)))


def look(config: Path) -> Known:
    """Collect the facts. Raise CannotLook for unusable settings in `config`, and OSError for an unusable CA."""
    slave = _settings(config / "slave.toml", SlaveSettings)
    master = _settings(config / "master.toml", MasterSettings)
    router = slave.backup_router.listen if slave.backup_router is not None else slave.routers[0]
    ca, own = None, master.listen
    if master.tls is not None and master.me.tls:
        ca, own, router = master.tls.ca, master.me.tls, master.tls_routers[master.routers.index(router)]

    async def ask() -> tuple[SlaveState, MasterState, RouterState]:
        return await asyncio.gather(slave_state(slave.listen), master_state(own, ca), router_state(router, ca))

    async def ask_others() -> tuple[list[MasterState], list[RouterState]]:
        masters = (master_state(m.tls if ca else m.address, ca, m.name) for m in master.members if m != master.me)
        routers = (router_state(one, ca) for one in (master.tls_routers if ca else master.routers) if one != router)
        return await asyncio.gather(asyncio.gather(*masters), asyncio.gather(*routers))

    of_host = list(causes.of_disk(master.data, max(master.reserve_mb, MIN_RESERVE_MB)))
    if lacking := no_address(slave.listen.rpartition(":")[0]):  # another host may have it: do not call it
        of_host.insert(0, lacking)
        states = SlaveState(slave.listen, _NOT_ASKED), MasterState(own, _NOT_ASKED), RouterState(router, _NOT_ASKED)
    else:
        states = asyncio.run(ask())
    place = place_in(config / "client.toml") or guess_place_of_slaves([slave.listen])
    is_deployed = place is Place.DEPLOYED  # a playground has neither systemd nor a journal
    without_systemd = Unit("slave", failure=failed_starts.reason(slave.runtime, "slave"))
    slave_unit = read_unit("slave", slave.runtime) if is_deployed else without_systemd
    if slave_unit.is_stopped:
        of_host += causes.of_data_folder(master.data)
    other_masters, other_routers = ([], []) if states[1].unreachable or states[1].leader else asyncio.run(ask_others())
    known = Known(
        *states,
        log=recent_log.read(slave.runtime),
        disk=disk(master.data),
        at=time.time(),
        crashes=crashes_in_journal() if is_deployed else (),
        of_host=of_host,
        of_interface=of_own_interface(config),
        slave_unit=slave_unit,
        router_unit=_router_unit() if is_deployed and (config / "router.toml").exists() else None,
        has_backup_router=slave.backup_router is not None,
        other_masters=other_masters,
        other_routers=other_routers,
        place=place,
    )
    return known if any(_causes(known)) else replace(known, from_outside=asyncio.run(from_outside.check(slave)))


def _settings(file: Path, kind: type[T]) -> T:
    if not file.exists() and not any(file.with_name(name).exists() for name in ("slave.toml", "master.toml")):
        return host_settings(file, kind, "use `sns status`")  # fails, with advice for other machines
    try:
        return load(file, kind)
    except SettingsError as e:
        raise CannotLook(f"the service cannot start with its settings: {e.problem.sentence}", file.parent) from None


def _router_unit() -> Unit:
    """Read the router's unit. Its runtime folder is in no settings file, but a host has only one."""
    folders = (path.parent for path in RUN.glob("*-router/router.failure"))
    return read_unit("router", next(folders, RUN))


def crashes_in_journal() -> list[tuple[float, Ended]]:
    """Return the crashes of masters and slaves, newest first. The list is empty if the user cannot read the journal."""
    journal = output_of(*_JOURNAL)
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


def lines(known: Known) -> Iterator[tuple[str, str]]:
    """Yield the key and the sentence of each line."""
    found = [*_causes(known)]
    yield from diagnosis(found, known.place, known.slave_unit, known.router_unit)
    yield from _leadership(known)
    yield "slave", _slave(known)
    yield "master", _master(known)
    yield "log", _positions(known)
    yield "disk", known.disk
    yield from (("note", f"{note.sentence}; {next_step(note, known.place)}") for note in known.master.notes)
    recent = [entry for entry in known.log if entry.is_bad and known.at - entry.at < _RECENT_SECONDS]
    bad = [entry for entry in recent if not _repeats_a_cause(known, entry)]
    begin = recent_log.complete_since(known.log)
    is_partial = known.at - begin < _RECENT_SECONDS
    if not bad:
        span = f"since {_clock(begin)}" if is_partial else "in the last 24 hours"
        yield "matters", f"no {'other ' if recent else ''}warnings {span}"
    elif is_partial:
        yield "matters", f"the recent log is complete only since {_clock(begin)}; for earlier lines, use journalctl"
    if len(bad) > _SHOWN_WARNINGS:
        yield "matters", f"the last {_SHOWN_WARNINGS} of {len(bad)}; `sns logs --since 1d` shows the others"
    for entry in bad[-_SHOWN_WARNINGS:]:
        yield "matters", f"{_clock(entry.at)} {entry.kind}: {entry.sentence}"
    yield from codes(found)


def _causes(known: Known) -> Iterator[Problem]:
    """Yield the problems of this host, without those that only follow from a removal, its network or its slave."""
    if removal := list(causes.of_removal(known.master, known.other_masters)):
        yield from removal
        return
    if known.of_interface:
        yield known.of_interface
    yield from known.of_host
    yield from known.from_outside
    if known.slave.unreachable == _NOT_ASKED:
        return
    if known.slave.unreachable:
        yield from _of_silent_unit(known.slave_unit, known.slave.unreachable)
    elif known.master.unreachable:
        yield from causes.of_task_limit(known.slave_unit)
        yield causes.of_silent_master(known.master, known.slave, known.log)
    if not known.of_interface:
        yield from causes.of_master(known.master, known.cluster)
    if known.router.unreachable and known.router_unit is not None:
        yield from _of_silent_unit(known.router_unit, known.router.unreachable)
    elif known.router.unreachable and known.has_backup_router and not known.slave.unreachable:
        yield causes.of_backup_router(known.router, known.slave)


def _of_silent_unit(unit: Unit, unreachable: str) -> Iterator[Problem]:
    yield from causes.of_task_limit(unit)
    yield causes.of_unit(unit, unreachable)


def diagnosis(found: Sequence[Problem], place: Place, *units: Unit | None) -> Iterator[tuple[str, str]]:
    """Yield the lines of each cause, and then the evidence for those that are only symptoms."""
    for cause in found or (causes.HEALTHY,):
        yield "cause", cause.sentence
        yield "next", next_step(cause, place)
    unexplained = {cause.fields.get("unit", _STARTED_SLAVE.name) for cause in found if cause.code in causes.SYMPTOMS}
    for unit in units:
        if unit is not None and unit.name in unexplained:
            yield from evidence(unit)


def codes(found: Sequence[Problem]) -> Iterator[tuple[str, str]]:
    """Yield a line for each cause. They come last, because programs may count on the places of the others."""
    return (("code", cause.code) for cause in found or (causes.HEALTHY,))


def _repeats_a_cause(known: Known, entry: recent_log.Entry) -> bool:
    if isinstance(entry.event, Ended):
        process = known.master if entry.event.kind == "master" else known.slave
        return bool(entry.event.why and process.unreachable)
    master, slave = known.master, known.slave
    of_master = master.cause, master.load_cause, master.data_cause, *master.router_causes
    reported = filter(None, (*of_master, slave.master_cause, slave.backup_router_cause))
    return any(entry.sentence == one.sentence or entry.sentence.endswith(with_remedy(one)) for one in reported)


def _leadership(known: Known) -> Iterator[tuple[str, str]]:
    elections = [entry for entry in known.log if entry.leader]
    master = known.master
    leader = next((one.name for one in master.listed if one.node == master.leader), "")
    if leader and master.term > (elections[-1].term if elections else 0):  # a master logs an election after a pause
        yield "leads", f"{leader}, term {master.term}"
        yield "because", "unknown: the recent log lacks this election; run `sns why` again, or see `sns logs`"
        return
    if not elections:
        yield "leads", "unknown: no leader since this host was started"
        return
    # Each new master logs the leader again. The first of these entries has the time and the reason.
    newest = elections[-1].leader, elections[-1].term
    *_, last = takewhile(lambda entry: (entry.leader, entry.term) == newest, reversed(elections))
    lasts = f" ({duration(known.at - last.at)})" if known.master.leader else ""
    sentence = f"{last.leader} since {_clock(last.at)}{lasts}, term {last.term}"
    if known.master.unreachable:
        sentence = f"unknown: the master of this host does not answer; the last one was {sentence}"
    elif not known.master.leader:
        found = overview_of(known.cluster)
        leader = found.leader or ("unknown" if found.writes is Writes.UNKNOWN else "none")
        sentence = f"{leader}; the last one in contact with this host was {sentence}"
    yield "leads", sentence
    yield "because", _reason(last, known.log[: known.log.index(last)])


def _reason(election: recent_log.Entry, earlier: Sequence[recent_log.Entry]) -> str:
    """Return what this host knows about the end of the previous leader. `earlier`: the log before the election."""
    if isinstance(election.event, Elected) and election.event.lost:
        return election.event.reason
    previous = next((entry for entry in reversed(earlier) if entry.leader), None)
    if previous is not None and previous.pid == election.pid:
        has_led = isinstance(previous.event, Elected) and previous.event.here
        other_reason = "has lost its quorum" if has_led else "other masters have lost it first"
        return f"{previous.leader} has handed over, or {other_reason}; `sns logs` shows which"
    if previous is None or not (isinstance(previous.event, Elected) and previous.event.here):
        return "unknown: this is the first leader since this master started; `sns logs` shows the election"
    for entry in reversed(earlier):
        if isinstance(entry.event, Ended) and (entry.event.kind, entry.event.pid) == ("master", previous.pid):
            return f"the master of this host led until it ended {_clock(entry.at)}: {entry.event.how}"
    return "the master of this host led until it ended"


def _slave(known: Known) -> str:
    slave = known.slave
    now = f"does not answer: {slave.unreachable}" if slave.unreachable else f"pid {slave.pid}, {_up(known, slave)}"
    return now + _last_end(known, "slave")


def _master(known: Known) -> str:
    master = known.master
    if master.unreachable:
        now = f"does not answer: {master.unreachable}"
        if known.slave.next_start_in_seconds:
            now += f"; the next one starts in {known.slave.next_start_in_seconds:.0f} s"
    else:
        how = ("refuses posts" if master.problem else "serves") if master.serving else "refuses clients"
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
        applied = "unknown" if known.master.unreachable else known.master.applied_index
        return f"applied {applied}; other masters unknown: {known.router.address} does not answer"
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
