"""A leader whose Python stands still leads on until it steps aside: consensus has threads of its own."""

import contextlib
import fcntl
import os
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.integration.crashes import CRASHABLE
from tests.integration.faulty_master import GATE
from tests.signpost import Signpost
from tinysns.client import Client, Limits
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = pytest.mark.cluster

POSTS = 50
PATIENT = Limits(try_seconds=60.0, deadline_seconds=120.0)  # the answers are to come from the standby that was asked
CLUSTER = CRASHABLE | {"settings": {"slave": {"silence_seconds": 600.0}}}


def waits_for_a_lock(pid: int) -> bool:
    """See proc(5)."""
    return any({"->", str(pid)} <= set(line.split()) for line in Path("/proc/locks").read_text().splitlines())


@contextlib.asynccontextmanager
async def standing_still(service: LocalCluster, name: str) -> AsyncIterator[None]:
    """The Python of this host's master, inside the block."""
    pid = service.master_pid(name)

    async def stands() -> bool:
        return waits_for_a_lock(pid)

    with (service.folder / name / GATE).open("w") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        os.kill(pid, signal.SIGUSR2)
        await until(stands, f"the master of {name} stands at the gate")
        yield


async def test_other_masters_serve_while_the_python_of_the_leader_is_blocked(service: LocalCluster) -> None:
    leader = await service.leader()
    standbys = [address for name, address in service.masters.items() if name != leader]
    before = [await service.master_status(name) for name in service.names]
    async with Signpost(standbys) as signpost, Client([signpost.address], limits=PATIENT) as client:
        session = client.session()
        await session.login("ann")
        async with standing_still(service, leader):
            for _ in range(POSTS):
                await session.post("ann", ["still here"])
            assert await service.master_status(leader, 1.0) is None, "its Python stands still"
    assert await service.leader() == leader
    after = [await service.master_status(name) for name in service.names]
    assert {s.term for s in after} == {s.term for s in before}, "nobody was elected"
    assert {s.pid for s in after} == {s.pid for s in before}, "nobody was killed"
