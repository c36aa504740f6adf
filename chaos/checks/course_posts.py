"""Checks the posts of course clients. These receive no acknowledgements, so only the timelines show what was stored.

Every post that a client types into an open timeline must be stored. There is one exception: if a fault ends the
timeline together with its router, the last posts may be lost. All posts before the last stored one must be there.
A fault of another process on the router's host is no such exception.
"""

from collections.abc import Container, Iterator
from dataclasses import dataclass
from itertools import takewhile

from chaos.checks.delivery import Finding
from chaos.faults import FAULTS, Target
from chaos.history import (
    CourseHistory,
    CourseTimeline,
    Histories,
    StoppedFollowerHistory,
    Write,
    WriterHistory,
    number_of,
)
from chaos.record import FaultRecord, RunRecord
from chaos.streams import Stream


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
            if at_end and _router_had_fault(record, timeline):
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


def check_stopped_followers(record: RunRecord, seen: Histories) -> Iterator[str]:
    """Yield a sentence for each stopped follower that did not receive all posts once and in order.

    Its timeline may end early only if a fault has affected its router.
    """
    for follower in seen.stopped_followers:
        due = _due(follower, seen)
        received = [number for number in follower.received if number in due]
        if received != sorted(due)[: None if follower.caught_up else len(received)]:
            yield f"{follower.name} did not receive its {len(due)} posts once and in order"
        elif follower.cut_off_ns and not _router_failed(record, follower):
            yield f"{follower.name} lost its timeline at {follower.router} after {len(received)} of {len(due)} posts"


def _due(follower: StoppedFollowerHistory, seen: Histories) -> set[int]:
    """Return the numbers of the posts that a stopped follower must receive."""
    writes = (write for writer in seen.writers if writer.author == follower.author for write in writer.acknowledged)
    until_last = takewhile(lambda write: write.number <= follower.last, writes)
    return {write.number for write in until_last if write.invoked_ns > follower.opened_ns}


def _router_failed(record: RunRecord, follower: StoppedFollowerHistory) -> bool:
    faults = _faults_of_router(record, follower.router)
    return any(follower.opened_ns <= fault.asked_ns <= follower.cut_off_ns for fault in faults)


def _router_had_fault(record: RunRecord, timeline: CourseTimeline) -> bool:
    """Check whether a fault of its router explains the end of this timeline."""
    faults = _faults_of_router(record, timeline.router)
    return any(fault.asked_ns <= timeline.ended_ns <= _noticed_by_ns(fault, timeline) for fault in faults)


def _faults_of_router(record: RunRecord, address: str) -> Iterator[FaultRecord]:
    """Yield the faults that may disconnect the clients of this router or backup router."""
    owner = Target.ROUTER if address == next(iter(record.doors), "") else Target.SLAVE
    for fault in record.faults:
        if fault.asked_ns and record.doors.get(address) in (fault.host, *fault.others.split()):
            known = FAULTS.get((fault.kind, fault.target))  # None: the run had a fault that this checkout lacks
            if known is None or known.disconnects(owner):
                yield fault


def _noticed_by_ns(fault: FaultRecord, timeline: CourseTimeline) -> int:
    """Return the latest time at which a client notices that this fault has broken its connection.

    If the host was silent, the client notices at its next retransmission after the fault was undone. TCP increases the
    time between retransmissions, up to the length of the silence.
    """
    if not fault.recovered_ns:
        return timeline.ended_ns
    return max(fault.recovered_ns, 2 * fault.healed_ns - fault.asked_ns)
