"""Receive and parse messages in gRPC handlers that get them as bytes."""

import asyncio
from contextlib import suppress
from typing import TypeAlias, TypeVar, cast

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError, Message
from google.protobuf.unknown_fields import UnknownFieldSet

from tinysns.rpc.failures import CallFailed

M = TypeVar("M", bound=Message)

Context: TypeAlias = "grpc.aio.ServicerContext[bytes, bytes]"


FIRST_MESSAGE_SECONDS = 60.0  # a stream without a first message by then ends with DEADLINE_EXCEEDED
# Python repairs a message field by field, on the event loop. Real messages have a few fields.
_MAX_REPAIRED_FIELDS = 100


async def receive_first(context: Context) -> bytes | None:
    """Return the first message of the client's stream, or None if the client has closed its side.

    Raise CallFailed if neither happens within `FIRST_MESSAGE_SECONDS`.
    """
    try:
        async with asyncio.timeout(FIRST_MESSAGE_SECONDS):
            return await receive(context)
    except TimeoutError:
        sentence = f"no first message arrived within {FIRST_MESSAGE_SECONDS:g} s; send it when you open the stream"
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
        raise malformed(kind.DESCRIPTOR.full_name) from None


def parse_replacing(kind: type[M], data: bytes) -> M:
    """Parse `data`, and replace invalid UTF-8 with U+FFFD. Raise CallFailed if it is malformed in another way.

    Course clients cut long lines, also inside a character. A repaired message has only its string fields.
    """
    with suppress(DecodeError):
        return kind.FromString(data)
    try:
        received = UnknownFieldSet(Empty.FromString(data))
    except DecodeError:
        raise malformed(kind.DESCRIPTOR.full_name) from None
    if len(received) > _MAX_REPAIRED_FIELDS:
        raise malformed(kind.DESCRIPTOR.full_name)
    message = kind()
    for index in range(len(received)):
        value = received[index]
        field = kind.DESCRIPTOR.fields_by_number.get(value.field_number)
        if field and field.type == field.TYPE_STRING and isinstance(value.data, bytes):
            text = value.data.decode(errors="replace")
            message.MergeFrom(kind(**{field.name: [text] if field.is_repeated else text}))
    return message


def malformed(expected: str) -> CallFailed:
    sentence = f"cannot parse the message as {expected}; use the service's proto files, and send UTF-8"
    return CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BROKEN_MESSAGE", sentence)
