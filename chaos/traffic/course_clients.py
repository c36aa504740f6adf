"""Course clients, written from the proto files alone. They ignore all results and status codes.

`CourseClient` posts. When its timeline ends, it opens another one at the next router. `read_while_stopped` only reads.
"""

import asyncio
import contextlib
import itertools
from collections.abc import Sequence
from typing import NamedTuple

import grpc

from chaos.history import Recorder, text_of
from chaos.traffic.orders import Orders
from tinysns.wire.csce438.sns_pb2 import Message, Reply, Request  # all families have the same messages
from tinysns.wire.csce438.sns_pb2_grpc import SNSServiceStub


class Family(NamedTuple):
    """The names in one of the course's interfaces."""

    service: str
    login: str
    timeline: str


FAMILIES = {
    "csce438": Family("csce438.SNSService", "Login", "Timeline"),
    "csce662": Family("csce662.SNSService", "Login", "Timeline"),
    "csce_dsc": Family("csce_dsc.SNSService", "Connect", "Timeline"),
    "hw2": Family("hw2.MessengerServer", "Login", "Chat"),
    "hw4": Family("hw4.MessengerServer", "Login", "Chat"),
}
_EVERY_SECONDS = 0.2  # faster than people type
_PROBE_SECONDS = 3.0
_CALL_SECONDS = 30.0
_AGAIN_SECONDS = 0.2
_SMALL_BUFFER = (("grpc.tcp_receive_buffer_size", 8192),)  # full within seconds; the default can take minutes
_OWN_CONNECTION = (("grpc.use_local_subchannel_pool", 1),)

Stream = grpc.aio.StreamStreamCall[Message, Message]


def is_served(family: str, router: str) -> bool:
    """Return False if the router reports that it lacks this interface, as an older release may."""
    with grpc.insecure_channel(router, _OWN_CONNECTION) as channel:
        call: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(f"/{FAMILIES[family].service}/List")
        try:
            call(b"", timeout=_PROBE_SECONDS)
        except grpc.RpcError as e:
            return e.code() is not grpc.StatusCode.UNIMPLEMENTED
    return True


class CourseClient:
    """One user of a course client. `family`: the interface, as in FAMILIES."""

    def __init__(self, run: str, author: str, recorder: Recorder, family: str = "csce438") -> None:
        self._run, self._author, self._recorder, self._family = run, author, recorder, FAMILIES[family]
        self._numbers = itertools.count(1)
        self._stopped = asyncio.Event()

    async def use(self, routers: Sequence[str], orders: Orders) -> None:
        """Post from `go` until `stop`, and keep the timeline open until `leave`. Raises Abandoned.

        Closing the timeline earlier could discard posts in flight.
        """
        in_turn = itertools.cycle(routers)
        router = next(in_turn)
        while not await self._log_in(router):
            await asyncio.sleep(_AGAIN_SECONDS)
            router = next(in_turn)
        orders.send("ready")
        await orders.wait_for("go")
        staying = asyncio.ensure_future(self._keep_timeline(itertools.chain((router,), in_turn)))
        try:
            await orders.wait_for("stop")
            self._stopped.set()
            await orders.wait_for("leave")
        finally:
            staying.cancel()
            await asyncio.gather(staying, return_exceptions=True)

    async def _log_in(self, router: str) -> bool:
        async with grpc.aio.insecure_channel(router, _OWN_CONNECTION) as channel:
            login: grpc.aio.UnaryUnaryMultiCallable[Request, Reply] = channel.unary_unary(
                f"/{self._family.service}/{self._family.login}", Request.SerializeToString, Reply.FromString
            )
            try:
                await login(Request(username=self._author), timeout=_CALL_SECONDS)
            except grpc.aio.AioRpcError:
                return False
            return True

    async def _keep_timeline(self, in_turn: "itertools.chain[str]") -> None:
        """Keep a timeline open. When it ends, open another one at the next router."""
        for router in in_turn:
            async with grpc.aio.insecure_channel(router, _OWN_CONNECTION) as channel:
                self._recorder.write("enter", door=router)
                timeline: grpc.aio.StreamStreamMultiCallable[Message, Message] = channel.stream_stream(
                    f"/{self._family.service}/{self._family.timeline}", Message.SerializeToString, Message.FromString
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


async def read_while_stopped(router: str, user: str, author: str, recorder: Recorder, orders: Orders) -> None:
    """Read the posts of one author, up to the number in the order `until`. Raises Abandoned.

    The runner stops this process after `ready`, and continues it when it sends `until`.
    """
    async with grpc.aio.insecure_channel(router, _SMALL_BUFFER) as channel:
        service = SNSServiceStub(channel)
        await service.Login(Request(username=user), timeout=_CALL_SECONDS, wait_for_ready=True)
        await service.Follow(Request(username=user, arguments=[author]), timeout=_CALL_SECONDS)
        welcome = await service.Login(Request(username=user), timeout=_CALL_SECONDS)
        stream = service.Timeline()
        await stream.write(Message(username=user, msg="Set Stream"))
        await stream.initial_metadata()
        if await service.Login(Request(username=user), timeout=_CALL_SECONDS) != welcome:
            orders.send("ready")
            return  # with master_single_login, the service disconnects stopped clients on purpose
        recorder.write("enter", door=router, author=author)
        orders.send("ready")
        last = int(await orders.wait_for("until"))
        recorder.write("until", n=last)
        with contextlib.suppress(grpc.aio.AioRpcError, TimeoutError):
            async with asyncio.timeout(_CALL_SECONDS) as silence:
                async for message in stream:
                    silence.reschedule(asyncio.get_running_loop().time() + _CALL_SECONDS)
                    number = int(message.msg.rpartition("/")[2])
                    recorder.write("got", n=number)
                    if number >= last:
                        return
        recorder.write("thrown out")
