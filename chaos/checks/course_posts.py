"""Checks the posts of course clients. These receive no acknowledgements, so only the timelines show what was stored.

Every post that a client types into an open timeline must be stored. There is one exception: if a fault ends the
timeline together with its router, the last posts may be lost. All posts before the last stored one must be there.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from chaos.checks.delivery import Finding
from chaos.history import (
    CourseHistory,
    CourseTimeline,
    Histories,
    ReaderHistory,
    Result,
    StoppedReaderHistory,
    Write,
    WriterHistory,
)
from chaos.record import RunRecord


@dataclass(frozen=True, slots=True)
class CoursePosts:
    """The result for all course clients together."""

    typed: int
    lost: tuple[Finding, ...]
    lost_with_router: int  # last posts of timelines whose router was a target


def check_course(
    clients: Sequence[CourseHistory], readers: Sequence[ReaderHistory], excused: Callable[[CourseTimeline], bool]
) -> CoursePosts:
    """Check the posts of all course clients. `excused`: whether a fault of the router explains a timeline's end."""
    whole = [reader for reader in readers if reader.ended and not reader.live]
    stored = {delivery.text for reader in whole for delivery in reader.deliveries}
    typed = lost_with_router = 0
    lost: list[Finding] = []
    for client in clients:
        for timeline in client.timelines:
            typed += len(timeline.typed)
            missing = [text for text in timeline.typed if text not in stored] if whole else []
            end = _end(timeline, stored) if excused(timeline) else len(timeline.typed)
            tail = set(timeline.typed[end:])
            lost_with_router += len(tail.intersection(missing))
            lost += [
                Finding(
                    text, f"{client.name} typed it into an open timeline at {timeline.router}, but no master stored it"
                )
                for text in missing
                if text not in tail
            ]
    return CoursePosts(typed, tuple(lost), lost_with_router)


def as_writers(clients: Sequence[CourseHistory]) -> Iterator[WriterHistory]:
    """Return the posts as writes with an unknown result: they may be missing, but not duplicated or out of order."""
    for client in clients:
        for n, timeline in enumerate(
            client.timelines, 1
        ):  # a post in flight may be stored after those of the next timeline
            writes = (Write(text, number, 0, result=Result.UNKNOWN) for number, text in enumerate(timeline.typed, 1))
            yield WriterHistory(f"{client.name}, timeline {n}", client.author, tuple(writes), client.ended)


def check_stopped_readers(record: RunRecord, seen: Histories) -> Iterator[str]:
    """Yield a sentence for each stopped reader that did not receive all posts once and in order.

    Its timeline may end early only if a fault has affected its router.
    """
    for reader in seen.stopped_readers:
        writes = (write for writer in seen.writers if writer.author == reader.author for write in writer.acknowledged)
        due = {write.number for write in writes if write.invoked_ns > reader.opened_ns and write.number <= reader.last}
        received = [number for number in reader.received if number in due]
        if received != sorted(due)[: None if reader.caught_up else len(received)]:
            yield f"{reader.name} did not receive its {len(due)} posts once and in order"
        elif reader.cut_off_ns and not _router_failed(record, reader):
            yield f"{reader.name} lost its timeline at {reader.router} after {len(received)} of {len(due)} posts"


def _router_failed(record: RunRecord, reader: StoppedReaderHistory) -> bool:
    return any(
        record.doors.get(reader.router) in (fault.host, *fault.others.split())
        and not (fault.kind in ("kill", "kill-again", "pause") and fault.target in ("available", "standby"))
        for fault in record.faults
        if reader.opened_ns <= fault.asked_ns <= reader.cut_off_ns
    )


def _end(timeline: CourseTimeline, stored: set[str]) -> int:
    """Return the number of the last stored post of this timeline, or 0."""
    return max((number for number, text in enumerate(timeline.typed, 1) if text in stored), default=0)
