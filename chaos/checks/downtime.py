"""Computes downtime as clients saw it: the longest time between two successes of a client that tries all the time.

A span counts for a fault if it overlaps the time from the fault until the cluster was healthy again. It may begin
before the fault, by at most the pace of the client. If a machine lacks CPU time, long spans also occur without a fault.
`calm_ms` returns the longest one just before the fault.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise

from chaos.history import CourseHistory, ReaderHistory, VisitorHistory, WriterHistory

_NS_PER_MS = 1e6


def writes_downtime_ms(writers: Sequence[WriterHistory], fault_ns: int, end_ns: int) -> float:
    """Return the longest time between two acknowledgements of one writer."""
    spans_ns = [longest_ns(writer.answered_ns, fault_ns, end_ns) for writer in writers]
    return max(spans_ns, default=0) / _NS_PER_MS


def calm_ms(writers: Sequence[WriterHistory], begin_ns: int, fault_ns: int) -> float:
    """Return the longest time between two acknowledgements of one writer from `begin_ns` until the fault."""
    spans_ns = [
        longest_ns(writer.answered_ns[: bisect_right(writer.answered_ns, fault_ns)], begin_ns, fault_ns)
        for writer in writers
    ]
    return max(spans_ns, default=0) / _NS_PER_MS


def timeline_downtime_ms(
    readers: Sequence[ReaderHistory], writers: Sequence[WriterHistory], fault_ns: int, end_ns: int
) -> float:
    """Return the longest time between two deliveries to one follower, if a post was acknowledged in it."""
    answered_ns = sorted(at for writer in writers for at in writer.answered_ns)
    spans_ns = [
        longest_ns(reader.received_ns, fault_ns, end_ns, within=answered_ns) for reader in readers if reader.live
    ]
    return max(spans_ns, default=0) / _NS_PER_MS


def course_downtime(clients: Sequence[CourseHistory], fault_ns: int, end_ns: int) -> tuple[float | None, bool]:
    """Return the longest time between two new posts at the course client that follows another one; None: none does.

    Also return whether the timeline of one of the two ended in this time.
    """
    follower = next((client for client in clients if client.follows), None)
    if follower is None:
        return None, False
    begin, end = longest_span(list(follower.received_ns.values()), fault_ns, end_ns)
    both = (client for client in clients if client.author in (follower.author, follower.follows))
    ends_ns = (timeline.ended_ns for client in both for timeline in client.timelines if timeline.ended_ns)
    return (end - begin) / _NS_PER_MS, any(min(begin, fault_ns) <= at <= max(end, end_ns) for at in ends_ns)


def reads_downtime_ms(visitors: Sequence[VisitorHistory], fault_ns: int, end_ns: int) -> float:
    """Return the longest time between two answers to one visitor."""
    return max((longest_ns(v.reads_ns, fault_ns, end_ns) for v in visitors), default=0) / _NS_PER_MS


def arrivals_downtime_ms(visitors: Sequence[VisitorHistory], fault_ns: int, end_ns: int) -> float:
    """Return the longest login of a new client that overlaps the time between the fault and its end."""
    arrivals = ((begin, end or end_ns) for visitor in visitors for begin, end in visitor.arrivals_ns)
    waits_ns = [end - begin for begin, end in arrivals if begin < end_ns and end > fault_ns]
    return max(waits_ns, default=0) / _NS_PER_MS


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


def visible_ms(readers: Sequence[ReaderHistory], writers: Sequence[WriterHistory]) -> list[float]:
    """Return how long each post took from its first attempt to each follower."""
    invoked_ns = {write.text: write.invoked_ns for writer in writers for write in writer.writes}
    return [
        (delivery.at_ns - invoked_ns[delivery.text]) / _NS_PER_MS
        for reader in readers
        if reader.live
        for delivery in reader.deliveries
        if delivery.text in invoked_ns
    ]


def acknowledged(writers: Sequence[WriterHistory], begin_ns: int, end_ns: int) -> int:
    """Return how many posts of all writers were acknowledged in this time."""
    times = (writer.answered_ns for writer in writers)
    return sum(bisect_left(answered, end_ns) - bisect_left(answered, begin_ns) for answered in times)
