"""Turns histories into the waits of each kind of client, and cuts out those around a fault."""

import heapq
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import chain, pairwise

from chaos.measures.downtime import NEVER, Wait
from chaos.records.history import (
    READ_PAUSE_NS,
    CourseHistory,
    Histories,
    ReceiverHistory,
    Result,
    WriterHistory,
    number_of,
)
from chaos.records.streams import Slices


class Client(StrEnum):
    """A kind of client, by its name in report.json."""

    WRITES = "writes"
    COURSE = "course"
    TIMELINE = "timeline"
    READS = "reads"
    ARRIVALS = "arrivals"


ByClient = Mapping[Client, float]  # ms; lacks the kinds that were not measured
Measure = Callable[[Sequence[Wait]], float | None]  # of the waits of one client, in ms


def acknowledgements(writer: WriterHistory) -> Iterator[Wait]:
    """Yield the wait of each post for its acknowledgement. After a failure, it waits for that of a later post."""
    waiting_ns = []
    for write in writer.writes:
        waiting_ns.append(write.waited_since_ns)
        if write.result is Result.OK:
            for began_ns in waiting_ns:
                yield Wait(began_ns, write.answered_ns)
            waiting_ns.clear()
    if waiting_ns:
        yield Wait(waiting_ns[0], NEVER)


def deliveries(writers: Iterable[WriterHistory], follower: ReceiverHistory) -> Iterator[Wait]:
    """Yield the wait of a follower for each acknowledged post."""
    sent = heapq.merge(*(((write.position, write.invoked_ns) for write in writer.acknowledged) for writer in writers))
    return _arrivals(sent, ((delivery.position, delivery.at_ns) for delivery in follower.deliveries))


def course_pairs(seen: Histories) -> list[tuple[CourseHistory, CourseHistory]]:
    """Return (author, follower) for the course clients whose posts are measured."""
    return [(author, one) for author in seen.courses for one in seen.courses if one.follows == author.author]


def _arrivals(sent: Iterable[tuple[int, int]], received: Iterable[tuple[int, int]]) -> Iterator[Wait]:
    """Match (key, time) of posts, by keys that grow. End with the first post that never arrived."""
    arrivals, reached, arrived_ns = iter(received), 0, 0
    for key, sent_ns in sent:
        while reached < key:
            reached, arrived_ns = next(arrivals, (NEVER, NEVER))
        yield Wait(sent_ns, arrived_ns)
        if arrived_ns == NEVER:
            return


@dataclass(frozen=True, slots=True)
class Excerpt:
    """What the clients saw in a part of a run. Each kind has one list for each of its clients, in order of time."""

    waits: Mapping[Client, Sequence[Sequence[Wait]]]  # of all clients but the probe
    probe: Mapping[Client, Sequence[Sequence[Wait]]]  # for the posts of the probe

    def of(self, kind: Client) -> list[Sequence[Wait]]:
        return [*self.waits[kind], *self.probe.get(kind, ())]

    def slowest(self, measure: Measure) -> ByClient:
        """Return the highest value among the clients of each kind."""
        found = {kind: [ms for ms in map(measure, self.of(kind)) if ms is not None] for kind in Client}
        return {kind: max(each_ms) for kind, each_ms in found.items() if each_ms}

    def slowest_for_probe(self, measure: Measure) -> ByClient:
        """Return the highest value for the probe's posts. Leave out a kind if one of its clients has none."""
        found = {kind: [measure(waits) for waits in several] for kind, several in self.probe.items()}
        return {kind: max(ms or 0 for ms in each) for kind, each in found.items() if each and None not in each}

    def in_flight(self, at_ns: int) -> int:
        """Count the posts of the writers and the probe that waited for their acknowledgement at this instant."""
        return sum(began_ns <= at_ns < ended_ns for waits in self.of(Client.WRITES) for began_ns, ended_ns in waits)


class Excerpts:
    """Reads all histories side by side, once."""

    def __init__(self, seen: Histories) -> None:
        pairs = course_pairs(seen)
        waits: dict[Client, Sequence[Iterable[Wait]]] = {
            Client.WRITES: [acknowledgements(writer) for writer in seen.writers],
            Client.COURSE: [_arrivals(author.typed_ns, follower.received_ns) for author, follower in pairs],
            Client.TIMELINE: [deliveries(seen.writers, follower) for follower in seen.followers],
            Client.READS: [_reads(visitor.reads_ns) for visitor in seen.visitors],
            Client.ARRIVALS: [(Wait(at, came or NEVER) for at, came in one.arrivals_ns) for one in seen.visitors],
        }
        probe: dict[Client, Sequence[Iterable[Wait]]] = {
            Client.WRITES: [acknowledgements(probe) for probe in seen.probes],
            Client.COURSE: [_to_course(p, one) for p in seen.probes for one in seen.courses if one.follows == p.author],
            Client.TIMELINE: [_to_follower(probe, follower) for probe in seen.probes for follower in seen.followers],
        }
        self._waits, self._probe = (
            {kind: [Slices(one, lambda wait: wait) for one in streams[kind]] for kind in streams}
            for streams in (waits, probe)
        )

    def between(self, begin_ns: int, end_ns: int) -> Excerpt:
        """Return the excerpt for this time. `begin_ns` must not be lower than in the call before."""
        waits, probe = (
            {kind: [one.between(begin_ns, end_ns) for one in several] for kind, several in kinds.items()}
            for kinds in (self._waits, self._probe)
        )
        return Excerpt(waits, probe)


def _reads(answered_ns: Iterable[int]) -> Iterator[Wait]:
    for before_ns, at_ns in pairwise(chain(answered_ns, (NEVER,))):
        yield Wait(min(before_ns + READ_PAUSE_NS, at_ns), at_ns)


def _sent(probe: WriterHistory) -> Iterator[tuple[int, int]]:
    return ((write.number, write.invoked_ns) for write in probe.writes)


def _to_course(probe: WriterHistory, client: CourseHistory) -> Iterator[Wait]:
    return _arrivals(_sent(probe), client.received_ns)


def _to_follower(probe: WriterHistory, follower: ReceiverHistory) -> Iterator[Wait]:
    own = (delivery for delivery in follower.deliveries if delivery.author == probe.author)
    return _arrivals(_sent(probe), ((number_of(delivery.text), delivery.at_ns) for delivery in own))
