"""Errors of the client. A definite failure had no effect and will have none. An indefinite one may have an effect.

In case of doubt, a failure is indefinite. Callers may repeat a definite one, and a write that took effect after all
would then take effect twice. The two terms come from jepsen-io/maelstrom.
"""

from collections.abc import Callable, Mapping
from enum import StrEnum
from typing import ClassVar, TypeVarTuple

from tinysns.domain.names import Refused
from tinysns.domain.writes import (
    Outcome,
    Write,
)
from tinysns.rpc.failures import rejection
from tinysns.rpc.reasons import NO_ANSWER, NO_ROUTE, NOT_LISTENING

_Arguments = TypeVarTuple("_Arguments")


class Reason(StrEnum):
    """Why a call failed, for programs. Later releases can add values."""

    INVALID = "INVALID"  # a wrong argument, such as a post that is too long
    UNKNOWN_USER = "UNKNOWN_USER"
    DENIED = "DENIED"  # the name is registered, and the token is wrong or missing
    NOT_REGISTERED = "NOT_REGISTERED"  # a token was verified for a name that has none
    NAME_TAKEN = "NAME_TAKEN"
    ALREADY_FOLLOWING = "ALREADY_FOLLOWING"
    NOT_FOLLOWING = "NOT_FOLLOWING"
    INVALID_TARGET = "INVALID_TARGET"  # users cannot unfollow themselves
    NO_SPACE = "NO_SPACE"
    TOO_LONG = "TOO_LONG"  # the answer does not fit into a message
    CURSOR_AHEAD = "CURSOR_AHEAD"
    RELOAD_NEEDED = "RELOAD_NEEDED"
    UPGRADE_NEEDED = "UPGRADE_NEEDED"
    CLOSED = "CLOSED"  # the timeline is closed
    UNAVAILABLE = "UNAVAILABLE"  # any other definite failure
    UNKNOWN_OUTCOME = "UNKNOWN_OUTCOME"  # any indefinite failure


class SnsError(Exception):
    """A call failed. The text is one sentence for people.

    `reason`: the cause, for programs.
    `posted`: how many posts of `post_all` certainly took effect: the first ones.
    """

    definite: ClassVar[bool]
    reason: Reason = Reason.UNAVAILABLE
    posted: int = 0


class Definite(SnsError):
    """The call had no effect, and will have none."""

    definite = True


class Indefinite(SnsError):
    """The call may have taken effect, or may still do so.

    If it lacks an answer, its session sends it again as soon as a master serves, until the session is closed. So a read
    that does not find a post proves nothing. To repeat a post safely, give it a key from the first try on.
    """

    definite = False
    reason = Reason.UNKNOWN_OUTCOME


class Forgotten(Indefinite):
    """The service has dropped the session, and does not know whether this write took effect."""


class UnknownOutcome(Indefinite):
    """The service runs a newer release, and sent an outcome that this client does not know."""


class Unreachable(Definite):
    """No process answered in time, or the masters are overloaded. Nothing was sent that could take effect.

    `nobody_there`: each router is silent, refuses the connection or is unreachable. The service may be down, or in
    another network.
    """

    nobody_there: bool = False


class CursorAhead(Definite):
    """The cursor is ahead of all posts, so it comes from another cluster or from lost data. Start again from 0."""

    reason = Reason.CURSOR_AHEAD


class ReloadNeeded(Definite):
    """A timeline with `deletions` cannot tell which of its posts are gone.

    Discard them, and either load a page and continue from its `timeline_cursor`, or open a timeline without a cursor.
    """

    reason = Reason.RELOAD_NEEDED


class UpgradeNeeded(Definite):
    """A master runs an older release, which does not have this call, or the cluster has not finished its upgrade."""

    reason = Reason.UPGRADE_NEEDED


class Refusal(Definite):
    """The service rejected the write. `outcome` is the reason."""

    def __init__(self, outcome: Outcome, sentence: str) -> None:
        super().__init__(sentence)
        self.outcome = outcome
        self.reason = Reason.__members__.get(outcome.name, Reason.NAME_TAKEN)  # a login had WELCOME_BACK

    def __reduce__(self) -> tuple[object, ...]:
        """Let pickle pass both arguments, so that the error can leave a process pool."""
        return type(self), (self.outcome, str(self)), self.__dict__


def definite(reason: Reason, sentence: str) -> Definite:
    """Return the error with this reason."""
    error = {kind.reason: kind for kind in (CursorAhead, ReloadNeeded, UpgradeNeeded)}.get(reason, Definite)(sentence)
    error.reason = reason
    return error


def no_router_answers(replies: Mapping[str, str]) -> Unreachable:
    """Return the error for the case that all routers have failed. `replies`: the reason for each address."""
    error = Unreachable(f"no router answers (tried {'; '.join(map(': '.join, replies.items()))})")
    error.nobody_there = {NO_ANSWER, NOT_LISTENING, NO_ROUTE}.issuperset(replies.values())
    return error


def refusal(write: Write, outcome: Outcome) -> Refusal | None:
    """Return the error for this outcome of a write, or None if the outcome is no error."""
    error = rejection(write, outcome)
    return Refusal(outcome, str(error)) if error else None


def require(check: Callable[[*_Arguments], object], *arguments: *_Arguments) -> None:
    """Raise Definite if this check of the service would reject the arguments."""
    try:
        check(*arguments)
    except Refused as e:
        raise definite(Reason.INVALID, str(e)) from None
