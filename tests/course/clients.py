"""Course clients. All interfaces have the wire format of csce438: see test_bytes.py."""

import asyncio
from typing import Any, Self

import grpc

from tinysns.wire.csce438.sns_pb2 import ListReply, MapReply, Message, Reply, Request

CHAT = "hw2.MessengerServer/Chat"
_REPLIES = {"List": ListReply, "GetFollowerInfo": MapReply}


class Timeline:
    """A client in timeline mode. `async with` sends the greeting, waits until the timeline is open, and hangs up."""

    def __init__(self, call: grpc.aio.StreamStreamCall, user: str) -> None:
        self.call, self.user = call, user

    async def __aenter__(self) -> Self:
        await self.say("Set Stream")
        await self.call.initial_metadata()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.call.cancel()

    async def say(self, *texts: str, user: str = "") -> None:
        for text in texts:
            await self.call.write(Message(username=user or self.user, msg=text))

    async def read(self, count: int) -> list[str]:
        async with asyncio.timeout(120):
            return [(await self.call.read()).msg for _ in range(count)]


class CourseClient:
    """A `method` belongs to csce438.SNSService, unless it names another service."""

    def __init__(self, channel: grpc.aio.Channel) -> None:
        self.channel = channel

    def call(self, method: str, user: str = "", *arguments: str, **options: Any) -> grpc.aio.UnaryUnaryCall:
        reply = _REPLIES.get(method.rpartition("/")[2], Reply)
        start = self.channel.unary_unary(_path(method), Request.SerializeToString, reply.FromString)
        return start(Request(username=user, arguments=arguments), **{"timeout": 60} | options)

    async def ask(self, method: str, user: str = "", *arguments: str, **options: Any) -> str:
        """Return the text of the reply."""
        return (await self.call(method, user, *arguments, **options)).msg

    def timeline(self, user: str, method: str = "Timeline") -> Timeline:
        start = self.channel.stream_stream(_path(method), Message.SerializeToString, Message.FromString)
        return Timeline(start(), user)


def _path(method: str) -> str:
    return f"/{method}" if "/" in method else f"/csce438.SNSService/{method}"
