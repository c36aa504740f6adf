"""A course client, written from the proto file alone: it posts, and ignores all results and status codes.

It knows only the addresses of the routers. When its timeline ends, it opens another one at the next router.
"""

import asyncio
import itertools
from collections.abc import Sequence

import grpc

from chaos.history import Recorder, text_of
from chaos.traffic.orders import Orders
from tinysns.wire.csce438.sns_pb2 import Message, Reply, Request  # hw2 has the same messages in its own package

LOGIN = {"csce438": "/csce438.SNSService/Login", "hw2": "/hw2.MessengerServer/Login"}
_TIMELINE = {"csce438": "/csce438.SNSService/Timeline", "hw2": "/hw2.MessengerServer/Chat"}
_EVERY_SECONDS = 0.05  # faster than people type
_CALL_SECONDS = 30.0
_AGAIN_SECONDS = 0.2
_OWN_CONNECTION = (("grpc.use_local_subchannel_pool", 1),)

Stream = grpc.aio.StreamStreamCall[Message, Message]


class CourseClient:
    """One user of a course client. `family`: the interface, as in LOGIN."""

    def __init__(self, run: str, author: str, recorder: Recorder, family: str = "csce438") -> None:
        self._run, self._author, self._recorder, self._family = run, author, recorder, family
        self._numbers = itertools.count(1)
        self._stopped = asyncio.Event()

    async def use(self, routers: Sequence[str], orders: Orders) -> None:
        """Post from `go` until `stop`, and keep the timeline open until `leave`. Raises Abandoned.

        Closing the timeline earlier could discard posts in flight.
        """
        doors = itertools.cycle(routers)
        door = next(doors)
        while not await self._log_in(door):
            await asyncio.sleep(_AGAIN_SECONDS)
            door = next(doors)
        orders.tell("ready")
        await orders.wait_for("go")
        staying = asyncio.ensure_future(self._stay(itertools.chain((door,), doors)))
        try:
            await orders.wait_for("stop")
            self._stopped.set()
            await orders.wait_for("leave")
        finally:
            staying.cancel()
            await asyncio.gather(staying, return_exceptions=True)

    async def _log_in(self, door: str) -> bool:
        async with grpc.aio.insecure_channel(door, _OWN_CONNECTION) as channel:
            login: grpc.aio.UnaryUnaryMultiCallable[Request, Reply] = channel.unary_unary(
                LOGIN[self._family], Request.SerializeToString, Reply.FromString
            )
            try:
                await login(Request(username=self._author), timeout=_CALL_SECONDS)
            except grpc.aio.AioRpcError:
                return False
            return True

    async def _stay(self, doors: "itertools.chain[str]") -> None:
        """Keep a timeline open. When it ends, open another one at the next router."""
        for door in doors:
            async with grpc.aio.insecure_channel(door, _OWN_CONNECTION) as channel:
                self._recorder.write("enter", door=door)
                timeline: grpc.aio.StreamStreamMultiCallable[Message, Message] = channel.stream_stream(
                    _TIMELINE[self._family], Message.SerializeToString, Message.FromString
                )
                stream = timeline()
                typing = asyncio.ensure_future(self._type(stream))
                try:
                    await self._watch(stream)
                    self._recorder.write("thrown out")
                    await asyncio.sleep(_AGAIN_SECONDS)
                finally:
                    typing.cancel()
                    await asyncio.gather(
                        typing, return_exceptions=True
                    )  # ignores the error of a write to the ended stream
            if self._stopped.is_set():
                return

    async def _watch(self, stream: Stream) -> None:
        """Wait until the timeline ends, for any reason."""
        try:
            async for _ in stream:
                pass
        except grpc.aio.AioRpcError:
            return

    async def _type(self, stream: Stream) -> None:
        await stream.write(Message(username=self._author, msg="Set Stream"))
        while not self._stopped.is_set():
            number = next(self._numbers)
            self._recorder.write("typed", n=number)
            text = text_of(self._run, self._author, number)
            await stream.write(Message(username=self._author, msg=text))
            await asyncio.sleep(_EVERY_SECONDS)  # keeps the pace
