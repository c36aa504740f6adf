"""The two measures of what a fault costs a client.

A *wait* lasts from the sending of a post until it, or a later one, is acknowledged or has arrived.

    downtime   from the signal until the end of the first wait that began after it. Only the probe's posts count,
               because it has one in flight and sends the next at once. For a fault that lasts, long waits are added.
    gap        the longest time between two successes of a client that tries all the time. It includes the interval of
               that client, and everything else that slowed the machine down in that time.

Reports lead with the downtime. The gap of a busy client mostly measures the machine, and misses posts that are slow but
steady. A sham, which is signal 0, shows what the measure itself costs.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from statistics import median
from typing import NamedTuple

NEVER = 1 << 62
NS_PER_MS = 1_000_000
LONG_WAIT_FACTOR = 5  # of the median wait without a fault


class Wait(NamedTuple):
    began_ns: int
    ended_ns: int  # NEVER: the history ends before


def downtime_ms(waits: Iterable[tuple[int, int]], signal_ns: int, error_ns: int = 0) -> float | None:
    """Return the time from a signal until the first wait that began after it had ended; None if there is none.

    `error_ns`: how much later the signal may have come.
    """
    ended_ns = next((ended_ns for began_ns, ended_ns in waits if began_ns >= signal_ns + error_ns), NEVER)
    return None if ended_ns == NEVER else (ended_ns - signal_ns) / NS_PER_MS


def added_downtime_ms(
    waits: Sequence[Wait], signal_ns: int, error_ns: int, end_ns: int, of_author: Sequence[Wait] = ()
) -> float | None:
    """Return `downtime_ms`, plus the later time until `end_ns` in which a post waited long.

    The waits before the signal show what is long. `of_author`: they also count for a follower, because an author that
    waits for an acknowledgement sends nothing.
    """
    if (total_ms := downtime_ms(waits, signal_ns, error_ns)) is None:
        return None
    usual_ns = median([ended_ns - began_ns for began_ns, ended_ns in waits if ended_ns < signal_ns] or [0])
    counted_ns = signal_ns + round(total_ms * NS_PER_MS)  # until here
    for began_ns, ended_ns in sorted((*waits, *of_author)):
        if began_ns < end_ns and ended_ns > counted_ns and ended_ns - began_ns > LONG_WAIT_FACTOR * usual_ns:
            if ended_ns == NEVER:
                return None
            total_ms += (ended_ns - max(began_ns, counted_ns)) / NS_PER_MS
            counted_ns = ended_ns
    return total_ms


def longest_ns(successes: Sequence[int], begin_ns: int, end_ns: int, *, within: Sequence[int] | None = None) -> int:
    """Return the length of the `longest_span`."""
    begin, end = longest_span(successes, begin_ns, end_ns, within=within)
    return end - begin


def longest_span(
    successes: Sequence[int], begin_ns: int, end_ns: int, *, within: Sequence[int] | None = None
) -> tuple[int, int]:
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
    return max(spans, key=lambda span: span[1] - span[0], default=(begin_ns, begin_ns))
