"""Lasting faults of a local cluster. Each takes the cluster and a host, and returns a `waits.Fault`."""

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from pathlib import Path

from bench.slow.waits import background
from chaos.errors import CannotRun
from tinysns.local import keeper
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.local.local_settings import Table

_ISOLATED_VARIABLE = "TINYSNS_BENCH_ISOLATED"
ISOLATING = ("unshare", "-rn", "sh", "-c", f'ip link set lo up && exec env {_ISOLATED_VARIABLE}=1 "$@"', "sh")
"""Runs a command in a network namespace of its own, where it may filter packets."""
AT_ONCE_MS = (400,)
IN_STEPS_MS = (25, 50, 100, 200, 400)
STEP_SECONDS = 1.0
_RUN_SECONDS = 0.02
_STOPS_SECONDS = (0.04, 0.05, 0.07, 0.09, 0.11, 0.15, 0.19, 0.25, 0.3)  # the last leaves 6 % of the time
_LOST_PERCENT = 10
_BUSY_PROCESSES = 30
_FLOOD = """
import asyncio, itertools, math, sys
from tinysns.client import Client, Limits
async def flood(user):
    await user.login()
    while True:
        await user.post_all(itertools.repeat("x" * 100, 1000))
async def main():
    async with Client(sys.argv[1], ca=sys.argv[2], limits=Limits(math.inf, connect_seconds=60)) as client:
        await asyncio.gather(*(flood(client.user(f"flood{n}")) for n in range(16)))
asyncio.run(main())
"""
_PRELOADING = """
import os, sys
_, os.environ["LD_PRELOAD"], settings = sys.argv
os.execv(sys.executable, [sys.executable, "-P", "-m", "tinysns.master", settings])
"""


@contextlib.asynccontextmanager
async def running(
    folder: Path, *, policy: str = "available", can_be_cut: bool = False, first: str = ""
) -> AsyncIterator[LocalCluster]:
    """Run four voters that can have these faults, with the timers of a deployment. `first`: in the succession."""

    def reorder(kind: str, table: Table) -> Table:
        if kind == "client":
            return table
        return {**table, "members": sorted(table["members"], key=lambda member: member["name"] != first)}

    library = str(folder / "preload.so")
    settings: dict[str, Table] = {"slave": {"silence_seconds": 3.0}, "router": {"policy": policy}}
    master = ("-c", _PRELOADING, library)
    with LocalCluster(folder, settings=settings, run_master=master, can_be_cut=can_be_cut, adapt=reorder) as cluster:
        _run("cc", "-shared", "-fPIC", "-o", library, str(Path(__file__).with_name("preload.c")))
        if _is_isolated():
            for name, host in cluster.hosts.items():
                _set(folder / name / "mark", host.node)
        cluster.start()
        await cluster.ready()
        yield cluster


def course_host(cluster: LocalCluster, host: str) -> str:
    """Return the host whose router the course clients use, if `host` gets the fault."""
    return next(name for name in cluster.names if name != host)


@contextlib.asynccontextmanager
async def nothing(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    yield


@contextlib.asynccontextmanager
async def slow_disk(cluster: LocalCluster, host: str, steps_ms: Sequence[int] = AT_ONCE_MS) -> AsyncIterator[None]:
    file = cluster.folder / host / "fsync-ms"
    try:
        for delay_ms in steps_ms[:-1]:
            _set(file, delay_ms)
            await asyncio.sleep(STEP_SECONDS)
        _set(file, steps_ms[-1])
        yield
    finally:
        _set(file, 0)


@contextlib.asynccontextmanager
async def all_disks_slow(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    async with contextlib.AsyncExitStack() as stack:
        for name in cluster.names:
            await stack.enter_async_context(slow_disk(cluster, name))
        yield


@contextlib.asynccontextmanager
async def hung_database(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    """The database hangs from its next fsync on. The log still works."""
    folder = cluster.folder / host
    try:
        _set(folder / "hang", 1)
        await until(lambda: asyncio.to_thread((folder / "has-hung").exists), f"{host} writes a checkpoint")
        yield
    finally:
        _set(folder / "hang", 0)


@contextlib.asynccontextmanager
async def starved(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    """The master stops and runs in turns. The stops grow, because a sudden long one looks like a hang."""

    async def turn(stop_seconds: float) -> None:
        # The slave may replace its master.
        with contextlib.suppress(ValueError, ProcessLookupError), stopped([cluster.master_pid(host)]):
            await asyncio.sleep(stop_seconds)
        await asyncio.sleep(_RUN_SECONDS)

    async def repeat() -> None:
        while True:
            await turn(_STOPS_SECONDS[-1])

    for stop_seconds in _STOPS_SECONDS[:-1]:
        await turn(stop_seconds)
    async with background(repeat()):
        yield


@contextlib.contextmanager
def stopped(pids: Sequence[int]) -> Iterator[None]:
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in reversed(pids):
            os.kill(pid, signal.SIGCONT)


@contextlib.asynccontextmanager
async def loss(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    """Packets from and to the master are lost, on its connections to peers, routers and clients."""
    marking = f"meta mark {cluster.hosts[host].node} ct mark set 1"
    with _filtered(marking, f"ct mark 1 numgen random mod 100 < {_LOST_PERCENT} drop"):
        yield


@contextlib.asynccontextmanager
async def partial_cut(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    """The host and that of the course clients cannot reach each other. Both reach all others."""
    pair = cluster.hosts[host], cluster.hosts[course_host(cluster, host)]
    relays = (one.seen_by(other).peers.partition(":")[0] for one, other in (pair, pair[::-1]))
    with _filtered(*(f"ip {side} {relay} drop" for relay in relays for side in ("saddr", "daddr"))):
        yield


@contextlib.asynccontextmanager
async def cut(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    """Only clients reach the host."""
    try:
        cluster.cuts.file([host]).touch()
        yield
    finally:
        cluster.cuts.remove_all()


@contextlib.asynccontextmanager
async def write_load(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    """Another process posts as fast as the cluster allows."""
    with _processes(cluster, 1, "-c", _FLOOD, cluster.client_routers[0], str(cluster.ca)):
        yield


@contextlib.asynccontextmanager
async def cpu_load(cluster: LocalCluster, host: str) -> AsyncIterator[None]:
    with _processes(cluster, _BUSY_PROCESSES, "-S", "-c", "while True: pass"):
        yield


@contextlib.contextmanager
def _processes(cluster: LocalCluster, count: int, *arguments: str) -> Iterator[None]:
    """Run Python processes, each in a session like a host, because Linux may share CPU time by session."""
    environment = os.environ | {keeper.VARIABLE: str(cluster.folder)}  # they end even if this process is killed
    command = (sys.executable, *arguments)
    processes = [subprocess.Popen(command, env=environment, start_new_session=True) for _ in range(count)]
    try:
        yield
        if any(process.poll() is not None for process in processes):
            raise CannotRun("the load has ended early; see its error in clients.log")
    finally:
        for process in processes:
            process.kill()
        for process in processes:
            process.wait()


@contextlib.contextmanager
def _filtered(*rules: str) -> Iterator[None]:
    if not _is_isolated():
        raise CannotRun("this fault needs a network namespace of its own; run it with `python -m bench slow`")
    _run("nft", f"table inet slow {{ chain input {{ type filter hook input priority 0; {'; '.join(rules)}; }}; }}")
    try:
        yield
    finally:
        _run("nft", "delete table inet slow")


def _is_isolated() -> bool:
    return _ISOLATED_VARIABLE in os.environ


def _set(file: Path, value: int) -> None:
    """Pass a value to preload.c."""
    file.touch()
    os.truncate(file, value)


def _run(*command: str) -> None:
    subprocess.run(command, check=True)
