"""The users, tokens and follows, as the rules see them: those in the database, and the changes since its last commit.

Memory holds only the changes and the facts that were used recently. So it does not grow with the data, and a start
loads nothing.
"""

from collections.abc import Callable
from typing import Generic, Protocol, TypeVar

K = TypeVar("K")
V = TypeVar("V")

# Of each kind. A look-up in the database takes longer than the rest of a post, so the active authors should fit.
_CACHED_FACTS = 50_000


class Stored(Protocol):
    """The facts at the last commit."""

    def token_of(self, user: str) -> bytes | None:
        """Return the SHA-256 of the user's token: empty if the name is not registered, None if there is no user."""

    def follow_since(self, follow: tuple[str, str]) -> int | None:
        """Return the position at which the follow (user, target) began; None if it is not in force."""


class NothingStored:
    """The facts of an empty state."""

    def token_of(self, user: str) -> None:
        return None

    def follow_since(self, follow: tuple[str, str]) -> None:
        return None


class Facts(Generic[K, V]):
    """A mapping in front of `look_up`. The value of a missing key is None."""

    def __init__(self, look_up: Callable[[K], V | None]) -> None:
        self._look_up = look_up
        self._known: dict[K, V | None] = {}

    def __getitem__(self, key: K) -> V | None:
        try:
            return self._known[key]
        except KeyError:
            value = self._known[key] = self._look_up(key)
            return value

    def __setitem__(self, key: K, value: V | None) -> None:
        self._known[key] = value

    def __contains__(self, key: K) -> bool:
        return self[key] is not None

    def committed(self) -> None:
        """Limit the memory. Call this only when `look_up` finds all changes."""
        if len(self._known) > _CACHED_FACTS:
            self._known.clear()
