"""Calls with large messages that a server refuses, or that their client abandons."""

import asyncio
import contextlib
from collections.abc import Iterable, Sequence

import grpc

from tinysns.wire.csce438.sns_pb2 import Message, Request
from tinysns.wire.v1.sns_pb2 import Command, Commands, ListRequest, TimelineOrder


def _field(number: int, content: bytes) -> bytes:
    """Encode a field of protobuf that has a length. `content` must have less than 2 MiB."""
    size = len(content)
    return bytes((number << 3 | 2, size & 127 | 128, size >> 7 & 127 | 128, size >> 14)) + content


def for_any_method(size_bytes: int) -> list[Sequence[bytes]]:
    """Return the messages of several calls: noise, a long name, and a field that no message has."""
    text = b"x" * size_bytes
    return [[b"\xff" * size_bytes], [_field(1, text)], [_field(15, text)]]


def past_first_checks(user: str, size_bytes: int) -> list[tuple[str, Sequence[bytes]]]:
    """Return calls that pass the first checks of their method."""
    text, padding = "x" * size_bytes, _field(15, b"x" * size_bytes)
    long_post = Command(session=1, number=1, post={"author": user, "texts": [text]})
    second_session = Command(session=2, number=1, login={"user": text})
    many = Commands(commands=[Command(session=3, number=1, login={"user": "x" * 20})] * (size_bytes // 30))
    greeting = Message(username=user, msg="Set Stream")
    calls = [
        ("/tinysns.v1.Sns/Write", [long_post, second_session]),
        ("/tinysns.v1.Sns/Write", [Command(session=4, number=1, login={"user": user})]),
        ("/csce438.SNSService/Login", [Request(username=user)]),
        ("/csce438.SNSService/List", [Request(username=user)]),
        ("/tinysns.v1.Sns/List", [ListRequest(user=user)]),
        ("/tinysns.v1.Sns/Writes", [Commands(commands=[long_post]), many]),
        ("/tinysns.v1.Sns/Timelines", [TimelineOrder(timeline=1, open=b"\xff"), TimelineOrder(open=text.encode())]),
        ("/csce438.SNSService/Timeline", [greeting, Message(username=user, msg=text)]),
        ("/csce438.SNSService/Timeline", [greeting, Message(username=text, msg="by another user")]),
    ]
    return [(method, [one.SerializeToString() + padding for one in messages]) for method, messages in calls]


async def send_all(channel: grpc.aio.Channel, calls: Iterable[tuple[str, Sequence[bytes]]], seconds: float) -> set[str]:
    """Make the calls, and abandon those that stay open for `seconds`. Return the names of their status codes."""

    async def send(method: str, messages: Sequence[bytes]) -> str:
        call = channel.stream_stream(method)(timeout=seconds)  # on the wire, all kinds of calls are alike
        with contextlib.suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):  # the call has ended
            for message in messages:
                await call.write(message)
            while await call.read() is not grpc.aio.EOF:
                pass
        return (await call.code()).name

    return set(await asyncio.gather(*(send(*call) for call in calls)))
