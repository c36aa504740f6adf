"""No refused, failed or abandoned call keeps its message until a garbage collection, on any port."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from tests.chaos.planted.planting import cluster_with
from tests.integration import refusals
from tests.integration.inspection import LARGE_BYTES, inspect, list_large_garbage
from tests.integration.methods import METHODS, certified
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.channels import open_channel

pytestmark = pytest.mark.cluster

ABANDON_SECONDS = 1.5
PATIENT = {"slave": {"silence_seconds": 600.0}}


async def send_to_all_ports(service: LocalCluster) -> None:
    host = service.hosts["h1"]
    ports = [partial(open_channel, address) for address in (host.router, host.master, host.slave)]
    ports.append(partial(certified(service, "h1.master", "router"), host.inner_router))
    ports.append(partial(certified(service, "h1.master", "master"), host.inner_master))
    ports.append(partial(certified(service, "h1.operator", "master"), host.inner_master))

    async def send(port) -> None:
        calls = [(method, messages) for method in METHODS for messages in refusals.for_any_method(LARGE_BYTES)]
        async with port() as channel:
            await refusals.send_all(channel, [*refusals.past_first_checks("ann", LARGE_BYTES), *calls], ABANDON_SECONDS)

    await asyncio.gather(*map(send, ports))


async def send_with_and_without_quorum(service: LocalCluster) -> None:
    async with service.client() as client:
        await client.user("ann").login()
    await send_to_all_ports(service)
    service.kill_host("h2")
    await send_to_all_ports(service)  # the writes among them wait, and then fail
    service.revive_host("h2")
    await service.ready()


def test_ended_calls_leave_no_message_and_no_traceback(tmp_path: Path) -> None:
    with cluster_with([list_large_garbage], tmp_path, hosts=2, settings=PATIENT) as service:
        pids = {"router": service.pid("router"), "slave": service.pid("h1"), "master": service.master_pid("h1")}
        asyncio.run(send_with_and_without_quorum(service))
        garbage = {kind: asyncio.run(inspect(service.folder, pid)) for kind, pid in pids.items()}
    assert garbage == {kind: [] for kind in pids}
    for log in tmp_path.glob("*.log"):
        assert "Traceback" not in log.read_text()
