"""One client of the evaluation, or the baseline server. It runs on a host, and needs only the release there.

    talker.py author|follower INTERFACE USER ADDRESS...    prints "ready", then reads "BEGIN SECONDS EVERY_MS"
    talker.py serve ADDRESS                                prints "ready", and serves until its standard input ends

BEGIN is a time of the hosts' clocks, which must agree. With EVERY_MS 0, the author posts as fast as possible. The text
of each post is its number, from 0.

An author prints [typed, acknowledged] for each post, and a follower [number, received]. Times are in ms since BEGIN.
They are null for posts that were not acknowledged.
"""

import asyncio
import contextlib
import functools
import itertools
import json
import sys
import time
from collections.abc import AsyncIterator, Sequence
from typing import Self

import grpc
import uvloop
from google.protobuf.message import Message as ProtoMessage

from tinysns.client import Client
from tinysns.domain.writes import Answer, Post
from tinysns.wire.csce438.sns_pb2 import Message  # hw2 has the same message in its own package

OURS = "tinysns"
PATHS = {"csce438": "/csce438.SNSService/Timeline", "hw2": "/hw2.MessengerServer/Chat"}
LATE_SECONDS = 3.0  # how long posts may take
_IN_FLIGHT = 64
_HELD = 256  # messages for one reader of the baseline server; at this limit, authors wait
_AGAIN_SECONDS = 0.1

Times = list[tuple[float, float | None]]


class PostSchedule:
    """Yields the number of each post when it is due."""

    async def receive(self) -> None:
        """Print "ready", and read when to begin, for how long, and how fast to post."""
        print("ready", flush=True)
        words = (await asyncio.to_thread(sys.stdin.readline)).split()
        if not words:
            sys.exit("the runner is gone")
        self.begin, seconds, every_ms = map(float, words)
        self.end, self._every_seconds = self.begin + seconds, every_ms / 1000
        self._numbers = itertools.count()

    def ms(self, at: float) -> float:
        return round((at - self.begin) * 1000, 2)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> int:
        number = next(self._numbers)
        due = self.begin + number * self._every_seconds
        await asyncio.sleep(max(0.0, due - time.time()))
        if max(due, time.time()) >= self.end:
            raise StopAsyncIteration
        return number


class ProtoOnlyClient:
    """A client written from the proto file alone. If its stream ends, it opens another one at the next address."""

    def __init__(self, interface: str, user: str, addresses: Sequence[str]) -> None:
        self._path, self._user, self._addresses = PATHS[interface], user, itertools.cycle(addresses)

    async def write(self, pace: PostSchedule) -> Times:
        typed: Times = []
        await pace.receive()
        while time.time() < pace.end:
            async with self._timeline() as stream:
                async for number in pace:
                    typed.append((pace.ms(time.time()), None))
                    await stream.write(Message(username=self._user, msg=str(number)))
                await asyncio.sleep(LATE_SECONDS)  # closing the stream could discard posts in flight
        return typed

    async def read(self, entered: asyncio.Event) -> AsyncIterator[str]:
        while True:
            async with self._timeline() as stream:
                await stream.initial_metadata()
                entered.set()
                async for message in stream:
                    yield message.msg

    @contextlib.asynccontextmanager
    async def _timeline(self) -> AsyncIterator["grpc.aio.StreamStreamCall[ProtoMessage, Message]"]:
        try:
            async with grpc.aio.insecure_channel(next(self._addresses)) as channel:
                stream = channel.stream_stream(self._path, Message.SerializeToString, Message.FromString)()
                await stream.write(Message(username=self._user, msg="Set Stream"))
                yield stream
        except (grpc.aio.AioRpcError, asyncio.InvalidStateError):
            await asyncio.sleep(_AGAIN_SECONDS)


class LibraryClient:
    """A client that uses the client library."""

    def __init__(self, user: str, routers: Sequence[str]) -> None:
        self._user, self._routers = user, routers

    async def write(self, pace: PostSchedule) -> Times:
        typed: list[float] = []
        acknowledged: dict[int, float] = {}
        async with Client(self._routers) as client:
            session = client.session(_IN_FLIGHT)
            await session.login(self._user)
            await pace.receive()
            async for number in pace:
                typed.append(time.time())
                await session.room()
                answer = session.submit(Post(self._user, (str(number),)))
                answer.add_done_callback(functools.partial(self._acknowledge, acknowledged, number))
            await session.drain()
        return [(pace.ms(at), pace.ms(acknowledged[number])) for number, at in enumerate(typed)]

    @staticmethod
    def _acknowledge(acknowledged: dict[int, float], number: int, answer: "asyncio.Future[Answer]") -> None:
        answer.result()  # raises if the post failed
        acknowledged[number] = time.time()

    async def read(self, entered: asyncio.Event) -> AsyncIterator[str]:
        async with Client(self._routers) as client:
            entered.set()  # the timeline begins with the first post, even if that was earlier
            async for post in client.timeline(self._user):
                yield post.text


async def follow(client: ProtoOnlyClient | LibraryClient, pace: PostSchedule) -> Times:
    """Return the posts that arrive until LATE_SECONDS after the end. Posts that a new stream repeats count once."""
    received: dict[int, float] = {}
    entered = asyncio.Event()

    async def listen() -> None:
        async for text in client.read(entered):
            if text.strip().isdecimal():
                received.setdefault(int(text), time.time())

    listening = asyncio.ensure_future(listen())
    await entered.wait()
    await pace.receive()
    await asyncio.sleep(pace.end + LATE_SECONDS - time.time())
    listening.cancel()
    return [(number, pace.ms(at)) for number, at in sorted(received.items())]


async def serve(address: str) -> None:
    """Serve the timelines of the course without users: pass each message on to all other streams, and store nothing."""
    everybody: set[asyncio.Queue[bytes]] = set()

    async def timeline(
        requests: AsyncIterator[bytes], context: "grpc.aio.ServicerContext[bytes, bytes]"
    ) -> AsyncIterator[bytes]:
        mine: asyncio.Queue[bytes] = asyncio.Queue(_HELD)

        async def pass_on() -> None:
            async for message in requests:
                for other in everybody - {mine}:
                    await other.put(message)

        everybody.add(mine)
        await context.send_initial_metadata(())  # tells the client that it is connected
        passing = asyncio.ensure_future(pass_on())
        try:
            while True:
                yield await mine.get()
        finally:
            everybody.remove(mine)
            passing.cancel()

    server = grpc.aio.server()
    _, service, method = PATHS["csce438"].split("/")
    handler: grpc.RpcMethodHandler[bytes, bytes] = grpc.stream_stream_rpc_method_handler(timeline)
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(service, {method: handler}),))
    server.add_insecure_port(address)
    await server.start()
    print("ready", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    await server.stop(0)


async def main(role: str, *words: str) -> None:
    """Run a client and print its record as JSON, or run the server."""
    if role == "serve":
        await serve(*words)
        return
    interface, user, *addresses = words
    client = LibraryClient(user, addresses) if interface == OURS else ProtoOnlyClient(interface, user, addresses)
    seen = await (client.write(PostSchedule()) if role == "author" else follow(client, PostSchedule()))
    print(json.dumps(seen, separators=(",", ":")), flush=True)


if __name__ == "__main__":
    uvloop.run(main(*sys.argv[1:]))
