"""Track the processes of the playground, and inject faults. Restart slaves and the router, as systemd does."""

import asyncio
import os
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial

import grpc

from tinysns.domain.events import Event
from tinysns.local.local_cluster import LocalCluster
from tinysns.operators.overview import Member, quorum_of
from tinysns.operators.status import state_in
from tinysns.play.history import History
from tinysns.play.slow_motion import Moment, StepKind
from tinysns.play.state import MASTER, NETWORK, ROUTER, SLAVE, Host, Report
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.runtime import recent_log
from tinysns.runtime.cut_files import Cut, cut_from
from tinysns.runtime.pidfd import open_process
from tinysns.runtime.tasks import Tasks, readable
from tinysns.wire.v1 import master_pb2

_POLL_SECONDS = 0.05
_RESTART_SECONDS = 0.2  # for a process that ends at once, again and again
_ANSWER_SECONDS = 3.0  # a master on a busy machine answers late


class Impossible(Exception):
    """A fault cannot be injected. str() is a sentence for the visitor."""


class Observer:
    """`on_change` is called after each change, and `on_fault` with each fault and the kind of its process."""

    def __init__(
        self,
        cluster: LocalCluster,
        tasks: Tasks,
        on_change: Callable[[], None],
        on_fault: Callable[[Moment, str], None],
    ) -> None:
        self._cluster, self._tasks, self._on_change, self._on_fault = cluster, tasks, on_change, on_fault
        self.hosts = {name: Host(name, {MASTER: 0, SLAVE: 0}, name in cluster.voters) for name in cluster.names}
        self.logs: dict[str, list[Event]] = {name: [] for name in cluster.names}
        self.history = History(self.hosts, on_fault, time.time)
        self._leader, self._term = "", 0
        self._cuts: dict[str, Cut] = {}
        self._killed: set[int] = set()  # by this class, which has reported the fault
        self._query = {name: asyncio.Event() for name in cluster.names}
        for name, host in self.hosts.items():
            tasks.start(f"master of {name}", self._watch(host, MASTER, partial(cluster.master_pid, name)))
            tasks.start(f"slave of {name}", self._watch(host, SLAVE, partial(cluster.pid, name), name))
            tasks.start(f"status of {name}", self._query_master(host))
        first = self.hosts[cluster.names[0]]
        first.pids[ROUTER] = 0
        tasks.start("router", self._watch(first, ROUTER, partial(cluster.pid, ROUTER), ROUTER))
        tasks.start("recent logs", self._read_logs())
        tasks.start("network", self._watch_network())

    @property
    def leader_pid(self) -> int:
        """The pid of the master that was elected last, or 0 while it does not run."""
        return self.hosts[self._leader].pids[MASTER] if self._leader else 0

    @property
    def members(self) -> list[Member]:
        return [host.member for host in self.hosts.values()]

    def refresh(self) -> None:
        """Query all masters for their reports. A master that has not answered the last query gets no second one."""
        for wanted in self._query.values():
            wanted.set()

    def kill(self, name: str, kind: str) -> None:
        """Send SIGKILL to a process. Raise Impossible."""
        host = self._host(name)
        if not host.pids.get(kind):
            raise Impossible(f"no {kind} runs on {name}")
        self.history.add_fault(host, StepKind.KILLED, kind, host.pids[kind])
        self._kill(host, kind)

    def switch(self, name: str, on: bool) -> None:
        """Kill all processes of a host and keep it off, or start it again. Raise Impossible."""
        host = self._host(name)
        if host.on == on:
            return
        if on:
            host.on = True
            self._cluster.revive_host(name)
        else:
            self.history.add_fault(host, StepKind.SWITCHED_OFF)
            host.on = False
            for kind in reversed(host.pids):  # the master last, or its slave would start another one
                self._kill(host, kind)
        self._on_change()

    def pause(self, name: str, paused: bool) -> None:
        """Stop or continue a master, and its slave, which would kill a silent master. Raise Impossible."""
        host = self._host(name)
        if host.paused == paused:
            return
        if not paused:
            self.history.add(Moment(time.time(), StepKind.RESUMED, name))
        elif host.on and host.pids[MASTER]:
            self.history.add_fault(host, StepKind.PAUSED)
        else:
            raise Impossible(f"no master runs on {name}")
        self._set_paused(host, paused)
        self._on_change()

    def cut(self, names: Sequence[str]) -> None:
        """Cut these hosts off from all others. Raise Impossible."""
        hosts = {self._host(name).name for name in names}
        if not 0 < len(hosts) < len(self.hosts):
            raise Impossible("a cut needs hosts on both of its sides")
        try:
            self._cluster.cuts.file(hosts).touch()
        except OSError as e:
            raise Impossible(f"cannot create {e.filename}: {e.strerror}") from e
        self._read_cuts()

    def reconnect(self, name: str) -> None:
        """End the cuts that separate this host from a quorum. Without a name, end all. Raise Impossible."""
        cuts = self._cluster.cuts
        for file, cut in cuts.read().items():
            if not name or self._host(name).name in self._without_quorum(cut):
                (cuts.folder / file).unlink(missing_ok=True)
        self._read_cuts()

    def resume_all(self) -> None:
        """Continue all paused processes and end all cuts, so that the hosts can end in order."""
        self._cluster.cuts.remove_all()
        for host in self.hosts.values():
            if host.paused:
                self._set_paused(host, False)

    def _host(self, name: str) -> Host:
        if name not in self.hosts:
            raise Impossible(f"there is no host {name}")
        return self.hosts[name]

    def _kill(self, host: Host, kind: str) -> None:
        if pid := host.pids[kind]:
            self._killed.add(pid)
            _send(pid, signal.SIGKILL)

    def _set_paused(self, host: Host, paused: bool) -> None:
        host.paused = paused
        for kind in (MASTER, SLAVE):
            _send(host.pids[kind], signal.SIGSTOP if paused else signal.SIGCONT)

    async def _watch(self, host: Host, kind: str, find_pid: Callable[[], int], revived: str = "") -> None:
        """Watch a process and its successors. `revived`: its name for `LocalCluster.revive`, if it needs that."""
        last = 0
        while True:
            if (found := _open_next(find_pid, last)) is None:
                await asyncio.sleep(_POLL_SECONDS)
                continue
            host.pids[kind], pidfd = found
            if not host.on:  # it was being started when the host was switched off
                self._kill(host, kind)
            elif last and kind == MASTER:
                self.history.add_start(host)
            last = host.pids[kind]
            self._on_change()
            try:
                await readable(pidfd)
            finally:
                os.close(pidfd)
            self._ended(host, kind)
            if revived:
                await asyncio.sleep(_RESTART_SECONDS)
                if host.on:
                    self._cluster.revive(revived)

    def _ended(self, host: Host, kind: str) -> None:
        pid = host.pids[kind]
        if pid not in self._killed:
            self.history.add_end(host, kind)
        host.pids[kind] = 0
        self._killed.discard(pid)
        if kind == MASTER:
            host.silent = False
            self.history.explain_ends(host, self.logs[host.name])
            if host.paused:
                self._set_paused(host, False)
        self._on_change()

    async def _query_master(self, host: Host) -> None:
        async with open_channel(self._cluster.masters[host.name]) as channel:
            while await self._query[host.name].wait():
                self._query[host.name].clear()
                if not (pid := host.pids[MASTER]) or host.paused:
                    continue
                try:
                    status = await calls.master_status(channel)(master_pb2.StatusRequest(), timeout=_ANSWER_SECONDS)
                except grpc.aio.AioRpcError as e:
                    hangs = e.code() is grpc.StatusCode.DEADLINE_EXCEEDED  # else it is starting, or has ended
                    host.silent = hangs and pid == host.pids[MASTER] and not host.paused
                else:
                    before, report, host.silent = host.report, Report.of(state_in(status, status.address)), False
                    self.history.add_report(host, report)
                    has_led = before and before.pid == pid and before.leads
                    if has_led and not report.leads and host in self._outnumbered():
                        self.history.add(Moment(time.time(), StepKind.STEPPED_DOWN, host.name))
                self._on_change()

    async def _watch_network(self) -> None:
        """Notice the cuts of other programs as well."""
        while True:
            self._read_cuts()
            if any(host.report and host.report.leads for host in self._outnumbered()):
                self.refresh()  # to see when it steps down
            for name in (host.name for host in self.hosts.values() if host.pids[MASTER] and not host.has_answered):
                self._query[name].set()  # the next fault stores the cards, even if no page is open
            await asyncio.sleep(_POLL_SECONDS)

    def _read_cuts(self) -> None:
        if (found := self._cluster.cuts.read()) == self._cuts:
            return
        self._cuts, cuts = found, found.values()
        before = self.members
        was_outnumbered = {host.name for host in self._outnumbered()}
        for name, others in cut_from(cuts, self.hosts).items():
            host = self.hosts[name]
            host.cut_from = others
            host.is_cut_off = any(name in self._without_quorum(cut) for cut in cuts)
        now, outnumbered = time.time(), {host.name for host in self._outnumbered()}
        self.history.add(*(Moment(now, StepKind.RECONNECTED, name) for name in sorted(was_outnumbered - outnumbered)))
        faults = [Moment(now, StepKind.CUT_OFF, name, before) for name in sorted(outnumbered - was_outnumbered)]
        self.history.add(*faults)
        if faults:
            self._on_fault(faults[0], NETWORK)
        self._on_change()

    def _outnumbered(self) -> Iterator[Host]:
        """Yield the hosts that cuts separate from a quorum."""
        voters = self._cluster.voters
        return (h for h in self.hosts.values() if len({*voters} - h.cut_from) < quorum_of(len(voters)))

    def _without_quorum(self, cut: Cut) -> set[str]:
        """Return the hosts on each side of a cut that has no quorum. Readers do not count."""
        sides, voters = (self.hosts.keys() & cut.hosts, self.hosts.keys() - cut.hosts), {*self._cluster.voters}
        return {name for side in sides if len(side & voters) < quorum_of(len(voters)) for name in side}

    async def _read_logs(self) -> None:
        versions: dict[str, list[tuple[int, int]]] = {}
        while True:
            for name in self.hosts:
                run = self._cluster.folder / name / "run"
                files = [(run / f"{kind}.diary") for kind in recent_log.KINDS]
                version = [
                    (found.st_size, found.st_mtime_ns) for file in files if file.exists() for found in [file.stat()]
                ]
                if versions.get(name) != version:
                    versions[name] = version
                    self._take(name, recent_log.read(run))
            await asyncio.sleep(_POLL_SECONDS)

    def _take(self, name: str, entries: list[recent_log.Entry]) -> None:
        self.logs[name] = [event for entry in entries if (event := entry.event) is not None]
        self.history.explain_ends(self.hosts[name], self.logs[name])
        term, leader = max(((entry.term, entry.leader) for entry in entries if entry.leader), default=(0, ""))
        if term > self._term:
            self._term, self._leader = term, leader
            self.refresh()
        self._on_change()


def _send(pid: int, number: signal.Signals) -> None:
    if pid:  # 0 would mean the process group of the playground
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def _open_next(find_pid: Callable[[], int], last: int) -> tuple[int, int] | None:
    """Return the pid and a pidfd of the successor, or None if none has started."""
    try:
        return (pid, open_process(pid)) if (pid := find_pid()) != last else None
    except (OSError, ValueError):  # it has not written its pid yet, or has ended
        return None
