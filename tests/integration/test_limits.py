"""Real processes keep their limits."""

import asyncio
import re
import shutil
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.course.clients import CourseClient
from tests.direct import plain_channel
from tests.integration.options import UNPATCHED
from tinysns.course.held_posts import MAX_TOTAL_HELD_BYTES
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.wire.csce438.sns_pb2 import Message

pytestmark = [pytest.mark.cluster, pytest.mark.minutes]

CLUSTER = {"hosts": 1}
CLIENTS = 4000
at_both_ports = pytest.mark.parametrize("process", ["router", "master"])


def address_of(service: LocalCluster, process: str) -> str:
    return service.router if process == "router" else service.masters["h1"]


def memory_bytes(service: LocalCluster, process: str) -> int:
    pid = service.pid("router") if process == "router" else service.master_pid("h1")
    (kibibytes,) = re.findall(r"VmRSS:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(kibibytes) << 10


@at_both_ports
async def test_thousands_of_logins_at_once_all_succeed(
    make_service: Callable[..., LocalCluster], process: str, tag: str
) -> None:
    # As in a deploy, a master sheds late calls unless routers send course clients to it.
    service = make_service(1, settings={"master": {"sheds_late_calls": process == "router"}})
    service.start()
    await service.ready()
    async with plain_channel(address_of(service, process)) as channel:
        await channel.channel_ready()
        calls = [CourseClient(channel).call("Login", f"{tag}{n}", timeout=300) for n in range(CLIENTS)]
        assert Counter([(await call.code()).name for call in calls]) == {"OK": CLIENTS}
        assert {(await call).msg for call in calls} == {"Login Successful!"}


@at_both_ports
async def test_clients_that_post_to_full_disks_and_hang_up_fill_neither_memory_nor_log(
    make_service: Callable[..., LocalCluster], tmp_path: Path, process: str
) -> None:
    streams, reserve_mb = 2500, shutil.disk_usage(tmp_path).free * 14 // 10 >> 20  # so that the disk counts as full
    settings = {"slave": {"silence_seconds": 60.0}, "master": {"reserve_mb": reserve_mb}}
    service = make_service(1, settings=settings, **UNPATCHED)  # a patient master would wait for space at its end
    service.start()
    await service.ready()

    async def refuses_posts() -> bool:
        status = await service.master_status("h1")
        return status is not None and "nearly full" in status.problem

    await until(refuses_posts, "the disk counts as full")
    async with plain_channel(address_of(service, process)) as channel:
        await CourseClient(channel).ask("Login", "ann")
        start = channel.stream_stream("/csce438.SNSService/Timeline", Message.SerializeToString)
        before_bytes = memory_bytes(service, process)

        async def post_and_hang_up(count: int) -> None:
            for _ in range(count):
                call = start(metadata=(("username", "ann"),))
                await call.write(Message(msg="x" * 65_000 + "\n"))
                await call.initial_metadata()
                call.cancel()

        await asyncio.gather(*(post_and_hang_up(streams // 10) for _ in range(10)))
    assert memory_bytes(service, process) - before_bytes < 1.75 * MAX_TOTAL_HELD_BYTES
    status = await service.master_status("h1", 120)
    assert status is not None
    assert status.applied_index < streams // 20


async def test_a_client_that_pings_too_often_is_disconnected(service: LocalCluster) -> None:
    preface, settings, ping = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", b"\0\0\0\4" + bytes(5), b"\0\0\x08\6" + bytes(13)
    host, port = service.router.split(":")
    reader, writer = await asyncio.open_connection(host, int(port))
    writer.write(preface + settings + 10 * ping)
    async with asyncio.timeout(120):
        assert b"too_many_pings" in await reader.read()
    writer.close()
