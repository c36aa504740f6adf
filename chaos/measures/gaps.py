"""Measures gaps, which budgets limit. A gap is the time between two successes of a client that tries all the time.

It includes the interval of that client, and misses posts that are slow but steady.
"""

from collections.abc import Iterable, Mapping, Sequence

from chaos.measures.downtime import NS_PER_MS, longest_ns
from chaos.measures.waits import ByClient, Client
from chaos.records.history import Histories
from chaos.records.streams import Slices

_Times = Mapping[Client, Sequence[Sequence[int]]]  # the sorted times of each client's successes, in ns


class Successes:
    """The successes of the Python clients that try all the time. Ask for parts of the run in order of time."""

    def __init__(self, seen: Histories) -> None:
        times_ns: dict[Client, Sequence[Iterable[int]]] = {
            Client.WRITES: [(write.answered_ns for write in writer.acknowledged) for writer in seen.writers],
            Client.TIMELINE: [(one.at_ns for one in follower.deliveries) for follower in seen.followers],
            Client.READS: [visitor.reads_ns for visitor in seen.visitors],
        }
        self._slices = {kind: [Slices(one, lambda at: (at, at)) for one in each] for kind, each in times_ns.items()}

    def between(self, begin_ns: int, end_ns: int) -> _Times:
        return {kind: [sorted(one.between(begin_ns, end_ns)) for one in each] for kind, each in self._slices.items()}


def gaps_ms(successes_ns: _Times, begin_ns: int, end_ns: int) -> ByClient:
    """Return the longest gap of each kind of client that overlaps this time."""
    answered_ns = sorted(at_ns for times_ns in successes_ns[Client.WRITES] for at_ns in times_ns)
    found = {}
    for client, several in successes_ns.items():
        within = answered_ns if client is Client.TIMELINE else None  # without posts, no follower misses one
        if gaps_ns := [longest_ns(times_ns, begin_ns, end_ns, within=within) for times_ns in several]:
            found[client] = max(gaps_ns) / NS_PER_MS
    return found
