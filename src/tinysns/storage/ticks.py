"""The age of log entries, which all members agree on although none trusts a clock.

A master proposes the next tick once it has seen the previous one for TICK_SECONDS (replication/ticker.py), and only
the first proposal of each number counts. An entry that is followed by n + 1 ticks is therefore at least n minutes old.
The time of day plays no part, and an outage or a restart can only make the ticks late.
"""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass

TICK_SECONDS = 60.0
KEPT_TICKS = 24 * 60 + 10  # a day, and a margin for clients whose `Command.since` is some minutes old
TICKS_PER_EXPIRY = 60  # after each expiry, masters scan all sessions


@dataclass(frozen=True, slots=True)
class Tick:
    """The log item that counts a minute."""

    number: int


class Ticks:
    """The ticks of the last day, as rows (number, entry index) in ascending order."""

    def __init__(self, rows: Iterable[tuple[int, int]] = ()) -> None:
        self._rows = deque(rows)

    @property
    def last_number(self) -> int:
        return self._rows[-1][0] if self._rows else 0

    def add(self, entry_index: int) -> int:
        """Add the next tick. Return the log index up to which entries expire with it, or 0."""
        number, expired_index = self.last_number + 1, 0
        self._rows.append((number, entry_index))
        while self._rows[0][0] <= number - KEPT_TICKS:
            old_number, old_index = self._rows.popleft()
            if old_number % TICKS_PER_EXPIRY == 0:
                expired_index = old_index
        return expired_index
