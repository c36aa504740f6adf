"""A server disconnects clients that have vanished, and limits calls and connections."""

import asyncio
import os
import resource
import shlex
import socket
import subprocess
import sys
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import grpc
import pytest
from grpc_health.v1 import health_pb2

from tests import waiting
from tests.direct import plain_channel
from tests.namespaces import unshare
from tinysns.local.local_cluster import until
from tinysns.local.ports import free_ports
from tinysns.rpc import lost_hosts
from tinysns.rpc import server as rpc_server
from tinysns.rpc.budget import MAX_RECEIVED_BYTES
from tinysns.rpc.callers import ANYBODY
from tinysns.rpc.channels import Options
from tinysns.rpc.server import Server, keepalive
from tinysns.rpc.sockets import borrowed
from tinysns.runtime.errors import CannotStart

CALLERS = dict.fromkeys(("/test.Test/Stream", "/test.Test/Wait"), ANYBODY)


@asynccontextmanager
async def serving(
    method: str, handler: grpc.RpcMethodHandler, count: int = 1, options: Options = ()
) -> AsyncIterator[list[int]]:
    """A server of one method of test.Test, on so many ports."""
    ports = free_ports(count)
    server = Server(options, callers=CALLERS)
    server.handlers.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("test.Test", {method: handler}),))
    await server.start([f"127.0.0.1:{port}" for port in ports], ())
    try:
        yield ports
    finally:
        await server.stop(0)


class BlackHole:
    """Passes bytes on between a client and a server, until it swallows them: as when a host has lost its power."""

    def __init__(self, target: int) -> None:
        self._target = target
        self.swallows = False

    async def start(self) -> int:
        self._server = await asyncio.start_server(self._connected, "127.0.0.1", 0)
        return int(self._server.sockets[0].getsockname()[1])

    async def _connected(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        target_reader, target_writer = await asyncio.open_connection("127.0.0.1", self._target)
        await asyncio.gather(self._pass(reader, target_writer), self._pass(target_reader, writer))

    async def _pass(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(65536):
            if not self.swallows:
                writer.write(data)


@asynccontextmanager
async def stream_through(hole: BlackHole) -> AsyncIterator[grpc.aio.StreamStreamCall]:
    async with plain_channel(f"127.0.0.1:{await hole.start()}") as channel:
        call = channel.stream_stream("/test.Test/Stream")()
        await call.write(b"hello")
        await call.initial_metadata()
        yield call


async def test_with_keepalive_the_stream_of_a_client_that_is_gone_ends() -> None:
    ended = asyncio.Event()

    async def stream(_: object, context: grpc.aio.ServicerContext) -> None:
        try:
            await context.send_initial_metadata(())
            await asyncio.Event().wait()
        finally:
            ended.set()

    handler = grpc.stream_stream_rpc_method_handler(stream)
    async with serving("Stream", handler, options=keepalive(0.2)) as (port,):
        hole = BlackHole(port)
        async with stream_through(hole):
            hole.swallows = True
            async with asyncio.timeout(60):
                await ended.wait()


async def test_a_connection_has_a_short_send_queue_from_its_start(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise, a ping to a client on a slow line waits for longer than its timeout."""
    monkeypatch.delattr(socket, "TCP_NOTSENT_LOWAT", raising=False)  # as in the Python that the set-up fetches
    async with serving("Wait", grpc.unary_unary_rpc_method_handler(lambda *_: b"")) as (port,):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        await reader.read(1)
        limits = []
        for descriptor in os.listdir("/proc/self/fd"):
            with suppress(OSError), borrowed(int(descriptor)) as connection:
                if connection.getpeername() and connection.getsockname()[1:2] == (port,):
                    limits.append(connection.getsockopt(socket.IPPROTO_TCP, lost_hosts.TCP_NOTSENT_LOWAT))
        writer.close()
    assert limits == [lost_hosts.MAX_UNSENT_BYTES]


class Watcher:
    """A client that watches health, and reads only while it is not stopped."""

    def __init__(self) -> None:
        self.read: list[int] = []
        self.runs = asyncio.Event()
        self.runs.set()

    async def write(self, response: health_pb2.HealthCheckResponse) -> None:
        await self.runs.wait()
        self.read.append(response.status)


async def test_a_stopped_health_watcher_does_not_block_the_others() -> None:
    serves, pauses = health_pb2.HealthCheckResponse.SERVING, health_pb2.HealthCheckResponse.NOT_SERVING
    request, server, stopped, other = health_pb2.HealthCheckRequest(), Server(), Watcher(), Watcher()
    stopped.runs.clear()
    watching = [asyncio.create_task(server._health.Watch(request, watcher)) for watcher in (stopped, other)]
    await waiting.until(lambda: other.read == [serves])
    for now in (pauses, serves, pauses):
        async with asyncio.timeout(30):
            await server.set_serving(now == serves)
            assert (await server._health.Check(request, None)).status == now
        await waiting.until(lambda now=now: other.read[-1] == now)
    stopped.runs.set()
    await waiting.until(lambda: stopped.read[-1:] == [pauses])
    for task in watching:
        task.cancel()
    await asyncio.gather(*watching, return_exceptions=True)


@pytest.mark.root
async def test_a_client_stays_connected_exactly_as_long_as_its_host_answers() -> None:
    unshared = unshare("--net")

    async def outcome(state: str) -> str:
        program = shlex.join((sys.executable, str(Path(__file__).with_name("vanishing.py"))))
        alone = f"ip link set lo up && exec {program} {state}"
        process = await asyncio.create_subprocess_exec(*unshared, "bash", "-c", alone, stdout=subprocess.PIPE)
        return (await process.communicate())[0].decode()

    assert await asyncio.gather(*map(outcome, ("running", "stopped", "flooded"))) == ["kept\nnoticed\n"] * 3


async def test_calls_beyond_the_limit_of_a_port_are_refused_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rpc_server, "MAX_CALLS", 2)
    go_on = asyncio.Event()

    async def wait(_: bytes, __: grpc.aio.ServicerContext) -> bytes:
        await go_on.wait()
        return b"done"

    async with (
        serving("Wait", grpc.unary_unary_rpc_method_handler(wait), 2) as ports,
        plain_channel(f"127.0.0.1:{ports[0]}") as one,
        plain_channel(f"127.0.0.1:{ports[1]}") as other,
    ):
        calls = [asyncio.ensure_future(one.unary_unary("/test.Test/Wait")(b"", timeout=60)) for _ in range(3)]
        (refused,), _ = await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
        error = refused.exception()
        assert isinstance(error, grpc.aio.AioRpcError)
        assert error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
        calls.append(asyncio.ensure_future(other.unary_unary("/test.Test/Wait")(b"", timeout=60)))  # has room
        go_on.set()
        assert [await call for call in calls if call is not refused] == [b"done"] * 3


@pytest.mark.seconds
async def test_a_burst_of_calls_is_served_up_to_the_limit_and_refused_beyond_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """All calls start in one turn of the event loop, so they wait in gRPC's core until the server accepts them."""
    served, refused, ended = 1500, 500, list[object]()
    monkeypatch.setattr(rpc_server, "MAX_CALLS", served)
    go_on = asyncio.Event()

    async def wait(_: bytes, __: grpc.aio.ServicerContext) -> bytes:
        await go_on.wait()
        return b"done"

    async with (
        serving("Wait", grpc.unary_unary_rpc_method_handler(wait)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as channel,
    ):
        await channel.channel_ready()
        start = channel.unary_unary("/test.Test/Wait")
        calls = [start(b"", timeout=120) for _ in range(served + refused)]
        for call in calls:
            call.add_done_callback(ended.append)
        await waiting.until(lambda: len(ended) >= refused, seconds=120)
        go_on.set()
        codes = Counter([(await call.code()).name for call in calls])
    assert codes == {"OK": served, "RESOURCE_EXHAUSTED": refused}


async def test_an_oversized_or_compressed_message_ends_its_call() -> None:
    async def size(message: bytes, _: grpc.aio.ServicerContext) -> bytes:
        return str(len(message)).encode()

    async with (
        serving("Wait", grpc.unary_unary_rpc_method_handler(size)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as channel,
    ):
        call = channel.unary_unary("/test.Test/Wait")
        assert await call(bytes(MAX_RECEIVED_BYTES), timeout=60) == str(MAX_RECEIVED_BYTES).encode()
        refused = call(bytes(MAX_RECEIVED_BYTES + 1), timeout=60)
        assert await refused.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
        for algorithm in (grpc.Compression.Gzip, grpc.Compression.Deflate):
            refused = call(bytes(MAX_RECEIVED_BYTES), timeout=60, compression=algorithm)
            assert await refused.code() is grpc.StatusCode.UNIMPLEMENTED
            assert algorithm.name.lower() in await refused.details()


async def test_connections_beyond_the_limit_of_a_port_end_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """However many come, they leave descriptors for the log: here two ports share three quarters of 8."""
    monkeypatch.setattr(resource, "getrlimit", lambda _: (8, 8))
    ports = free_ports(2)
    server = Server()
    await server.start([f"127.0.0.1:{port}" for port in ports], ())
    monkeypatch.undo()

    async def is_let_in(port: int) -> bool:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        connections.append(writer)
        return await reader.read(1) != b""  # a server speaks first

    connections: list[asyncio.StreamWriter] = []
    for port in ports:
        assert [await is_let_in(port) for _ in range(5)] == [True, True, True, False, False]
    connections[0].close()  # who goes makes room
    await until(lambda: is_let_in(ports[0]), "there is room")
    for connection in connections:
        connection.close()
    await server.stop(0)


async def test_a_server_does_not_buffer_messages_that_it_has_not_read() -> None:
    """The stream is fast at first, so that gRPC would enlarge its window to many MiB."""
    count, message, stopped = 100, bytes(1 << 18), asyncio.Semaphore(0)

    async def stream(_: object, context: grpc.aio.ServicerContext) -> None:
        for _ in range(count):
            await context.read()
        stopped.release()
        await asyncio.Event().wait()

    async with (
        serving("Stream", grpc.stream_stream_rpc_method_handler(stream)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as channel,
        asyncio.timeout(120),
    ):
        call, written = channel.stream_stream("/test.Test/Stream")(), 0

        async def write() -> None:
            nonlocal written
            while True:
                await call.write(message)
                written += 1

        writing = asyncio.create_task(write())
        await stopped.acquire()
        # While a second stream of this connection carries as much, the first one has time to fill any buffer.
        second = channel.stream_stream("/test.Test/Stream")(iter([message] * count))
        await stopped.acquire()
        assert written - count <= 4, f"{(written - count) / 4} MiB wait in the server"
        second.cancel()
        writing.cancel()
        call.cancel()


async def test_a_start_that_fails_on_its_second_port_frees_the_first() -> None:
    first, second = (f"127.0.0.1:{port}" for port in free_ports(2))
    with socket.create_server(("127.0.0.1", int(second.rpartition(":")[2]))), pytest.raises(CannotStart, match=second):
        await Server().start([first, second], ())
    server = Server()
    await server.start([first, second], ())
    await server.stop(0)


async def test_a_write_to_a_client_that_has_left_logs_nothing(caplog: pytest.LogCaptureFixture) -> None:
    async def stream(*_: object) -> None:
        raise grpc.aio.InternalError("as `write` does, if gRPC has not yet reported the end of the call")

    async with (
        serving("Stream", grpc.unary_stream_rpc_method_handler(stream)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as channel,
    ):
        assert await channel.unary_stream("/test.Test/Stream")(b"").code() is grpc.StatusCode.UNAVAILABLE
    assert not caplog.records


async def test_an_unexpected_error_is_logged_with_its_traceback(caplog: pytest.LogCaptureFixture) -> None:
    async def handler_with_a_bug(*_: object) -> None:
        raise KeyError

    async with (
        serving("Wait", grpc.unary_unary_rpc_method_handler(handler_with_a_bug)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as channel,
    ):
        assert await channel.unary_unary("/test.Test/Wait")(b"").code() is grpc.StatusCode.UNKNOWN
    assert "in handler_with_a_bug" in caplog.text


async def test_calls_that_fail_with_the_same_error_give_grpc_one_each(caplog: pytest.LogCaptureFixture) -> None:
    """Otherwise, the first call that ends drops the traceback of the others. That crashes Python 3.11."""
    shared = KeyError()

    async def handler_with_a_shared_error(*_: object) -> None:
        raise shared

    async with (
        serving("Wait", grpc.unary_unary_rpc_method_handler(handler_with_a_shared_error)) as (port,),
        plain_channel(f"127.0.0.1:{port}") as channel,
    ):
        for _ in range(2):
            assert await channel.unary_unary("/test.Test/Wait")(b"").code() is grpc.StatusCode.UNKNOWN
    first, second = (record.exc_info[1] for record in caplog.records if record.exc_info)
    assert first is not second
