"""The budget of a server for its clients' messages, on all ports and for all methods. room.py divides it among them.

| part     | what it counts                                          | without room                                  |
|----------|---------------------------------------------------------|-----------------------------------------------|
| uploads  | a unary request that is arriving, at the largest size   | it is not read, so flow control stops it      |
| requests | a request that has arrived, until it is served          | it waits, and its stream is not read further  |
| replies  | a reply or a page of a timeline, until it is sent       | it is dropped, and made again in its turn     |
| sends    | the message of a stream, while gRPC has a copy of it    | it waits                                      |

Each part has its own room, so that what waits in one part never keeps the next one from draining it. A message of up to
SHORT_BYTES counts only as an upload, because its call takes more memory than that. gRPC reveals the size of a request
only at its end, so most uploads count for far too much, and each connection may have one whatever the others do.

CallEnds counts unary messages, and handlers count those of streams. They find the budget through their task's context.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Any

import grpc

from tinysns.rpc.failures import AnyContext, CallFailed
from tinysns.rpc.room import Claim, NoRoom, Room

SHORT_BYTES = 16 * 1024
# Fits the largest batch of posts (domain/names.py) in its encoded form. A call with a longer message fails with
# RESOURCE_EXHAUSTED, because parsing it would block the event loop.
MAX_RECEIVED_BYTES = 1024 * 1024
UPLOADS_BYTES = 384 * 1024 * 1024  # a connection gets a fifth, which is enough to fill a line with a long round trip
REQUESTS_BYTES = 48 * 1024 * 1024  # less than the writes that consensus accepts, so that they wait instead of failing
REPLIES_BYTES = 96 * 1024 * 1024  # more than the budget of timelines, which first makes their pages short
SENDS_BYTES = 32 * 1024 * 1024
# A queue that serves its oldest call first would get to each one just before its deadline. So a unary call waits only
# for this share of its time, or else for MAX_WAIT_SECONDS, which is that share of the published deadline. Without a
# deadline, the only claim of a connection waits for as long as it takes, because course clients do not retry.
_WAIT_SHARE = 2 / 3
MAX_WAIT_SECONDS = 10
MAX_WAITING_CLAIMS = 8_000  # of one connection, so that it leaves most of a port's calls to the others
_RETRY_SECONDS = 1.0


class Budget:
    def __init__(self) -> None:
        self.uploads = Room(UPLOADS_BYTES, admits_all=True)
        self.requests, self.replies, self.sends = Room(REQUESTS_BYTES), Room(REPLIES_BYTES), Room(SENDS_BYTES)


class Call:
    """The part of the budget that one call uses. Creating it makes it the call of the current task and its children."""

    __slots__ = ("_reply", "budget", "peer")

    def __init__(self, budget: Budget, peer: str) -> None:
        self.budget, self.peer = budget, peer
        self._reply: Claim | None = None
        _current.set(self)

    @property
    def reply(self) -> Claim:
        """The claim of a unary reply. It ends with gRPC's task, which sends the reply after the handler returns."""
        if self._reply is None:
            claim = self._reply = Claim(self.budget.replies, self.peer)
            task = asyncio.current_task()
            assert task is not None
            task.add_done_callback(lambda _: claim.set(0))
        return self._reply

    async def with_room(self, make: Callable[[], Awaitable[Any]], context: AnyContext) -> Any:
        """Return the reply of `make`, once it has room. Only reads have long replies, so `make` can run again."""
        while True:
            try:
                reply = await make()
                if isinstance(reply, bytes) and len(reply) > SHORT_BYTES:
                    self.reply.require(len(reply))
            except NoRoom as e:
                reply, size_bytes = None, e.size_bytes
            else:
                if self._reply is not None:
                    self._reply.set(len(reply))
                    self._reply.awaits_peer = True
                return reply
            await wait_in_time(self.reply, size_bytes, context, definite=True)


_current = ContextVar[Call | None]("call", default=None)


async def wait_in_time(claim: Claim, size_bytes: int, context: AnyContext, *, definite: bool) -> None:
    """Wait for the room of a unary message. Raise CallFailed if that takes too much of the call's time."""
    left_seconds, patience_seconds = context.time_remaining(), None if claim.is_alone else MAX_WAIT_SECONDS
    try:
        if claim.waiting_ahead >= MAX_WAITING_CLAIMS:
            raise TimeoutError
        async with asyncio.timeout(patience_seconds if left_seconds is None else _WAIT_SHARE * left_seconds):
            await claim.wait_for(size_bytes)
    except TimeoutError:
        sentence = "too many long messages wait at this server; start fewer calls at once, and read their replies"
        raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", sentence, _RETRY_SECONDS, definite) from None


def require_for_reply(size_bytes: int) -> None:
    """Claim room for a unary reply or its parts before they are made or kept. Raise NoRoom, which restarts the call."""
    if size_bytes > SHORT_BYTES and (call := _current.get()):
        call.reply.require(size_bytes)


def claim_for_requests() -> Claim:
    """Return a claim for a request of the current stream, until it is served."""
    call = _current.get()
    return Claim(call.budget.requests, call.peer) if call else Claim(Room(REQUESTS_BYTES), "")


def claim_for_replies() -> Claim:
    """Return a claim for what waits until the client of the current stream reads it."""
    call = _current.get()
    return Claim(call.budget.replies if call else Room(REPLIES_BYTES), call.peer if call else "", awaits_peer=True)


def write(context: AnyContext, message: bytes) -> Awaitable[None]:
    """Send a message on the current stream. This is no coroutine function, because every delivery calls it."""
    return context.write(message) if len(message) <= SHORT_BYTES else _write_long(context, message)


async def _write_long(context: AnyContext, message: bytes) -> None:
    call = _current.get()
    claim = Claim(call.budget.sends if call else Room(SENDS_BYTES), call.peer if call else "", awaits_peer=True)
    await claim.wait_for(len(message))
    try:
        await context.write(message)
    finally:
        claim.set(0)
