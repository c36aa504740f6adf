"""The measures of what a fault costs one client.

A *wait* lasts from the start of a call until its answer, or from the sending of a post until it, or a later one, is
acknowledged or has arrived.

    downtime       from a kill until the end of the first wait that began after it. Only the probe's posts count,
                   because it has one in flight and sends the next at once. A sham, which is signal 0, shows what the
                   measure itself costs.
    longest wait   for every fault, and for the time between two faults.
    usual wait     shows whether a client recovers while a fault lasts.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from statistics import median
from typing import NamedTuple

NEVER = 1 << 62
NS_PER_MS = 1_000_000
_INSTANTS = 101  # from which a usual wait is taken


class Wait(NamedTuple):
    began_ns: int
    ended_ns: int  # NEVER: the history ends before

    @property
    def ms(self) -> float:
        return (self.ended_ns - self.began_ns) / NS_PER_MS

    def or_until(self, end_ns: int) -> "Wait":
        """Return this wait, with an end if it has none."""
        return Wait(self.began_ns, end_ns) if self.ended_ns == NEVER else self


def downtime_ms(waits: Iterable[tuple[int, int]], signal_ns: int, error_ns: int = 0) -> float | None:
    """Return the time from a signal until the first wait that began after it had ended; None if there is none.

    `error_ns`: how much later the signal may have come.
    """
    ended_ns = next((ended_ns for began_ns, ended_ns in waits if began_ns >= signal_ns + error_ns), NEVER)
    return None if ended_ns == NEVER else (ended_ns - signal_ns) / NS_PER_MS


def longest_ms(waits: Iterable[Wait], begin_ns: int, end_ns: int) -> float | None:
    """Return the longest wait that overlaps this time; None if there is none."""
    overlapping = (wait for wait in waits if wait.began_ns < end_ns and wait.ended_ns > begin_ns)
    return max((wait.or_until(end_ns).ms for wait in overlapping), default=None)


def longest_between_ms(waits: Sequence[Wait], healthy_ns: int, fault_ns: int) -> float | None:
    """Return the longest wait between two faults, without the time for which either can be the cause."""
    begin_ns = settled_ns(waits, healthy_ns)
    cut = (Wait(max(wait.began_ns, begin_ns), min(wait.ended_ns, fault_ns)) for wait in waits)
    return max((wait.ms for wait in cut if wait.ms > 0), default=None)


def settled_ns(waits: Iterable[Wait], at_ns: int) -> int:
    """Return when the waits that were open at an instant had ended."""
    return max((wait.ended_ns for wait in waits if wait.began_ns < at_ns < wait.ended_ns), default=at_ns)


def usual_ms(waits: Iterable[Wait], begin_ns: int, end_ns: int) -> float | None:
    """Return the median of the waits that were open, or next, at evenly spread instants; None if there are none.

    The median of all waits would hide outages, because a client that waits makes few calls.
    """
    found, later = [], (wait for wait in waits if wait.began_ns < end_ns)
    wait = next(later, None)
    for n in range(_INSTANTS):
        while wait and wait.ended_ns <= begin_ns + (end_ns - begin_ns) * n // _INSTANTS:
            wait = next(later, None)
        if wait:
            found.append(wait.or_until(end_ns).ms)
    return median(found) if found else None


def longest_ns(successes: Sequence[int], begin_ns: int, end_ns: int, *, within: Sequence[int] | None = None) -> int:
    """Return the longest span between neighbours in `successes` that overlaps the time from `begin_ns` to `end_ns`.

    Without a success before `begin_ns`, the first span begins there. Without one after `end_ns`, the last span ends
    there. With `within`, only spans that contain one of these instants count. Both sequences are sorted.
    """
    first = max(0, bisect_right(successes, begin_ns) - 1)
    last = bisect_left(successes, end_ns)
    points = list(successes[first : last + 1])
    if not points or points[0] > begin_ns:
        points.insert(0, begin_ns)
    if points[-1] < end_ns:
        points.append(end_ns)
    spans: Iterator[tuple[int, int]] = pairwise(points)
    if within is not None:
        spans = ((a, b) for a, b in spans if bisect_left(within, b) > bisect_right(within, a))
    return max((b - a for a, b in spans), default=0)
