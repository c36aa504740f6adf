"""Track the running processes and the leader. Restart slaves and the router, as systemd does on deployed hosts."""

import asyncio
import math
import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tinysns.domain.events import Event
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.runtime import recent_log
from tinysns.runtime.tasks import Tasks, readable

MASTER, SLAVE, ROUTER = "master", "slave", "router"
_LOOK_SECONDS = 0.05
_RESTART_SECONDS = 0.2  # for a process that ends at once, again and again


@dataclass(slots=True)
class ShownProcess:
    """`pid` is 0 while it does not run. `since`: Unix time of its last start or end."""

    kind: str
    pid: int = 0
    since: float = 0.0


@dataclass(slots=True)
class Host:
    name: str
    processes: dict[str, ShownProcess]
    serving_since: float = 0.0  # Unix time; 0: its master does not serve clients


class Observer:
    """`on_change` is called after each change, and `on_end` with host, kind and pid of a process that has ended."""

    def __init__(
        self,
        cluster: LocalCluster,
        tasks: Tasks,
        on_change: Callable[[], None],
        on_end: Callable[[str, str, int], None],
    ) -> None:
        self._cluster, self._tasks, self._on_change, self._on_end = cluster, tasks, on_change, on_end
        self.hosts = {
            name: Host(name, {kind: ShownProcess(kind) for kind in (MASTER, SLAVE)}) for name in cluster.names
        }
        self.leader, self.term = "", 0
        self._logs: dict[str, list[recent_log.Entry]] = {}
        self._versions: dict[str, list[tuple[int, int]]] = {}
        for name, host in self.hosts.items():
            tasks.start(f"master of {name}", self._watch(host, MASTER, partial(cluster.master_pid, name)))
            tasks.start(f"slave of {name}", self._watch(host, SLAVE, partial(cluster.pid, name), name))
        first = self.hosts[cluster.names[0]]
        first.processes[ROUTER] = ShownProcess(ROUTER)
        tasks.start("router", self._watch(first, ROUTER, partial(cluster.pid, ROUTER), ROUTER))
        tasks.start("recent logs", self._read_logs())

    @property
    def leader_pid(self) -> int:
        """The pid of the leader, or 0 while there is none."""
        return self.hosts[self.leader].processes[MASTER].pid if self.leader else 0

    def events(self, host: str, since: float) -> list[Event]:
        """Return the events that the processes of this host have logged since this Unix time."""
        found = (entry.event for entry in self._logs.get(host, ()) if entry.at >= since)
        return [event for event in found if event is not None]

    async def _watch(self, host: Host, kind: str, pid: Callable[[], int], revived: str = "") -> None:
        """Watch a process and its successors. `revived`: its name for `LocalCluster.revive`, if it needs that."""
        process, last = host.processes[kind], 0
        while True:
            if (pidfd := _open_next(pid, last)) is None:
                await asyncio.sleep(_LOOK_SECONDS)
                continue
            last = process.pid = pid()
            process.since = time.time()
            self._on_change()
            serving = (
                self._tasks.start(f"start of {host.name}", self._wait_until_serving(host)) if kind == MASTER else None
            )
            try:
                await readable(pidfd)
            finally:
                os.close(pidfd)
            process.pid, process.since = 0, time.time()
            if serving is not None:
                serving.cancel()
                host.serving_since = 0.0
            self._on_end(host.name, kind, last)
            self._on_change()
            if revived:
                await asyncio.sleep(_RESTART_SECONDS)
                self._cluster.revive(revived)

    async def _wait_until_serving(self, host: Host) -> None:
        async def serving() -> bool:
            status = await self._cluster.master_status(host.name)
            return status is not None and status.serving

        await until(serving, "its slave restarts a master that is never ready", math.inf)
        host.serving_since = time.time()
        self._on_change()

    async def _read_logs(self) -> None:
        while True:
            for name in self.hosts:
                run = self._cluster.folder / name / "run"
                files = [(run / f"{kind}.diary") for kind in recent_log.KINDS]
                version = [
                    (found.st_size, found.st_mtime_ns) for file in files if file.exists() for found in [file.stat()]
                ]
                if self._versions.get(name) != version:
                    self._versions[name] = version
                    self._take(name, recent_log.read(run))
            await asyncio.sleep(_LOOK_SECONDS)

    def _take(self, name: str, entries: list[recent_log.Entry]) -> None:
        self._logs[name] = entries
        term, leader = max(((entry.term, entry.leader) for entry in entries if entry.leader), default=(0, ""))
        if term > self.term:
            self.term, self.leader = term, leader
        self._on_change()


def _open_next(pid: Callable[[], int], last: int) -> int | None:
    """Return a pidfd of the successor, or None if none has started."""
    try:
        return os.pidfd_open(found) if (found := pid()) != last else None
    except (OSError, ValueError):  # it has not written its pid yet, or has ended
        return None
