"""Watches a cluster from outside, for a page that cannot change it."""

import asyncio
import time
from collections.abc import Sequence
from pathlib import Path

from tinysns.client.errors import Unreachable
from tinysns.domain.events import Event
from tinysns.operators.evidence import overview_of
from tinysns.operators.overview import overview
from tinysns.operators.states import SlaveState
from tinysns.operators.status import ClusterStatus, cluster_status, recent_log_of
from tinysns.play.live import PageState
from tinysns.play.slow_motion import Failover, logged_failover
from tinysns.play.state import MASTER, ROUTER, SLAVE, Cards, Host, Report

_POLL_SECONDS = 1.0
_NO_CARDS = Cards(**vars(overview((), 0)), hosts=())


class RemoteCluster:
    """`routers` and `ca`: as in `cluster_status`.

    `on_host`: whether this machine is a host of the cluster. Slaves return their recent logs to no other machine, and
    without these logs no failover is known.
    """

    def __init__(self, routers: Sequence[str], ca: Path | None, on_host: bool) -> None:
        self._routers, self._ca, self._on_host = routers, ca, on_host
        self._router_hosts: dict[str, str] = {}  # by address, because a router that is down does not return its host
        self._cards = _NO_CARDS
        self._terms: list[int] = []  # of each master, at the last query
        self._terms_of_logs: list[int] = []
        self._problems: Sequence[str] = ()
        self.failover: Failover | None = None
        self.changed = asyncio.Event()
        """Set once at the next change. Then another event takes its place."""
        self.pages = 0
        """The number of open pages."""

    def view(self, after_write: int) -> PageState:
        return PageState(time.time(), self._cards, self.failover, self._problems)

    async def watch(self) -> None:
        """Query the cluster until this is cancelled, but only while a page is open."""
        while True:
            await asyncio.sleep(_POLL_SECONDS)
            if self.pages:
                try:
                    await self.look()
                except (Unreachable, OSError) as e:  # a playground deletes its CA certificate at the end
                    problem = f"cannot read {self._ca}: {e.strerror}" if isinstance(e, OSError) else str(e)
                    self._cards, self._problems = _NO_CARDS, [problem]
                changed, self.changed = self.changed, asyncio.Event()
                changed.set()

    async def look(self) -> None:
        """Query all processes once. Raise Unreachable if no router answers."""
        status = await cluster_status(self._routers, self._ca)
        self._cards = Cards(**vars(overview_of(status)), hosts=self._hosts_of(status))
        self._problems = status.problems()
        terms = [master.term for master in status.masters]
        # Twice for each change, because some masters log a term a moment later.
        if self._on_host and terms != self._terms_of_logs:
            await self._read_logs(status)
            self._terms_of_logs, self._terms = self._terms, terms

    def _hosts_of(self, status: ClusterStatus) -> list[Host]:
        hosts = {
            master.name: Host(
                master.name,
                {MASTER: master.pid, SLAVE: slave.pid},
                votes=master.name not in status.readers,
                report=None if master.unreachable else Report.of(master),
            )
            for master, slave in zip(status.masters, status.slaves, strict=True)
        }
        for name in status.unreported:
            other = status.slave_of_unreported(name)
            hosts[name] = Host(name, {MASTER: 0, SLAVE: other.pid if other else 0}, name not in status.readers)
        for router in status.routers:
            if router.name:
                self._router_hosts[router.address] = router.name
            name = self._router_hosts.get(router.address) or status.host_of(router)
            hosts.setdefault(name, Host(name)).pids[ROUTER] = router.pid
        return [*hosts.values()]

    async def _read_logs(self, status: ClusterStatus) -> None:
        logs = await asyncio.gather(*(_events(slave) for slave in status.slaves))
        events = {slave.name: log for slave, log in zip(status.slaves, logs, strict=True)}
        events |= {name: [] for name in status.unreported}
        if (found := logged_failover(events, status.readers)) and found.replaces(self.failover):
            self.failover = found


async def _events(slave: SlaveState) -> list[Event]:
    """Return what the processes of this host have logged, or nothing if its slave does not return that."""
    if slave.unreachable:
        return []
    try:
        return [event for entry in await recent_log_of(slave.address) if (event := entry.event) is not None]
    except Unreachable:
        return []
