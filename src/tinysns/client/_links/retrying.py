"""Decide which errors end a call. After any other one, the call goes to the next link that takes it."""

import asyncio

import grpc

from tinysns.client._links.stream import Failure
from tinysns.client.errors import Definite, Reason, Unreachable, UpgradeNeeded, definite
from tinysns.rpc.failures import info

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


class Refusals:
    """The failed tries of a change that needs all members, which decide whether its error is definite."""

    def __init__(self, deadline_seconds: float, *, may_have_applied: bool = False) -> None:
        self._give_up = asyncio.get_running_loop().time() + deadline_seconds * _WAITING_SHARE
        self.may_have_applied = may_have_applied

    def note(self, error: BaseException) -> None:
        """Raise Definite if a member stays down, or Unreachable if an earlier try may have taken effect."""
        if not isinstance(error, grpc.aio.AioRpcError):
            self.may_have_applied = True
            return
        reason, is_definite = info(error)
        self.may_have_applied |= not is_definite and reason != "UNIMPLEMENTED"
        if reason == "MEMBER_DOWN" and asyncio.get_running_loop().time() > self._give_up:
            kind = Unreachable if self.may_have_applied else Definite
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
