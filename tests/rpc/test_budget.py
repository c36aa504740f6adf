"""A connection waits for its own long messages, and is disconnected only if it stalls while room is short.

tests/integration/test_memory.py has real processes and sizes.
"""

import asyncio
import random
import socket
import time
from contextlib import AsyncExitStack, suppress

import grpc
import pytest

from tests import waiting
from tests.client.virtual_time import VirtualLoop
from tests.direct import plain_channel
from tests.rpc.test_server import BlackHole, serving
from tinysns.rpc import budget, evictions, sockets
from tinysns.rpc.room import Claim, Room

MIB = 1 << 20


@pytest.mark.parametrize("seed", range(20))
def test_claims_never_exceed_the_room_and_all_get_their_turn(seed):
    draw, room = random.Random(seed), Room(100)

    async def use():
        await asyncio.sleep(draw.random())
        claim = Claim(room, draw.choice("aaaabcdef"))
        try:
            async with asyncio.timeout(draw.choice([None, None, draw.random()])):
                for size_bytes in sorted(draw.choices(range(1, 60), k=2)):  # a reply can grow when it is made again
                    await claim.wait_for(size_bytes)
                    assert claim.size_bytes >= size_bytes
                    assert room.free_bytes == 100 - sum(one.size_bytes for one in room.claims) >= 0
                    await asyncio.sleep(draw.random() / 10)
        except TimeoutError:
            pass
        finally:
            claim.set(0)

    async def use_all():
        async with asyncio.timeout(600):
            await asyncio.gather(*(use() for _ in range(200)))

    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(use_all())
    assert (room.free_bytes, room.accounts, room.claims) == (100, {}, set())


def test_greedy_connections_leave_room_for_another():
    room = Room(1000)
    for peer in "abcd":
        while Claim(room, peer).try_set(10):
            pass
    assert not Claim(room, "a").try_set(10)
    assert Claim(room, "another").try_set(400)


class Line(BlackHole):
    """Carries 64 KiB in `seconds`. It stalls within the first long message until `go_on` is set."""

    def __init__(self, target, seconds):
        super().__init__(target)
        self._seconds, self.go_on = seconds, asyncio.Event()

    async def _pass(self, reader, writer):
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)  # or it takes all
        passed_bytes = 0
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                await asyncio.sleep(self._seconds * len(data) / 65536)
                writer.write(data)
                if (passed_bytes := passed_bytes + len(data)) > 10_000:
                    await self.go_on.wait()
        writer.close()


@pytest.mark.seconds
@pytest.mark.parametrize("is_upload", [True, False])
@pytest.mark.parametrize(
    ("room_mib", "stall_seconds", "line_seconds", "code"),
    [(1, 60, 0, "UNAVAILABLE"), (8, 2, 0, "OK"), (1, 0, 0.2, "OK")],
    ids=["stalled and in the way", "only stalled", "only slow"],
)
async def test_a_connection_is_closed_only_if_it_stalls_and_is_in_the_way(
    monkeypatch, caplog, is_upload, room_mib, stall_seconds, line_seconds, code
):
    monkeypatch.setattr(budget, "UPLOADS_BYTES" if is_upload else "REPLIES_BYTES", room_mib * MIB)
    if line_seconds:
        monkeypatch.setattr(evictions, "STALLED_SECONDS", 1.5)  # the line shares this process, which can be busy

    async def serve(request, _):
        return bytes(MIB - len(request))

    async with AsyncExitStack() as stack:
        (port,) = await stack.enter_async_context(serving("Wait", grpc.unary_unary_rpc_method_handler(serve)))
        line = Line(port, line_seconds)
        channel = await stack.enter_async_context(plain_channel(f"127.0.0.1:{await line.start()}"))
        call = channel.unary_unary("/test.Test/Wait")(bytes(is_upload * MIB), timeout=120)
        end = time.monotonic() + stall_seconds
        await waiting.until(lambda: "disconnecting" in caplog.text or time.monotonic() > end, seconds=120)
        line.go_on.set()
        assert (await call.code()).name == code


@pytest.mark.parametrize(("held", "gone"), [((70, 40), [1]), ((50, 50, 10), []), ((70, 30), [])])
def test_only_a_large_share_of_an_exceeded_room_is_disconnected_at_once(monkeypatch, held, gone):
    room, ports = Room(100), []
    monkeypatch.setattr(sockets, "disconnect", lambda client, _: ports.append(client[1]))
    traffic = {}
    for port, size_bytes in enumerate(held, 1):
        Claim(room, peer := f"ipv4:127.0.0.1:{port}", awaits_peer=True).set(size_bytes)
        traffic[sockets.address_of(peer)] = sockets.Traffic(descriptor=-1, sent_bytes=0, received_bytes=0)
    evictions.Evictions(budget.Budget(), ())._evict_holders([room], traffic)
    assert ports == gone


async def test_a_call_that_gets_no_room_in_time_is_rejected_before_its_deadline(monkeypatch):
    monkeypatch.setattr(budget, "REQUESTS_BYTES", 4 * MIB)
    monkeypatch.setattr(budget, "MAX_WAIT_SECONDS", 0.1)
    served, go_on = [], asyncio.Event()

    async def serve(request, _):
        served.append(len(request))
        await go_on.wait()
        return b""

    async with (
        serving("Wait", grpc.unary_unary_rpc_method_handler(serve)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as greedy,
        plain_channel(f"127.0.0.1:{port}", [("grpc.use_local_subchannel_pool", 1)]) as other,
    ):
        calls = [greedy.unary_unary("/test.Test/Wait")(bytes(MIB))]
        await waiting.until(lambda: served)
        rejected = greedy.unary_unary("/test.Test/Wait")(bytes(MIB))
        assert await rejected.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
        calls.append(other.unary_unary("/test.Test/Wait")(bytes(MIB)))
        await waiting.until(lambda: served == [MIB, MIB])
        go_on.set()
        assert [await call for call in calls] == [b"", b""]


async def test_the_only_call_of_a_connection_waits_for_room_as_long_as_it_takes(monkeypatch):
    monkeypatch.setattr(budget, "REQUESTS_BYTES", MIB)
    monkeypatch.setattr(budget, "MAX_WAIT_SECONDS", 0.01)

    async def serve(request, _):
        await asyncio.sleep(0.1)
        return b""

    async with AsyncExitStack() as stack:
        (port,) = await stack.enter_async_context(serving("Wait", grpc.unary_unary_rpc_method_handler(serve)))
        own = [("grpc.use_local_subchannel_pool", 1)]
        channels = [await stack.enter_async_context(plain_channel(f"127.0.0.1:{port}", own)) for _ in range(4)]
        assert await asyncio.gather(*(one.unary_unary("/test.Test/Wait")(bytes(MIB)) for one in channels)) == 4 * [b""]


async def test_slow_uploads_delay_no_other_connection(monkeypatch):
    monkeypatch.setattr(budget, "UPLOADS_BYTES", MIB)
    monkeypatch.setattr(budget, "REQUESTS_BYTES", MIB)
    monkeypatch.setattr(evictions, "STALLED_SECONDS", 600)
    monkeypatch.setattr(evictions, "_LARGE_SHARE", 1)  # only in so small a room can one upload have a large share
    for pause in ("CHECK_SECONDS", "_SHORT_CHECK_SECONDS"):  # or a fast machine is done before the first check
        monkeypatch.setattr(evictions, pause, 0.001)

    async def serve(request, _):
        return request

    async with AsyncExitStack() as stack:
        (port,) = await stack.enter_async_context(serving("Wait", grpc.unary_unary_rpc_method_handler(serve)))
        line = Line(port, 0)
        slow = await stack.enter_async_context(plain_channel(f"127.0.0.1:{await line.start()}"))
        other = await stack.enter_async_context(plain_channel(f"127.0.0.1:{port}"))
        upload = slow.unary_unary("/test.Test/Wait")(bytes(MIB))
        for request in 10 * [b"short", bytes(MIB)]:
            assert await other.unary_unary("/test.Test/Wait")(request, timeout=25) == request
        line.go_on.set()
        assert len(await upload) == MIB
