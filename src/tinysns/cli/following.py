"""Follow and unfollow, with an error that names the user who is unknown. The service does not report which one."""

from contextlib import suppress
from typing import Literal

from tinysns.client import Outcome, Refusal, Session, SnsError


async def change(session: Session, verb: Literal["follow", "unfollow"], user: str, target: str) -> None:
    """Raise SnsError."""
    try:
        await (session.follow if verb == "follow" else session.unfollow)(user, target)
    except Refusal as e:
        if e.outcome is Outcome.UNKNOWN_USER and (name := await _unknown(session, user, target)):
            raise Refusal(e.outcome, f"{name!r} has never logged in; run `sns login {name}` first") from None
        raise


async def _unknown(session: Session, user: str, target: str) -> str:
    """Return the unknown one of the two names; empty if the service does not answer."""
    with suppress(SnsError):
        try:
            await session.unfollow(user, user)  # the service refuses this, but first checks that the user exists
        except Refusal as e:
            return user if e.outcome is Outcome.UNKNOWN_USER else target
    return ""
