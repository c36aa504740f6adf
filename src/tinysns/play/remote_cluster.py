"""Watches a cluster from outside, for a page that cannot change it."""

import asyncio
import time
from collections.abc import Sequence
from pathlib import Path

from tinysns.client.errors import Unreachable
from tinysns.domain.events import Event
from tinysns.operators.status import ClusterStatus, MasterState, SlaveState, cluster_status, recent_log_of
from tinysns.play.live import PageState
from tinysns.play.slow_motion import Failover, logged_failover
from tinysns.play.state import MASTER, ROUTER, SLAVE, Host, Report, overview

_POLL_SECONDS = 1.0


class RemoteCluster:
    """`routers` and `ca`: as in `cluster_status`.

    `on_host`: whether this machine is a host of the cluster. Slaves return their recent logs to no other machine, and
    without these logs no failover is known.
    """

    def __init__(self, routers: Sequence[str], ca: Path | None, on_host: bool) -> None:
        self._routers, self._ca, self._on_host = routers, ca, on_host
        self._router_hosts: dict[str, str] = {}  # by address, because a router that is down does not return its host
        self._hosts: list[Host] = []
        self._voters, self._term, self._term_of_logs = 0, 0, 0
        self._problems: Sequence[str] = ()
        self.failover: Failover | None = None
        self.changed = asyncio.Event()
        """Set once at the next change. Then another event takes its place."""
        self.pages = 0
        """The number of open pages."""

    def view(self, after_write: int) -> PageState:
        return PageState(time.time(), overview(self._hosts, self._voters), self.failover, self._problems)

    async def watch(self) -> None:
        """Query the cluster until this is cancelled, but only while a page is open."""
        while True:
            await asyncio.sleep(_POLL_SECONDS)
            if self.pages:
                try:
                    await self.look()
                except (Unreachable, OSError) as e:  # a playground deletes its CA certificate at the end
                    problem = f"cannot read {self._ca}: {e.strerror}" if isinstance(e, OSError) else str(e)
                    self._hosts, self._problems = [], [problem]
                changed, self.changed = self.changed, asyncio.Event()
                changed.set()

    async def look(self) -> None:
        """Query all processes once. Raise Unreachable if no router answers."""
        status = await cluster_status(self._routers, self._ca)
        leader = status.leader
        self._voters = len(status.voters) or len(status.masters)
        self._hosts, self._problems = self._hosts_of(status), status.problems()
        # Twice for each term, because some masters log it a moment later.
        if self._on_host and leader and leader.term != self._term_of_logs:
            await self._read_logs(status.slaves, status.readers)
            self._term_of_logs, self._term = self._term, leader.term

    def _hosts_of(self, status: ClusterStatus) -> list[Host]:
        hosts = {
            master.name: Host(
                master.name,
                {MASTER: master.pid, SLAVE: slave.pid},
                votes=master.name not in status.readers,
                silent=bool(master.unreachable),
                report=None if master.unreachable else _report(master),
            )
            for master, slave in zip(status.masters, status.slaves, strict=True)
        }
        for router in status.routers:
            if router.name:
                self._router_hosts[router.address] = router.name
            name = self._router_hosts.get(router.address, router.address)
            hosts.setdefault(name, Host(name)).pids[ROUTER] = router.pid
        return [*hosts.values()]

    async def _read_logs(self, slaves: Sequence[SlaveState], readers: Sequence[str]) -> None:
        logs = await asyncio.gather(*(_events(slave) for slave in slaves))
        events = {slave.name: log for slave, log in zip(slaves, logs, strict=True)}
        self.failover = logged_failover(events, readers) or self.failover


async def _events(slave: SlaveState) -> list[Event]:
    """Return what the processes of this host have logged, or nothing if its slave does not return that."""
    if slave.unreachable:
        return []
    try:
        return [event for entry in await recent_log_of(slave.address) if (event := entry.event) is not None]
    except Unreachable:
        return []


def _report(master: MasterState) -> Report:
    return Report(master.pid, master.leads, master.serving, master.term, master.last_index, master.open_streams)
