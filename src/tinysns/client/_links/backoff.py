"""The retry policy of the client, for links and routers alike.

Pauses double with each failure, and have jitter. In a crowd, they grow until all clients together stay within a budget
of retries for each second (domain/pace.py).
"""

import random

from tinysns.client._links import timing
from tinysns.domain import pace


class Backoff:
    """The failures in a row of one activity. `pauses_seconds`: the first pause, and the longest one outside a crowd."""

    def __init__(self, pauses_seconds: tuple[float, float]) -> None:
        self._first_seconds, self._longest_seconds = pauses_seconds
        self._growth = 1

    @property
    def timeout_factor(self) -> int:
        """For calls to routers. Masters have timeout.py."""
        return min(self._growth, timing.MAX_TIMEOUT_FACTOR)

    def succeeded(self) -> None:
        """Start again with the first pause. Only an answer is a success, however long a try has lasted."""
        self._growth = 1

    def failed(self, crowd_seconds: float = 0.0) -> float:
        """Count a failure, and return the seconds to wait before the next try."""
        seconds = min(self._first_seconds * self._growth, max(self._longest_seconds, crowd_seconds))
        self._growth = min(2 * self._growth, 1 << 16)
        return seconds * random.uniform(0.5, 1.5)


def turn_in_crowd(crowd_seconds: float) -> float:
    """Return the delay for work that can wait, and that all clients would otherwise do at this moment."""
    return random.uniform(pace.failover_seconds(crowd_seconds), crowd_seconds)
