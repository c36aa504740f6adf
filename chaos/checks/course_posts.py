"""Checks the posts of course clients. These receive no acknowledgements, so only the timelines show what was stored.

Every post that a client types into an open timeline must be stored. There is one exception: if a fault ends the
timeline together with its router, the last posts may be lost. All posts before the last stored one must be there.
"""

from collections.abc import Container, Iterator
from dataclasses import dataclass

from chaos.checks.disconnections import excuses_typed_posts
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
        for timeline in client.timelines:
            missing, at_end = [], 0  # at_end: how many of the missing ones no stored post follows
            for text in timeline.typed:
                at_end = at_end + 1 if text in unstored else 0
                missing += [text] if at_end else []
            if at_end and excuses_typed_posts(record, timeline):
                del missing[-at_end:]
                lost_with_router += at_end
            sentence = f"{client.name} typed it into an open timeline at {timeline.router}, but no master stored it"
            lost += [Finding(text, sentence) for text in missing]
    return CoursePosts(sum(client.typed for client in seen.courses), tuple(lost), lost_with_router)


def as_writer(client: CourseHistory) -> WriterHistory:
    """Return the posts as writes with an unknown result: they may be missing, but not duplicated or out of order."""

    def writes() -> Iterator[Write]:
        for n, timeline in enumerate(client.timelines):  # a post in flight may be stored after those of the next one
            yield from (Write(text, number_of(text), 0, stream=n) for text in timeline.typed)

    return WriterHistory(client.name, client.author, Stream(writes, client.typed), client.ended)
