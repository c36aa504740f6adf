"""The retry policy of the client, for calls, links and routers alike.

Pauses double with each failure, and have jitter. In a crowd, they grow until all clients together stay within a budget
of retries for each second (domain/pace.py). Timeouts double as well, so that a slow server gets the time that it needs.
"""

import random

from tinysns.client._links import timing
from tinysns.domain import pace


class Backoff:
    """The failures in a row of one activity. `pauses_seconds`: the first pause, and the longest one outside a crowd."""

    def __init__(self, pauses_seconds: tuple[float, float]) -> None:
        self._first_seconds, self._longest_seconds = pauses_seconds
        self._growth = 1
        self._timeouts = 0

    @property
    def timeout_factor(self) -> int:
        return min(max(self._growth, 1 << self._timeouts // 2), timing.MAX_TIMEOUT_FACTOR)

    def succeeded(self) -> None:
        """Start again with the first pause. Only an answer is a success, however long a try has lasted."""
        self._growth, self._timeouts = 1, 0

    def timed_out(self) -> None:
        """Count a try without an answer. One server may hang; if two are silent, the timeout is probably too short."""
        self._timeouts = min(self._timeouts + 1, 32)

    def failed(self, crowd_seconds: float = 0.0) -> float:
        """Count a failure, and return the seconds to wait before the next try."""
        seconds = min(self._first_seconds * self._growth, max(self._longest_seconds, crowd_seconds))
        self._growth = min(2 * self._growth, 1 << 16)
        return seconds * random.uniform(0.5, 1.5)


def turn_in_crowd(crowd_seconds: float) -> float:
    """Return the delay for work that can wait, and that all clients would otherwise do at this moment."""
    return random.uniform(pace.failover_seconds(crowd_seconds), crowd_seconds)
