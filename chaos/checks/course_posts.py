"""Checks the posts of course clients. These receive no acknowledgements, so only the timelines show what was stored.

Every post that a client types into an open timeline must be stored. There is one exception: if a fault ends the
timeline together with its router, the posts in flight may be lost (disconnections.py). All posts before the last
stored one must be there.
"""

from collections.abc import Container, Iterator
from dataclasses import dataclass
from itertools import groupby

from chaos.checks.disconnections import typed_excused_since_ns
from chaos.checks.timelines import Finding
from chaos.records.history import CourseHistory, Histories, Write, WriterHistory, number_of
from chaos.records.record import RunRecord
from chaos.records.streams import Stream


@dataclass(frozen=True, slots=True)
class CoursePosts:
    """The result for all course clients together."""

    typed: int
    lost: tuple[Finding, ...]
    lost_with_router: int  # last posts of timelines whose router was a target


def check_course(record: RunRecord, seen: Histories, unstored: Container[str]) -> CoursePosts:
    """Check the posts of all course clients. `unstored`: the texts that no full read of a master has."""
    lost, lost_with_router = [], 0
    for client in seen.courses:
        for n, writes in groupby(as_writer(client).writes, lambda write: write.stream):
            timeline, missing, in_flight = client.timelines[n], list[str](), list[str]()
            since_ns = typed_excused_since_ns(record, timeline)
            for write in writes:
                if write.text not in unstored:
                    missing += in_flight
                    in_flight.clear()
                elif write.invoked_ns >= since_ns:
                    in_flight.append(write.text)
                else:
                    missing.append(write.text)
            lost_with_router += len(in_flight)
            sentence = f"{client.name} typed it into an open timeline at {timeline.router}, but no master stored it"
            lost += [Finding(text, sentence) for text in missing]
    return CoursePosts(sum(client.typed for client in seen.courses), tuple(lost), lost_with_router)


def as_writer(client: CourseHistory) -> WriterHistory:
    """Return the posts as writes with an unknown result: they may be missing, but not duplicated or out of order."""

    def writes() -> Iterator[Write]:
        typed_ns = (at_ns for _, at_ns in client.typed_ns)
        for n, timeline in enumerate(client.timelines):  # a post in flight may be stored after those of the next one
            yield from (Write(text, number_of(text), next(typed_ns, 0), stream=n) for text in timeline.typed)

    return WriterHistory(client.name, client.author, Stream(writes, client.typed), client.ended)
