"""Create and read gRPC errors that carry google.rpc.ErrorInfo, which tells the client how to react.

A definite failure had no effect. An indefinite one may have had an effect. Clients retry such a write only with the
same key, or session and number.
"""

from collections.abc import Iterator
from typing import Any, NoReturn, TypeAlias

import grpc
from google.protobuf import any_pb2
from google.rpc import error_details_pb2, status_pb2
from grpc_status import rpc_status

from tinysns.domain.writes import NO_SPACE_SENTENCE, Follow, Outcome, SignUp, Unfollow, Write, user_of

DOMAIN = "tinysns"
DEFINITE, INDEFINITE = "definite", "indefinite"

AnyContext: TypeAlias = "grpc.aio.ServicerContext[Any, Any]"


class CallFailed(Exception):
    """An error that ends a call with this gRPC status.

    `reason`: for programs. The text of the exception is for people.
    `retry_seconds`: how long the client must wait before a retry.
    `definite`: whether the call had no effect; None if only its handler knows.
    """

    def __init__(
        self,
        code: grpc.StatusCode,
        reason: str,
        sentence: str,
        retry_seconds: float | None = None,
        definite: bool | None = None,
    ) -> None:
        super().__init__(sentence)
        self.code = code
        self.reason = reason
        self.retry_seconds = retry_seconds
        self.definite = definite

    def status(self, *, definite: bool) -> status_pb2.Status:
        """Return the status with its details. `definite` applies only if the error does not have this value itself."""
        effect = DEFINITE if (definite if self.definite is None else self.definite) else INDEFINITE
        status = status_pb2.Status(code=self.code.value[0], message=str(self))
        found = error_details_pb2.ErrorInfo(reason=self.reason, domain=DOMAIN, metadata={"effect": effect})
        status.details.add().Pack(found)
        if self.retry_seconds is not None:
            retry = error_details_pb2.RetryInfo()
            retry.retry_delay.FromMilliseconds(int(1000 * self.retry_seconds))
            status.details.add().Pack(retry)
        return status

    async def end(self, context: AnyContext, *, definite: bool) -> NoReturn:
        """End the call with `status`."""
        await context.abort_with_status(rpc_status.to_status(self.status(definite=definite)))
        raise AssertionError("abort_with_status does not return")


def unknown_user(user: str) -> CallFailed:
    """Return the error for a user that has never logged in."""
    return CallFailed(
        grpc.StatusCode.NOT_FOUND, "UNKNOWN_USER", f"there is no user {user[:80]!r}; log in with that name first"
    )


def denied(user: str) -> CallFailed:
    """Return the error for the use of a registered name without its token."""
    sentence = f"the name {user[:80]!r} is registered; send its token, or use another name"
    return CallFailed(grpc.StatusCode.PERMISSION_DENIED, "DENIED", sentence)


def name_taken(user: str) -> CallFailed:
    return CallFailed(grpc.StatusCode.ALREADY_EXISTS, "NAME_TAKEN", f"the name {user!r} is taken; choose another one")


def rejection(write: Write, outcome: Outcome) -> CallFailed | None:
    """Return the error for this outcome of a write, or None if the outcome is no error."""
    user = user_of(write)
    target = write.target if isinstance(write, (Follow, Unfollow)) else None
    match outcome:
        case Outcome.UNKNOWN_USER:
            users = f"{user!r} or {target!r}" if target else repr(user)
            code, sentence = grpc.StatusCode.NOT_FOUND, f"{users} has never logged in"
        case Outcome.ALREADY_FOLLOWING:
            code, sentence = grpc.StatusCode.ALREADY_EXISTS, f"{user!r} follows {target!r} already"
        case Outcome.NOT_FOLLOWING:
            code, sentence = grpc.StatusCode.NOT_FOUND, f"{user!r} does not follow {target!r}"
        case Outcome.INVALID_TARGET:
            code = grpc.StatusCode.INVALID_ARGUMENT
            sentence = f"{user!r} cannot unfollow {target!r}: every user follows itself"
        case Outcome.NO_SPACE:
            code, sentence = grpc.StatusCode.RESOURCE_EXHAUSTED, NO_SPACE_SENTENCE
        case Outcome.WELCOME_BACK if isinstance(write, SignUp):
            return name_taken(user)
        case Outcome.DENIED:
            return denied(user)
        case _:
            return None
    return CallFailed(code, outcome.name, sentence)


def passed_on(error: grpc.aio.AioRpcError) -> CallFailed:
    """Convert the error of a call to another process, to end a call here in the same way."""
    reason, definite = info(error)
    return CallFailed(error.code(), reason, error.details() or reason, retry_seconds(error) or None, definite)


async def abort(
    context: AnyContext,
    code: grpc.StatusCode,
    reason: str,
    sentence: str,
    *,
    definite: bool = True,
    retry_seconds: float | None = None,
) -> NoReturn:
    """End the call with an error. CallFailed describes the parameters."""
    await CallFailed(code, reason, sentence, retry_seconds).end(context, definite=definite)


def info(error: grpc.aio.AioRpcError) -> tuple[str, bool]:
    """Return (reason, definite) of a failed call. An error without our details counts as indefinite."""
    found = error_details_pb2.ErrorInfo()
    for detail in _details(error):
        if detail.Unpack(found) and found.domain == DOMAIN:
            return found.reason, found.metadata.get("effect") == DEFINITE
    return error.code().name, False


def retry_seconds(error: grpc.aio.AioRpcError) -> float:
    """Return how long the service asks the client to wait before a retry; 0 if it does not ask."""
    found = error_details_pb2.RetryInfo()
    return next((found.retry_delay.ToMilliseconds() / 1000 for d in _details(error) if d.Unpack(found)), 0.0)


def _details(error: grpc.aio.AioRpcError) -> Iterator[any_pb2.Any]:
    for key, value in error.trailing_metadata() or ():
        if key == "grpc-status-details-bin":
            yield from status_pb2.Status.FromString(value if isinstance(value, bytes) else value.encode()).details
