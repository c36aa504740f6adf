"""Whether a master keeps losing the link to its leader.

A network that drops large packets lets a link open, and blocks it at the first large entry. The link ends after its
timeout, and opens again at once. The master has a leader much of the time, but its log stands still.

A *return* is a leader that is back in the same term after a long absence. Kills and restarts cause none, because they
end the term. A late leader causes none: it is back soon, or the voters replace it. The link is unstable after `RETURNS`
returns in a row, each within the window of the one before. It is stable again after one window without a return.

The ends of links cannot be counted instead. The native member drops that event if the next link opens at once.
"""

from dataclasses import dataclass, replace

RETURNS = 3
MIN_ABSENCE_SECONDS = 0.4  # a blocked link ends at least 0.6 s after the master has dropped its silent leader
_TIMEOUTS_IN_WINDOW = 3  # a blocked link returns after one timeout, and a busy machine adds to that


@dataclass(frozen=True, slots=True)
class LeaderLink:
    """The link to the leader of one term. Times are seconds of a monotonic clock."""

    timeout_seconds: float  # a link that receives nothing for this long ends
    leader: int = 0
    term: int = 0
    returns: int = 0
    returned_at: float = 0.0

    def found(self, leader: int, term: int, absence_seconds: float, now: float) -> "LeaderLink":
        """The master has found this leader, after it had none for `absence_seconds`."""
        if term != self.term:
            return LeaderLink(self.timeout_seconds, leader, term)
        if absence_seconds < MIN_ABSENCE_SECONDS:
            return self
        return replace(self, returns=self.returns + 1 if self._has_just_returned(now) else 1, returned_at=now)

    def is_unstable(self, now: float) -> bool:
        return self.returns >= RETURNS and self._has_just_returned(now)

    def _has_just_returned(self, now: float) -> bool:
        return now - self.returned_at < _TIMEOUTS_IN_WINDOW * self.timeout_seconds
