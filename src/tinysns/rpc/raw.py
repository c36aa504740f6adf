"""Receive and parse messages in gRPC handlers that get them as bytes."""

import asyncio
from typing import TypeAlias, TypeVar, cast

import grpc
from google.protobuf.message import DecodeError, Message

from tinysns.rpc.errors import CallFailed

M = TypeVar("M", bound=Message)

Context: TypeAlias = "grpc.aio.ServicerContext[bytes, bytes]"


FIRST_MESSAGE_SECONDS = 60.0


async def receive_first(context: Context) -> bytes | None:
    """Return the first message of the client's stream, or None if the client has closed its side.

    Raise CallFailed if neither happens within `FIRST_MESSAGE_SECONDS`.
    """
    try:
        async with asyncio.timeout(FIRST_MESSAGE_SECONDS):
            return await receive(context)
    except TimeoutError:
        sentence = f"this stream said nothing for {FIRST_MESSAGE_SECONDS:g} s; open one when there is something to say"
        raise CallFailed(grpc.StatusCode.DEADLINE_EXCEEDED, "SILENT", sentence) from None


async def receive(context: Context) -> bytes | None:
    """Return the next message of the client's stream, or None if the client has closed its side."""
    raw = await context.read()
    return None if cast(object, raw) is grpc.aio.EOF else raw  # the type stubs do not mention EOF


def parse(kind: type[M], data: bytes) -> M:
    """Parse `data`. Raise CallFailed if it is malformed."""
    try:
        return kind.FromString(data)
    except DecodeError:
        raise CallFailed(
            grpc.StatusCode.INVALID_ARGUMENT,
            "BROKEN_MESSAGE",
            f"what was sent is not a {kind.DESCRIPTOR.full_name} whose texts are valid UTF-8; send UTF-8, with stubs"
            " made from the service's own proto file",
        ) from None
