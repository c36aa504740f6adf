"""Turns histories into the waits and successes of each kind of client, and cuts out those around a fault."""

import heapq
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import chain, pairwise

from chaos.checks.downtime import NEVER, NS_PER_MS, Wait, added_downtime_ms, downtime_ms, longest_ns
from chaos.history import READ_PAUSE_NS, CourseHistory, Histories, ReceiverHistory, Result, WriterHistory, number_of
from chaos.streams import Slices


class Client(StrEnum):
    """A kind of client, by its name in report.json."""

    WRITES = "writes"
    COURSE = "course"
    TIMELINE = "timeline"
    READS = "reads"
    ARRIVALS = "arrivals"


ByClient = Mapping[Client, float]  # ms; lacks the kinds that were not measured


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

    successes_ns: Mapping[Client, Sequence[Sequence[int]]]
    waits: Mapping[Client, Sequence[Sequence[Wait]]]  # of all clients but the probe
    probe: Mapping[Client, Sequence[Sequence[Wait]]]  # for the posts of the probe

    def downtimes_ms(self, signal_ns: int, error_ns: int, end_ns: int | None = None) -> ByClient:
        """Return the downtime of the slowest client of each kind. With `end_ns`, the fault lasts until then."""
        found, of_probe = {}, [wait for waits in self.probe[Client.WRITES] for wait in waits]
        for client, several in self.probe.items():
            each_ms = [
                added_downtime_ms(waits, signal_ns, error_ns, end_ns, of_probe)
                if end_ns
                else downtime_ms(waits, signal_ns, error_ns)
                for waits in several
            ]
            if each_ms and None not in each_ms:
                found[client] = max(ms or 0 for ms in each_ms)
        return found

    def gaps_ms(self, begin_ns: int, end_ns: int) -> ByClient:
        """Return the longest gaps that overlap this time. For new clients, return the longest login."""
        answered_ns = sorted(at_ns for times_ns in self.successes_ns[Client.WRITES] for at_ns in times_ns)
        found = {}
        for client, several in self.successes_ns.items():
            within = answered_ns if client is Client.TIMELINE else None  # without posts, no follower misses one
            if gaps_ns := [longest_ns(times_ns, begin_ns, end_ns, within=within) for times_ns in several]:
                found[client] = max(gaps_ns) / NS_PER_MS
        return found | _longest_ms({Client.ARRIVALS: self.waits[Client.ARRIVALS]}, begin_ns, end_ns)

    def longest_ms(self, begin_ns: int, end_ns: int) -> ByClient:
        """Return the longest wait of each kind of client that overlaps this time."""
        found = [_longest_ms(waits, begin_ns, end_ns) for waits in (self.waits, self.probe)]
        return {client: ms for client in Client if (ms := max(one.get(client, 0) for one in found))}

    def in_flight(self, at_ns: int) -> int:
        """Count the posts of the writers and the probe that waited for their acknowledgement at this instant."""
        several = (*self.waits[Client.WRITES], *self.probe[Client.WRITES])
        return sum(began_ns <= at_ns < ended_ns for waits in several for began_ns, ended_ns in waits)

    def before(self, at_ns: int) -> "Excerpt":
        """Return only what had ended at this instant."""
        successes_ns = {
            client: [[one for one in times_ns if one <= at_ns] for times_ns in several]
            for client, several in self.successes_ns.items()
        }
        waits, probe = (
            {client: [[one for one in waits if one.ended_ns <= at_ns] for waits in kind[client]] for client in kind}
            for kind in (self.waits, self.probe)
        )
        return Excerpt(successes_ns, waits, probe)


def _longest_ms(kinds: Mapping[Client, Sequence[Sequence[Wait]]], begin_ns: int, end_ns: int) -> dict[Client, float]:
    found: dict[Client, float] = {}
    for client, several in kinds.items():
        for began_ns, ended_ns in (wait for waits in several for wait in waits):
            if began_ns < end_ns and ended_ns > begin_ns:
                waited_ns = (end_ns if ended_ns == NEVER else ended_ns) - began_ns
                found[client] = max(found.get(client, 0), waited_ns / NS_PER_MS)
    return found


class Excerpts:
    """Reads all histories side by side, once."""

    def __init__(self, seen: Histories) -> None:
        pairs = [(author, one) for author in seen.courses for one in seen.courses if one.follows == author.author]
        successes: dict[Client, Sequence[Iterable[int]]] = {
            Client.WRITES: [(write.answered_ns for write in writer.acknowledged) for writer in seen.writers],
            Client.COURSE: [(at_ns for _, at_ns in follower.received_ns) for _, follower in pairs],
            Client.TIMELINE: [(one.at_ns for one in follower.deliveries) for follower in seen.followers],
            Client.READS: [visitor.reads_ns for visitor in seen.visitors],
        }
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
        self._successes = {kind: [Slices(one, lambda at: (at, at)) for one in successes[kind]] for kind in successes}
        self._waits, self._probe = (
            {kind: [Slices(one, lambda wait: wait) for one in streams[kind]] for kind in streams}
            for streams in (waits, probe)
        )

    def between(self, begin_ns: int, end_ns: int) -> Excerpt:
        """Return the excerpt for this time. `begin_ns` must not be lower than in the call before."""
        successes_ns = {
            kind: [sorted(one.between(begin_ns, end_ns)) for one in several]
            for kind, several in self._successes.items()
        }
        waits, probe = (
            {kind: [one.between(begin_ns, end_ns) for one in several] for kind, several in kinds.items()}
            for kinds in (self._waits, self._probe)
        )
        return Excerpt(successes_ns, waits, probe)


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
