"""Measures how long a new client waits for its first answer, with the router and while it is stopped."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager

from chaos.bench.bench_context import BenchContext
from chaos.bench.measured import Deployed
from chaos.inventory import Inventory
from chaos.remotes import Remotes
from chaos.waiting import complete
from tinysns.client import Client

_UNIT = "tinysns-router"
_RUNS = 30
_DEAD_SECONDS = 60.0
_FAULT_FREE_SECONDS = 15.0
_UNDONE_SECONDS = 120  # then the host starts the router itself, if the runner has died


def new_client(session: BenchContext) -> None:
    """Add the wait of each new client, first with the router, then without it. Raises SnsError if a client fails."""
    assert isinstance(session.cluster, Deployed), "systemd stops and starts the router"
    inventory = session.cluster.inventory
    session.on_progress(f"new clients: {_RUNS} logins in {_FAULT_FREE_SECONDS:g} s")
    session.sink.add("new_client", "ms", complete(_come(inventory, _FAULT_FREE_SECONDS)))
    session.on_progress(f"new clients: {_RUNS} logins in {_DEAD_SECONDS:g} s, with the router stopped")
    with _router_stopped(session.cluster.remotes):
        session.sink.add("new_client_without_router", "ms", complete(_come(inventory, _DEAD_SECONDS)))


@contextmanager
def _router_stopped(remotes: Remotes) -> Iterator[None]:
    hosts = [remotes[host.name] for host in remotes.inventory.routers]
    for host in hosts:
        host.run(f"sudo -n systemd-run --quiet --collect --on-active={_UNDONE_SECONDS} systemctl start {_UNIT}")
        host.run(f"sudo -n systemctl stop {_UNIT}")
    try:
        yield
    finally:
        for host in hosts:
            host.run(f"sudo -n systemctl start {_UNIT}")


async def _come(inventory: Inventory, seconds: float) -> list[float]:
    """Return how long each client waited, in ms. One more client comes first, because it also loads libraries."""
    loop, user = asyncio.get_running_loop(), f"bench-{time.time_ns()}"
    due, waits_ms = loop.time(), []
    for _ in range(1 + _RUNS):
        begin = time.monotonic()
        async with Client(inventory.router_addresses) as client:
            await client.session().login(user)
            waits_ms.append((time.monotonic() - begin) * 1000)
        due += seconds / _RUNS
        await asyncio.sleep(due - loop.time())  # keeps the pace
    return waits_ms[1:]
