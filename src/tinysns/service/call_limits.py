"""Time limits and errors that all calls of the service share."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext

import grpc

from tinysns.domain.names import Refused
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.rpc.budget import require_for_reply
from tinysns.rpc.channels import MAX_MESSAGE_BYTES
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context

# A full master needs about this time to commit the writes that wait there.
OVERLOADED_RETRY_SECONDS = 0.2


def failed(error: NotServing | Overloaded | Refused, *, definite: bool | None = None) -> CallFailed:
    """Return the error that ends the call. `definite` applies to NotServing only; see CallFailed."""
    match error:
        case NotServing():
            return CallFailed(grpc.StatusCode.UNAVAILABLE, "NOT_SERVING", str(error), definite=definite)
        case Overloaded():  # for calls with one write; streams use `overloaded`
            return overloaded(error, definite=True)
        case _:
            return CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "REFUSED", str(error))


def time_limit(context: "Context | None", hold_seconds: float | None) -> AbstractAsyncContextManager[None]:
    """Raise NotServing if the block takes longer than `hold_seconds`. If the call has a deadline, only that applies."""
    has_deadline = context is not None and context.time_remaining() is not None
    return nullcontext() if hold_seconds is None or has_deadline else _limited(hold_seconds)


@asynccontextmanager
async def _limited(seconds: float) -> AsyncIterator[None]:
    try:
        async with asyncio.timeout(seconds):
            yield
    except TimeoutError:
        raise timed_out(seconds) from None


def overloaded(error: Overloaded, *, definite: bool) -> CallFailed:
    """Return the error for a refused write. Set `definite` to False if the call has other writes in flight."""
    return CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", str(error), OVERLOADED_RETRY_SECONDS, definite)


def timed_out(seconds: float) -> NotServing:
    """Return the error for a call that was not done within its time limit."""
    return NotServing(f"this call was not done within {seconds:g} s; try again, on another master if you know one")


def joined_if_fitting(*parts: bytes | None) -> bytes:
    """Join serialised parts into one message. Raise CallFailed if one is None or all are too long, or NoRoom."""
    fitting = [part for part in parts if part is not None]
    if len(fitting) < len(parts) or sum(map(len, fitting)) > MAX_MESSAGE_BYTES:
        raise CallFailed(
            grpc.StatusCode.RESOURCE_EXHAUSTED,
            "TOO_LONG",
            f"the answer does not fit into a message of {MAX_MESSAGE_BYTES} bytes: there are too many users and follows"
            " for this call; read them in pages, with GetUsers or `sns list`",
        )
    require_for_reply(sum(map(len, fitting)))
    return b"".join(fitting)
