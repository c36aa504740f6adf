"""The state of the playground's page: its hosts, its users and the last failover."""

import asyncio
import math
import time
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from tinysns.client import Client
from tinysns.client.waits import ignore_wait
from tinysns.lessons.log_tail import Row
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.operators.overview import Role, overview
from tinysns.play.crowd import Crowd
from tinysns.play.lesson import QUESTIONS, ShownLesson
from tinysns.play.logs import Logs
from tinysns.play.observer import Impossible, Observer
from tinysns.play.slow_motion import Failover, Moment, Outage, StepKind, failover, last_outage
from tinysns.play.state import Cards
from tinysns.play.users import Measured, ShownPost, Users
from tinysns.runtime.tasks import Tasks, cancel

LEADER_PID = "leader.pid"
"""A file in the folder of the cluster, for `kill`."""

_PROBE_SECONDS = 0.2
_REFRESH_SECONDS = 0.25
_SHOWN_FAULTS = 20
_CANNOT_START = "the master of {host} cannot start; for the reason, run `sns logs --host {host}`"


@dataclass(frozen=True, slots=True)
class Fault:
    """What happened to this kind of process, at a Unix time."""

    at: float
    what: StepKind
    host: str
    kind: str


@dataclass(frozen=True, slots=True)
class Traffic:
    """What the users of the playground do; see Users. `writes`: those that are newer than the last view."""

    posts: Sequence[ShownPost]
    waiting: Sequence[ShownPost]
    writes: Sequence[Measured]
    waiting_since: float
    faults: Sequence[Fault]
    crowd: Crowd | None
    lesson: ShownLesson | None  # the last one
    questions: Mapping[str, tuple[str, str]]
    logs: Mapping[str, Sequence[Row]]  # by host


@dataclass(frozen=True, slots=True)
class PageState:
    """All that the page shows. `now` is Unix time. Without `traffic`, a visitor cannot change the cluster."""

    now: float
    cluster: Cards
    failover: Failover | None  # the last one
    problems: Sequence[str]
    traffic: Traffic | None = None


def page_client(cluster: LocalCluster) -> Client:
    """Return a client that waits without a deadline or a warning, because the page shows each outage."""
    limits = replace(HOWEVER_SLOW, deadline_seconds=math.inf)
    return Client(cluster.client_routers, ca=cluster.ca, limits=limits, on_wait=ignore_wait)


class Live:
    def __init__(self, cluster: LocalCluster, client: Client, tasks: Tasks) -> None:
        self._cluster, self._tasks = cluster, tasks
        self._leader_pid = 0
        self._leader_known = asyncio.Event()
        self._faults = deque[tuple[Moment, str]](maxlen=_SHOWN_FAULTS)
        self._outage: Outage | None = None
        self._crowd: tuple[Crowd, asyncio.Task[None]] | None = None
        self._lesson: ShownLesson | None = None
        self._logs = Logs(cluster, tasks)
        self.observer = Observer(cluster, tasks, self._on_change, self._on_fault)
        self.users = Users(client, tasks, self._on_change)
        self.failover: Failover | None = None
        self.changed = asyncio.Event()
        """Set once at the next change. Then another event takes its place."""
        self.pages = 0
        """The number of open pages."""

    async def begin(self) -> None:
        """Return once both users are logged in and the leader is known. Raises SnsError."""
        await self.users.enter()
        await self._leader_known.wait()
        self._tasks.start("probes", self._probe())
        self._tasks.start("refresh", self._refresh())

    def view(self, after_write: int) -> PageState:
        self._update_failover()
        users = self.users
        writes = [write for write in users.writes if write.number > after_write]
        crowd = self._crowd[0] if self._crowd else None
        posts, waiting, current = [*users.posts], users.waiting, self.observer.history.current
        faults = [Fault(fault.at, current(fault).what, fault.host, kind) for fault, kind in self._faults]
        logs = self._logs.rows([post.text for post in (*posts, *waiting)])
        traffic = Traffic(posts, waiting, writes, users.waiting_since, faults, crowd, self._lesson, QUESTIONS, logs)
        found = overview(self.observer.members, len(self._cluster.voters))
        cluster = Cards(**vars(found), hosts=[*self.observer.hosts.values()])
        failed = [_CANNOT_START.format(host=name) for name, role in found.roles.items() if role is Role.CANNOT_START]
        return PageState(time.time(), cluster, self.failover, [*failed, *users.problems.values()], traffic)

    def set_crowd(self, present: bool) -> None:
        if present and self._crowd is None:
            crowd = Crowd(self.users.position)
            self._crowd = crowd, self._tasks.start("crowd", crowd.read(lambda: page_client(self._cluster)))
        elif not present and self._crowd is not None:
            self._tasks.start("end of the crowd", cancel(self._crowd[1]))
            self._crowd = None
        self._on_change()

    def start_lesson(self, name: str) -> None:
        """Raise Impossible."""
        if name not in QUESTIONS:
            raise Impossible(f"there is no lesson {name}")
        if self._lesson and self._lesson.is_running:
            raise Impossible("another lesson is running; wait for its end")
        self._lesson = ShownLesson(name)
        self._tasks.start("lesson", self._lesson.run(self._on_change))
        self._on_change()

    async def _probe(self) -> None:
        """Send probe writes, but only while a page is open, so that an idle playground uses little CPU."""
        # After one late answer, a client avoids the leader for a while. With these probes in the client of the posts,
        # the post of a cut would often miss the leader's log.
        async with page_client(self._cluster) as client:
            session = client.session()
            while True:
                if self.pages:
                    await self.users.probe(session)
                await asyncio.sleep(_PROBE_SECONDS)

    async def _refresh(self) -> None:
        while True:
            if self.pages:
                self._logs.refresh()
                self.observer.refresh()
            await asyncio.sleep(_REFRESH_SECONDS)

    def _on_change(self) -> None:
        if (pid := self.observer.leader_pid) and pid != self._leader_pid:
            self._leader_pid = pid
            with suppress(OSError):  # such as a full disk, which the page survives
                (self._cluster.folder / LEADER_PID).write_text(f"{pid}\n")
            self._leader_known.set()
        changed, self.changed = self.changed, asyncio.Event()
        changed.set()

    def _on_fault(self, fault: Moment, kind: str) -> None:
        self._faults.append((fault, kind))
        self._logs.drop_replaced()
        self._tasks.start("write after a fault", self.users.probe())

    def _update_failover(self) -> None:
        logs, changes, shown = self.observer.logs, self.observer.history.moments, self.failover
        self._outage = last_outage(logs, changes, self.users.writes, shown.term if shown else 0) or self._outage
        if self._outage is None:
            return
        self._outage = replace(self._outage, cause=self.observer.history.current(self._outage.cause))
        found = failover(self._outage, logs, changes)
        if found and found.replaces(shown):
            self.failover = found
