"""The network in memory and real gRPC agree on answers, errors, cancellation and deadlines."""

import asyncio
from collections.abc import AsyncIterator, Awaitable
from typing import Any

import grpc
import pytest

from tests.client.double import NOWHERE
from tests.client.hanging import Context, Hanging
from tests.client.virtual_time import VirtualLoop, in_memory
from tests.router.support import free_address
from tests.waiting import until
from tinysns.rpc.channels import open_channel

METHOD = "/grpc.health.v1.Health/Check"  # servers refuse methods that they do not know
STREAM = "/tinysns.v1.Sns/Writes"


class Echo(Hanging):
    """Answers each message of a stream with itself, unless it is an order."""

    def __init__(self) -> None:
        super().__init__(free_address())
        self.cancelled = 0

    def add_services(self, server: grpc.aio.Server) -> None:
        server.add_registered_method_handlers(
            "tinysns.v1.Sns", {"Writes": grpc.stream_stream_rpc_method_handler(self.echo)}
        )

    async def echo(self, requests: AsyncIterator[bytes], context: Context) -> None:
        try:
            async for request in requests:
                if request == b"end":
                    return
                if request == b"refuse":
                    await context.abort(grpc.StatusCode.NOT_FOUND, "no such user", (("reason", "why"),))
                if request == b"crash":
                    raise KeyError
                if request == b"describe":
                    request = repr((dict(context.invocation_metadata())["key"], context.time_remaining() > 30)).encode()
                await context.write(request)
                if request == b"hang":
                    await asyncio.Event().wait()
        except asyncio.CancelledError:
            self.cancelled += 1
            raise


async def outcome(step: Awaitable[object]) -> object:
    try:
        return await step
    except grpc.aio.AioRpcError as e:
        is_own = e.code() is grpc.StatusCode.NOT_FOUND
        return (e.code().name, e.details(), tuple(e.trailing_metadata())) if is_own else e.code().name
    except (asyncio.CancelledError, asyncio.InvalidStateError, grpc.aio.UsageError) as e:
        return type(e).__name__


async def observe() -> dict[str, list[object]]:
    """Return what a client sees in each case."""
    server, seen = Echo(), dict[str, list[object]]()
    await server.start()
    channel = open_channel(server.address)

    async def begun(*messages: bytes, **options: Any) -> Any:
        """Return a stream that has sent these messages, and read the first answer."""
        call = channel.stream_stream(STREAM)(**options)
        await call.write(messages[0])
        call.first = await call.read()
        for message in messages[1:]:
            await call.write(message)
        return call

    async def rest(call: Any) -> list[object]:
        return [await outcome(call.read()), await outcome(call.read()), await outcome(call.write(b"")), call.cancel()]

    seen["a new channel"] = [channel.get_state(), await outcome(channel.unary_unary(METHOD)(b"")), channel.get_state()]
    seen["an unknown method"] = [await outcome(channel.unary_unary("/a.B/C")(b""))]
    seen["metadata and deadline"] = [(await begun(b"describe", metadata=(("key", "value"),), timeout=600)).first]
    for order in (b"end", b"refuse", b"crash"):
        seen[order.decode()] = await rest(await begun(b"hello", order))

    server.hang()
    seen["a deadline"] = [await outcome(channel.unary_unary(METHOD)(b"", timeout=0.01))]
    server.resume()

    call = await begun(b"hang")
    seen["a cancelled call"] = [call.cancel(), *await rest(call)]
    await until(lambda: server.cancelled == 1)

    call = await begun(b"hang")
    reading = asyncio.create_task(call.read())
    await asyncio.sleep(0)
    reading.cancel()
    seen["a cancelled task"] = [await outcome(reading), *await rest(call)]
    await until(lambda: server.cancelled == 2)

    call = await begun(b"hang")
    await channel.close()
    seen["a closed channel"] = await rest(call)
    await until(lambda: server.cancelled >= 3)

    async with open_channel(server.address) as channel:
        call = await begun(b"hang")
        await server.kill()
        await channel.wait_for_state_change(grpc.ChannelConnectivity.READY)
        seen["a killed server"] = [channel.get_state(), *await rest(call)]

    async with open_channel(NOWHERE) as channel:
        seen["no server"] = [await outcome(channel.unary_unary(METHOD)(b"")), channel.get_state()]
    return seen


@pytest.mark.real_grpc
def test_a_client_sees_the_same_in_memory_as_with_real_grpc() -> None:
    with in_memory(), asyncio.Runner(loop_factory=VirtualLoop) as runner:
        virtual = runner.run(observe())
    assert virtual == asyncio.run(observe())
