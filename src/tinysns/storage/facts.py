"""The users, tokens, follows and sessions, as the rules see them: those in the database, and the uncommitted changes.

Memory holds only the changes and the facts that were used recently. So it does not grow with the data, and a start
loads nothing.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

if TYPE_CHECKING:
    from tinysns.storage.sessions import SessionRecord

K = TypeVar("K")
V = TypeVar("V")

# Of each kind. A look-up in the database takes longer than the rest of a post, so the active authors should fit.
_CACHED_FACTS = 50_000


class Stored(Protocol):
    """The facts at the last commit."""

    def token_of(self, user: str) -> bytes | None:
        """Return the SHA-256 of the user's token: empty if the name is not registered, None if there is no user."""

    def follow_since(self, follow: tuple[str, str]) -> int | None:
        """Return the position at which the follow (user, target) began; None if it is not active."""

    def has_post(self, author: str, position: int) -> bool:
        """Return whether the post has a row. An expired post can still have one."""

    def session(self, session: int) -> "SessionRecord | None":
        """Return the record of the session. An expired session can still have one."""


class NothingStored:
    """The facts of an empty state."""

    def token_of(self, user: str) -> None:
        return None

    def follow_since(self, follow: tuple[str, str]) -> None:
        return None

    def has_post(self, author: str, position: int) -> bool:
        return False

    def session(self, session: int) -> None:
        return None


class Facts(dict[K, V | None]):
    """A cache in front of `look_up`. The value of a fact that does not exist is None.

    It is a dict, because every post reads it. Use only `[]` and `in`: other methods do not look facts up.
    """

    def __init__(self, look_up: Callable[[K], V | None], max_cached: int = 0) -> None:
        self._look_up, self._max_cached = look_up, max_cached

    def __missing__(self, key: K) -> V | None:
        value = self[key] = self._look_up(key)
        return value

    def __contains__(self, key: Any) -> bool:
        return self[key] is not None

    def committed(self) -> None:
        """Limit the memory. Call this only when `look_up` finds all changes."""
        if len(self) > (self._max_cached or _CACHED_FACTS):
            self.clear()
