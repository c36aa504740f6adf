"""Try a call on one master after the other, until one answers.

A failed call goes to each connected master once, without a pause. When all have failed it, the client connects to one
more master, and pauses as backoff.py says. An overloaded master sets the pause itself. Timeouts also grow within a
round, because a round gets longer with the number of hosts.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from typing import TypeVar

import grpc

from tinysns.client._links import timing
from tinysns.client._links.backoff import Backoff
from tinysns.client._links.link import Link
from tinysns.client._links.masters import Masters
from tinysns.client.errors import CursorAhead, Definite, Unreachable
from tinysns.client.waits import Waiting
from tinysns.rpc.bearer import bearer
from tinysns.rpc.failures import info, retry_seconds
from tinysns.runtime.tasks import cancelled_from_outside

Q = TypeVar("Q")
A = TypeVar("A")

CALL_ERRORS = (grpc.aio.AioRpcError, asyncio.CancelledError)
"""How a call fails. It raises CancelledError if its link is lost."""

# Errors that all masters would return.
_FINAL = (
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.FAILED_PRECONDITION,
    grpc.StatusCode.UNIMPLEMENTED,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
)

# The part of its deadline for which a change waits for a member. A try that the deadline cuts off is indefinite.
_WAITING_SHARE = 0.5


class Tries:
    """The tries of one read, timeline or session. `only`: use only these masters."""

    def __init__(self, masters: Masters, waiting: Waiting, only: Collection[str] = ()) -> None:
        self._masters, self._waiting, self._only = masters, waiting, only
        self.backoff = Backoff(timing.CALL_PAUSES_SECONDS)
        self.avoid = set[Link]()
        """The links that have failed in this round. An answer does not clear it, so a flapping master causes pauses."""

    async def failed(self, link: Link, error: BaseException | None) -> None:
        """Record one of CALL_ERRORS, or None if the master has ended the call. Wait until the next try is due.

        Raise the error again if it is the cancellation of this task.
        """
        asked_seconds = 0.0
        if isinstance(error, grpc.aio.AioRpcError):
            self._waiting.reason = f"{link.address}: {error.details() or error.code().name}"
            asked_seconds = retry_seconds(error)
        elif error is None:
            self._waiting.reason = f"{link.address} ended the stream"
        elif cancelled_from_outside():
            raise error
        else:
            self._waiting.reason = f"{link.address} does not answer"
            if link.ready:
                self.backoff.timed_out()
        self.avoid = {earlier for earlier in self.avoid if earlier.ready} | {link}
        is_round_over = self.avoid.issuperset(self._masters.connected(self._only))
        if is_round_over:
            self.avoid = {link}
        if asked_seconds:
            loop = asyncio.get_running_loop()
            end = loop.time() + asked_seconds
            while link.ready and loop.time() < end:
                await self._masters.changed(end - loop.time())
        elif is_round_over:
            self._masters.dial_another(self._only)
            await self._masters.changed(self.backoff.failed(self._masters.route.crowd_seconds))


class Refusals:
    """The failed tries of a change that needs all members, which decide whether its error is definite."""

    def __init__(self, deadline_seconds: float) -> None:
        self._give_up = asyncio.get_running_loop().time() + deadline_seconds * _WAITING_SHARE
        self._may_have_applied = False

    def note(self, error: BaseException) -> None:
        """Raise Definite if a member stays down, or Unreachable if an earlier try may have taken effect."""
        if not isinstance(error, grpc.aio.AioRpcError):
            self._may_have_applied = True
            return
        reason, is_definite = info(error)
        self._may_have_applied |= not is_definite and reason != "UNIMPLEMENTED"
        if reason == "MEMBER_DOWN" and asyncio.get_running_loop().time() > self._give_up:
            kind = Unreachable if self._may_have_applied else Definite
            raise kind(error.details() or reason) from error


def raise_if_final(error: BaseException) -> None:
    """Raise Definite, caused by the error of a read, if all masters would return that error."""
    if isinstance(error, grpc.aio.AioRpcError):
        reason, _ = info(error)
        if error.code() in _FINAL or reason == "TOO_LONG":  # "overloaded" has the same code, but is not final
            kind = CursorAhead if reason == "CURSOR_AHEAD" else Definite
            raise kind(error.details() or error.code().name) from error


async def read(
    masters: Masters,
    waiting: Waiting,
    method: Callable[[grpc.aio.Channel], grpc.aio.UnaryUnaryMultiCallable[Q, A]],
    request: Q,
    try_seconds: float,
    token: str = "",
    on_error: Callable[[BaseException], None] = lambda _: None,
) -> A:
    """Return the first answer. This never gives up, so the caller must set a deadline.

    Raise Definite if all masters would return the same error; its cause is the error of the master. `on_error` gets
    the error of each failed try, and may raise.
    """
    newer: list[str] = []  # after a master has not known the method: those that may run a newer release
    tries = Tries(masters, waiting, newer)
    while True:
        link = await masters.pick_for_read(tries.avoid, newer)
        try:
            return await answer_of(method(link.channel)(request, metadata=bearer(token)), link, try_seconds)
        except CALL_ERRORS as e:
            if isinstance(e, grpc.aio.AioRpcError) and e.code() is grpc.StatusCode.UNIMPLEMENTED:
                newer[:] = [a for a in masters.route.order if a != link.address and (a in newer or not newer)]
                if newer:
                    continue
            on_error(e)
            raise_if_final(e)
            await tries.failed(link, e)


async def answer_of(call: grpc.aio.UnaryUnaryCall[Q, A], link: Link, try_seconds: float) -> A:
    """Return the answer to a read. Raise one of CALL_ERRORS.

    Wait as long as the master runs, and check that every `try_seconds`. Another master would need the same time.
    """
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def probe() -> None:
        nonlocal timer
        link.probe()
        timer = loop.call_later(try_seconds, probe)

    timer = loop.call_later(try_seconds, probe)
    try:
        with link.carrying(call):
            return await call
    finally:
        timer.cancel()
