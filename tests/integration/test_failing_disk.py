"""A master whose disk fails ends at once, and is no danger to what was acknowledged (ARCHITECTURE.md, rule 8)."""

import contextlib
from collections.abc import Callable
from pathlib import Path

import grpc
import pytest

from tests.direct import plain_channel
from tests.integration.traffic import Traffic
from tests.replication.bad_disks import failing_disk
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.wire.v1 import master_pb2, master_pb2_grpc, slave_pb2, slave_pb2_grpc

pytestmark = [pytest.mark.cluster, pytest.mark.root]


async def test_a_leader_with_a_failing_disk_ends_and_returns_with_all_data(
    tmp_path: Path, make_service: Callable[..., LocalCluster]
) -> None:
    service = make_service(3)
    with failing_disk(tmp_path, tmp_path / "h2/data") as disk:
        try:
            service.start()
            await service.ready()
            await lead(service, "h2")
            async with Traffic(service) as traffic:
                await traffic.goes_on()
                before = await service.master_status("h2")
                disk.fail()
                await until(lambda: ended(service, "h2", before.pid), "the master ends by itself")
                await traffic.goes_on()
                disk.repair()
                await traffic.goes_on()
        finally:
            service.end()  # before its disk is taken away


async def lead(service: LocalCluster, name: str) -> None:
    """Move leadership to this host, which must be first in the succession."""

    async def leads() -> bool:
        leader = await service.leader()
        if leader != name:
            async with service.to_master(service.masters[leader]) as channel:
                with contextlib.suppress(grpc.aio.AioRpcError):  # who was offered it had to wait for its disk
                    stub = master_pb2_grpc.MasterStub(channel)
                    await stub.TransferLeadership(master_pb2.TransferLeadershipRequest(), timeout=60)
        return leader == name

    await until(leads, f"{name} leads")


async def ended(service: LocalCluster, name: str, pid: int) -> bool:
    """Whether the slave has seen the end of this master, by its own hand."""
    async with plain_channel(service.slaves[name]) as channel:
        status = await slave_pb2_grpc.SlaveStub(channel).GetStatus(slave_pb2.SlaveStatusRequest(), timeout=60)
    if status.master_pid == pid:
        return False
    assert status.last_exit in (
        "killed by SIGABRT",
        "exit status 70",
        "exit status 2",
    )  # 2: the next one could not start
    return True
