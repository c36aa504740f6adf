"""Decides whether a fault of its router explains the end of a course client's timeline.

A fault of another process on the router's host explains nothing.
"""

from collections.abc import Iterator

from chaos.records.history import CourseTimeline
from chaos.records.kinds import Target, kind_of
from chaos.records.record import FaultRecord, RunRecord

_KEEPALIVE_NS = 60 * 10**9  # a router ends the timeline of a client without a network within this time


def excuses_typed_posts(record: RunRecord, timeline: CourseTimeline) -> bool:
    """Check whether the last posts that were typed into this timeline may be lost."""
    faults = _faults_of_router(record, timeline.router)
    return any(fault.asked_ns <= timeline.ended_ns <= _noticed_by_ns(fault, timeline) for fault in faults)


def excuses_deliveries(record: RunRecord, timeline: CourseTimeline, was_stopped: bool) -> bool:
    """Check whether this timeline may lack all later posts. A stopped client may notice a fault at any later time."""
    if not record.finished or record.problems or not all(fault.asked_ns for fault in record.faults):
        return True  # the record may lack the fault, and such a run cannot pass
    for fault in _faults_of_router(record, timeline.router):
        if fault.asked_ns > timeline.ended_ns:
            continue
        late_ns = timeline.ended_ns - _noticed_by_ns(fault, timeline)
        # A timeline that was opened after a kill, and worked, has not met the killed router.
        exposed_until_ns = max(fault.done_ns, fault.healed_ns, 0 if timeline.received else fault.recovered_ns)
        if late_ns <= 0 or (timeline.opened_ns <= exposed_until_ns and (was_stopped or late_ns <= _KEEPALIVE_NS)):
            return True
    return False


def _faults_of_router(record: RunRecord, address: str) -> Iterator[FaultRecord]:
    """Yield the faults that may disconnect the clients of this router or backup router."""
    owner = Target.ROUTER if address == next(iter(record.doors), "") else Target.SLAVE
    for fault in record.faults:
        if fault.asked_ns and fault.reaches(kind_of(fault.kind).disconnects, record.doors.get(address, ""), owner):
            yield fault


def _noticed_by_ns(fault: FaultRecord, timeline: CourseTimeline) -> int:
    """Return the latest time at which a client notices that this fault has broken its connection.

    If the host was silent, the client notices at its next retransmission after the fault was undone. TCP increases the
    time between retransmissions, up to the length of the silence.
    """
    if not fault.recovered_ns:
        return timeline.ended_ns
    return max(fault.recovered_ns, 2 * fault.healed_ns - fault.asked_ns)
