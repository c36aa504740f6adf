"""Course clients, written from the proto files alone. They ignore all results and status codes."""

import asyncio
import contextlib
import itertools
from collections import deque
from dataclasses import dataclass
from typing import Any, NamedTuple

import grpc

from chaos.history import text_of
from chaos.traffic.recorded_client import RecordedClient, cancel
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


def is_served(family: str, router: str) -> bool:
    """Return False if the router reports that it lacks this interface, as an older release may."""
    with grpc.insecure_channel(router, _OWN_CONNECTION) as channel:
        call: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(f"/{FAMILIES[family].service}/List")
        try:
            call(b"", timeout=_PROBE_SECONDS)
        except grpc.RpcError as e:
            return e.code() is not grpc.StatusCode.UNIMPLEMENTED
    return True


@dataclass
class CourseClient(RecordedClient):
    """Posts until `stop`. When its timeline ends, it opens another one at the next router.

    The timeline stays open until `finish`, because closing it could discard posts in flight.
    """

    family: str  # the interface, as in FAMILIES

    async def prepare(self) -> None:
        self.record("course", run=self.run, author=self.user, family=self.family)
        self._names, self._numbers = FAMILIES[self.family], itertools.count(1)
        self._in_turn, self._leaving = deque(self.routers), asyncio.Event()
        while not await self._log_in():
            await self._change_router()

    async def work(self) -> None:
        staying = asyncio.create_task(self._keep_timeline())
        await self._leaving.wait()
        await cancel(staying)

    async def finish(self) -> None:
        self._leaving.set()
        await super().finish()

    async def _change_router(self) -> None:
        await asyncio.sleep(_AGAIN_SECONDS)
        self._in_turn.rotate(-1)

    async def _log_in(self) -> bool:
        async with grpc.aio.insecure_channel(self._in_turn[0], _OWN_CONNECTION) as channel:
            login: grpc.aio.UnaryUnaryMultiCallable[Request, Reply] = channel.unary_unary(
                f"/{self._names.service}/{self._names.login}", Request.SerializeToString, Reply.FromString
            )
            try:
                await login(Request(username=self.user), timeout=_CALL_SECONDS)
            except grpc.aio.AioRpcError:
                return False
            return True

    async def _keep_timeline(self) -> None:
        path = f"/{self._names.service}/{self._names.timeline}"
        while not self.stopped.done():
            async with grpc.aio.insecure_channel(self._in_turn[0], _OWN_CONNECTION) as channel:
                self.record("enter", door=self._in_turn[0])
                stream = channel.stream_stream(path, Message.SerializeToString, Message.FromString)()
                typing = asyncio.create_task(self._type(stream))
                try:
                    with contextlib.suppress(grpc.aio.AioRpcError):
                        async for _ in stream:
                            pass
                    self.record("thrown out")
                finally:
                    typing.cancel()
                    await asyncio.gather(typing, return_exceptions=True)  # a write to the ended stream fails
            await self._change_router()

    async def _type(self, stream: "grpc.aio.StreamStreamCall[Any, Message]") -> None:
        await stream.write(Message(username=self.user, msg="Set Stream"))
        while not self.stopped.done():
            number = next(self._numbers)
            self.record("typed", n=number)
            await stream.write(Message(username=self.user, msg=text_of(self.run, self.user, number)))
            await asyncio.sleep(_EVERY_SECONDS)  # keeps the pace


@dataclass
class StoppedReader(RecordedClient):
    """Opens a timeline with the posts of one author. It reads them at `finish`, after it was stopped with SIGSTOP."""

    router: str
    author: str

    async def prepare(self) -> None:
        channel = await self.connections.enter_async_context(grpc.aio.insecure_channel(self.router, _SMALL_BUFFER))
        service, login = SNSServiceStub(channel), Request(username=self.user)
        await service.Login(login, timeout=_CALL_SECONDS, wait_for_ready=True)
        await service.Follow(Request(username=self.user, arguments=[self.author]), timeout=_CALL_SECONDS)
        welcome = await service.Login(login, timeout=_CALL_SECONDS)
        self._stream = service.Timeline()
        await self._stream.write(Message(username=self.user, msg="Set Stream"))
        await self._stream.initial_metadata()
        self._single_login = await service.Login(login, timeout=_CALL_SECONDS) != welcome
        if not self._single_login:
            self.record("enter", door=self.router, author=self.author)

    async def finish(self, last_number: int = 0) -> None:
        self._last_number = last_number
        await super().finish()

    async def work(self) -> None:
        if self._single_login:
            return  # the service disconnects stopped clients on purpose
        await self.stopped
        self.record("until", n=self._last_number)
        with contextlib.suppress(grpc.aio.AioRpcError, TimeoutError):
            async with asyncio.timeout(_CALL_SECONDS) as silence:
                async for message in self._stream:
                    silence.reschedule(asyncio.get_running_loop().time() + _CALL_SECONDS)
                    number = int(message.msg.rpartition("/")[2])
                    self.record("got", n=number)
                    if number >= self._last_number:
                        return
        self.record("thrown out")
