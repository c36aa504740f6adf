"""How sessions expire below the level WHOLE_DAY, where members must decide as release 0.9.0 does.

There, a session expires after LIFETIME_ENTRIES log entries, or when it is the least recently used of too many.
"""

from collections import OrderedDict
from collections.abc import Iterable

LIFETIME_ENTRIES = 1_000_000
MAX_SESSIONS = 100_000


class SessionLimit:
    """The index of the entry that has last used each session, least recently used first."""

    def __init__(self, used_indexes: Iterable[tuple[int, int]]) -> None:
        self._used_indexes = OrderedDict(used_indexes)

    def use(self, session: int, entry_index: int) -> None:
        self._used_indexes[session] = entry_index
        self._used_indexes.move_to_end(session)

    def drop_excess(self, forgotten_index: int) -> tuple[list[int], int]:
        """Drop the sessions beyond MAX_SESSIONS. Return them, and the new `Sessions.forgotten_index`.

        Sessions that the same entry used last are dropped together, because their order is not stored.
        """
        dropped: list[int] = []
        for session, used_index in self._used_indexes.items():
            if len(self._used_indexes) - len(dropped) <= MAX_SESSIONS and used_index > forgotten_index:
                break
            forgotten_index = max(forgotten_index, used_index)
            dropped.append(session)
        for session in dropped:
            del self._used_indexes[session]
        return dropped, forgotten_index
