"""Try a call on one master after the other, until one answers.

A failed call goes to each connected master once, without a pause. When all have failed it, the client connects to one
more master, and pauses as backoff.py says. An overloaded master sets the pause itself. Timeouts also grow within a
round, because a round gets longer with the number of hosts.
"""

import asyncio
from collections.abc import Collection

import grpc

from tinysns.client._links import timing
from tinysns.client._links.backoff import Backoff
from tinysns.client._links.link import Link
from tinysns.client._links.masters import Masters
from tinysns.client._links.stream import Failure, Late
from tinysns.client.errors import Definite, Reason, Unreachable, UpgradeNeeded, definite
from tinysns.client.waits import Waiting
from tinysns.rpc.failures import info, retry_seconds

_DENYING = grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED
# Errors that all masters would return.
_FINAL = (
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.FAILED_PRECONDITION,
    *_DENYING,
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

    async def failed(self, link: Link, error: Failure) -> None:
        """Record a failed try, and wait until the next one is due."""
        asked_seconds = 0.0
        if isinstance(error, grpc.aio.AioRpcError):
            self._waiting.reason = f"{link.address}: {error.details() or error.code().name}"
            asked_seconds = retry_seconds(error)
        else:
            self._waiting.reason = f"{link.address} {error}"
            if isinstance(error, Late):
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


def raise_if_final(error: Failure) -> None:
    """Raise Definite, caused by the error of a read, if all masters would return that error."""
    if refusal := too_old(error):
        raise refusal from error
    if isinstance(error, grpc.aio.AioRpcError):
        reason, _ = info(error)
        if error.code() in _FINAL or reason == "TOO_LONG":  # "overloaded" has the same code, but is not final
            other = Reason.DENIED if error.code() in _DENYING else Reason.INVALID
            raise definite(Reason.__members__.get(reason, other), error.details() or error.code().name) from error


def too_old(error: Failure) -> UpgradeNeeded | None:
    """Return the error for a master that does not know a call of this library."""
    if isinstance(error, grpc.aio.AioRpcError) and error.code() is grpc.StatusCode.UNIMPLEMENTED:
        return UpgradeNeeded("the servers are too old for this client; upgrade all of them to release 0.3.0 or later")
    return None
