"""The benchmarks that need a deployed cluster: deploys, new clients without the router, and balanced routing."""

import asyncio
import itertools
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import AsyncExitStack, contextmanager

from bench.cluster.context import BenchContext, unique_name
from chaos.errors import CannotRun
from chaos.hosts.ansible_cli import beside_python
from chaos.hosts.inventory import Inventory
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import observe, routing_policy
from chaos.waiting import complete
from tinysns.client import Client
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import router_pb2, sns_pb2

_DEPLOYS = 3
_UNIT = "tinysns-router"
_LOGINS = 30
_DEAD_SECONDS = 60.0
_FAULT_FREE_SECONDS = 15.0
_UNDONE_SECONDS = 120  # then the host starts the router itself, if the runner has died
_TIMELINES = 400
_AT_ONCE = 10
_ANSWER_SECONDS = 10.0


def deploy_fresh(session: BenchContext) -> None:
    """Deploy to new hosts. Raises CannotRun if they were deployed already."""
    seconds, changed = _deploy(session)
    if changed < len(session.cluster.inventory.hosts):
        raise CannotRun(
            "deploy_fresh needs new hosts, but these are deployed; run `lab/hosts down`, then `lab/hosts up`"
        )
    session.sink.add("deploy_fresh", "s", [seconds])


def deploy_second(session: BenchContext) -> None:
    """Deploy to deployed hosts several times. Raises CannotRun if a deploy changes something."""
    for _ in range(_DEPLOYS):
        seconds, changed = _deploy(session)
        if changed:
            raise CannotRun(f"a deploy onto a deployed cluster changed {changed} tasks; deploy, then measure again")
        session.sink.add("deploy_second", "s", [seconds])


def _deploy(session: BenchContext) -> tuple[float, int]:
    """Run the playbook, and return (seconds, number of changed tasks). Raises CannotRun if it fails."""
    command = (beside_python("ansible-playbook"), "-i", str(session.cluster.inventory.path), "deploy.yml")
    begin = time.monotonic()
    done = subprocess.run(command, capture_output=True, text=True)
    seconds = time.monotonic() - begin
    if done.returncode != 0:
        raise CannotRun(f"the deploy failed: {done.stdout.strip()[-500:]} {done.stderr.strip()[-500:]}")
    changed = sum(int(found) for found in re.findall(r"\bchanged=(\d+)", done.stdout))
    return seconds, changed


def new_client(session: BenchContext) -> None:
    """Add the wait of each new client, first with the router, then without it. Raises SnsError if a client fails."""
    inventory = session.cluster.inventory
    session.sink.on_progress(f"new clients: {_LOGINS} logins in {_FAULT_FREE_SECONDS:g} s")
    session.sink.add("new_client", "ms", complete(_come(inventory, _FAULT_FREE_SECONDS)))
    session.sink.on_progress(f"new clients: {_LOGINS} logins in {_DEAD_SECONDS:g} s, with the router stopped")
    with _router_stopped(session.cluster.remotes):
        session.sink.add("new_client_without_router", "ms", complete(_come(inventory, _DEAD_SECONDS)))
    session.cluster.wait_healthy()  # for the next benchmark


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
    loop, user = asyncio.get_running_loop(), unique_name("bench")
    due, waits_ms = loop.time(), []
    for _ in range(1 + _LOGINS):
        begin = time.monotonic()
        async with Client(inventory.router_addresses) as client:
            await client.session().login(user)
            waits_ms.append((time.monotonic() - begin) * 1000)
        due += seconds / _LOGINS
        await asyncio.sleep(due - loop.time())  # keeps the pace
    return waits_ms[1:]


def balanced_spread(session: BenchContext) -> None:
    """Add how many of 400 idle timelines each master gets. Raises CannotRun unless the policy is `balanced`."""
    inventory, user = session.cluster.inventory, unique_name("bench")
    if (policy := complete(routing_policy(inventory))) != "balanced":
        remedy = "deploy it: ansible-playbook deploy.yml -e router_policy=balanced"
        raise CannotRun(f"this measure needs the policy balanced, and it is {policy}; {remedy}")
    session.cluster.log_in(user)
    session.sink.add("balanced_spread", "timelines", complete(_spread(inventory, user)))


async def _spread(inventory: Inventory, user: str) -> list[int]:
    """Ask the router and the backup routers in turn, and open each timeline at the returned master."""
    routers, room = itertools.cycle(inventory.router_addresses), asyncio.Semaphore(_AT_ONCE)

    async def open_timeline() -> None:
        async with room:
            route = await calls.route(channels[next(routers)])(router_pb2.RouteRequest(), timeout=_ANSWER_SECONDS)
            timeline = calls.timeline(channels[route.primary])(sns_pb2.TimelineRequest(user=user))
            stack.callback(timeline.cancel)
            await timeline.initial_metadata()  # the master has accepted it

    async with AsyncExitStack() as stack:
        addresses = (*inventory.router_addresses, *(host.master for host in inventory.masters))
        channels = {address: await stack.enter_async_context(open_channel(address)) for address in addresses}
        before = await observe(inventory)
        await asyncio.gather(*(open_timeline() for _ in range(_TIMELINES)))
        after = await observe(inventory)
    return [now.open_streams - was.open_streams for was, now in zip(before.masters, after.masters, strict=True)]
