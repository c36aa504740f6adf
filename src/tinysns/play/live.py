"""The state of the playground's page, and the actions of its visitors."""

import asyncio
import os
import signal
import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from tinysns.client import Client
from tinysns.local.local_cluster import LocalCluster
from tinysns.play.observer import MASTER, Host, Observer
from tinysns.play.slow_motion import Failover, failover
from tinysns.play.users import Arrived, Measured, Users
from tinysns.runtime.tasks import Tasks

LEADER_PID = "leader.pid"
"""A file in the folder of the cluster, for `kill`."""

_WRITE_SECONDS = 0.2
_SHOWN_FAULTS = 20
_FAILOVER_SECONDS = 60.0  # a failover gets no more steps after this time
_EARLIER_SECONDS = 0.1  # masters can notice a death this much earlier than this process


@dataclass(slots=True)
class Fault:
    """The end of a process, at a Unix time."""

    at: float
    host: str
    kind: str
    led: bool = False  # it was the leader, and another one has replaced it


@dataclass(frozen=True, slots=True)
class PageState:
    """`now` is Unix time. `writes`: those that are newer than the last view. `waiting_since`: see Users.

    The page shows only what is here. Without `posts`, it has nothing with which a visitor can change the cluster.
    """

    now: float
    leader: str
    hosts: Sequence[Host]
    posts: Sequence[Arrived] | None = None
    writes: Sequence[Measured] = ()
    waiting_since: float = 0.0
    faults: Sequence[Fault] = ()
    failover: Failover | None = None  # the last one
    problems: Sequence[str] = ()  # why the cluster is not healthy


class Live:
    def __init__(self, cluster: LocalCluster, client: Client, tasks: Tasks) -> None:
        self._tasks = tasks
        self._leader_file = cluster.folder / LEADER_PID
        self._leader_pid = 0
        self._killed_at: dict[int, float] = {}
        self._faults = deque[Fault](maxlen=_SHOWN_FAULTS)
        self._observer = Observer(cluster, tasks, self._on_change, self._on_end)
        self._users = Users(client, tasks, self._on_change)
        self.failover: Failover | None = None
        self.changed = asyncio.Event()
        """Set once at the next change. Then another event takes its place."""
        self.leader_known = asyncio.Event()
        self.pages = 0
        """The number of open pages."""

    async def begin(self) -> None:
        """Return once both users are logged in and the leader is known. Raises SnsError."""
        await self._users.enter()
        await self.leader_known.wait()
        self._tasks.start("writer", self._write())

    def view(self, after_write: int) -> PageState:
        return PageState(
            time.time(),
            self._observer.leader,
            [*self._observer.hosts.values()],
            [*self._users.posts],
            [write for write in self._users.writes if write.number > after_write],
            self._users.waiting_since,
            [*self._faults],
            self.failover,
        )

    def kill(self, host: str, kind: str) -> None:
        """Send SIGKILL, and a write at the same moment. Raises KeyError, ProcessLookupError."""
        pid = self._observer.hosts[host].processes[kind].pid
        if not pid:
            raise ProcessLookupError
        self._tasks.start("write after a kill", self._users.write())
        self._killed_at[pid] = time.time()
        os.kill(pid, signal.SIGKILL)

    async def post(self, text: str) -> None:
        """Post, and wait for the acknowledgement. Raise SnsError."""
        await self._users.post(text)

    async def _write(self) -> None:
        """Send probe writes, but only while a page is open, so that an idle playground uses little CPU."""
        while True:
            if self.pages:
                await self._users.write()
            await asyncio.sleep(_WRITE_SECONDS)

    def _on_change(self) -> None:
        if (pid := self._observer.leader_pid) and pid != self._leader_pid:
            self._leader_pid = pid
            with suppress(OSError):  # such as a full disk, which the page survives
                self._leader_file.write_text(f"{pid}\n")
            self.leader_known.set()
        self._look_for_failover()
        changed, self.changed = self.changed, asyncio.Event()
        changed.set()

    def _on_end(self, host: str, kind: str, pid: int) -> None:
        if pid not in self._killed_at:  # from a terminal
            self._tasks.start("write after a kill", self._users.write())
        self._faults.append(Fault(self._killed_at.pop(pid, time.time()), host, kind))

    def _look_for_failover(self) -> None:
        """Update the failover as its steps become known."""
        now = time.time()
        for fault in reversed(self._faults):
            if fault.kind == MASTER and now - fault.at < _FAILOVER_SECONDS:
                events = {
                    host: self._observer.events(host, fault.at - _EARLIER_SECONDS) for host in self._observer.hosts
                }
                back_at = self._observer.hosts[fault.host].serving_since
                if found := failover(fault.host, fault.at, back_at, events, self._users.writes):
                    fault.led, self.failover = True, found
                    return
