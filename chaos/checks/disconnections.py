"""Decides which posts a course client may lose, because a fault of its router has ended its timeline.

A fault of another process on the router's host explains nothing. A fault of the router explains the loss of the posts
that were in flight at it, or were sent later. A post is *in flight* for IN_FLIGHT_SECONDS of a healthy cluster.
"""

from collections.abc import Iterable, Iterator

from chaos.measures.downtime import NEVER
from chaos.records.history import CourseTimeline
from chaos.records.kinds import Target, kind_of
from chaos.records.record import FaultRecord, RunRecord

IN_FLIGHT_SECONDS = 5.0  # at the full pace of the machine; a slow master has stepped aside by then
_KEEPALIVE_NS = 60 * 10**9  # a router ends the timeline of a client without a network within this time


def typed_excused_since_ns(record: RunRecord, timeline: CourseTimeline) -> int:
    """Return from when on the last posts that were typed into this timeline may be lost; NEVER if none may."""
    faults = _faults_of_router(record, timeline)
    return _in_flight_since_ns(record, (fault for fault in faults if timeline.ended_ns <= _noticed_by_ns(fault)))


def deliveries_excused_since_ns(record: RunRecord, timeline: CourseTimeline, sent_ns: int, was_stopped: bool) -> int:
    """Return from when on posts may be missing at the end of this timeline; NEVER if none may.

    `sent_ns`: when its newest post was sent. A stopped client may notice a fault at any later time.
    """
    if not record.finished or record.problems or not all(fault.asked_ns for fault in record.faults):
        return 0  # the record may lack the fault, and such a run cannot pass

    def has_ended_it(fault: FaultRecord) -> bool:
        late_ns = timeline.ended_ns - _noticed_by_ns(fault)
        # A timeline that was opened after a kill, and worked, has not met the killed router.
        exposed_until_ns = max(fault.done_ns, fault.healed_ns, 0 if timeline.received else fault.recovered_ns)
        is_broken = timeline.opened_ns <= exposed_until_ns and sent_ns <= _noticed_by_ns(fault)
        return late_ns <= 0 or (is_broken and (was_stopped or late_ns <= _KEEPALIVE_NS))

    since_ns = _in_flight_since_ns(record, filter(has_ended_it, _faults_of_router(record, timeline)))
    is_excused_whole = since_ns != NEVER and (was_stopped or since_ns <= timeline.opened_ns)
    return 0 if is_excused_whole else since_ns


def _faults_of_router(record: RunRecord, timeline: CourseTimeline) -> Iterator[FaultRecord]:
    """Yield the faults before the end of a timeline that may disconnect the clients of its router or backup router."""
    host = record.router_hosts.get(timeline.router, "")
    owner = Target.ROUTER if timeline.router == next(iter(record.router_hosts), "") else Target.SLAVE
    for fault in record.faults:
        if 0 < fault.began_ns <= timeline.ended_ns and fault.reaches(kind_of(fault.kind).disconnects, host, owner):
            yield fault


def _in_flight_since_ns(record: RunRecord, faults: Iterable[FaultRecord]) -> int:
    """Return since when posts may have been in flight at the first of these faults; NEVER without one."""
    if (first := next(iter(faults), None)) is None:
        return NEVER
    until_ns, left_ns = first.began_ns, round(IN_FLIGHT_SECONDS * 1e9 / first.pace)
    for earlier in reversed([fault for fault in record.faults if fault.window < first.window]):
        healthy_ns = max(0, until_ns - _noticed_by_ns(earlier))
        if healthy_ns >= left_ns:
            break
        until_ns, left_ns = earlier.asked_ns, left_ns - healthy_ns
    return until_ns - left_ns


def _noticed_by_ns(fault: FaultRecord) -> int:
    """Return the latest time at which a client notices that this fault has broken its connection, or is over.

    If the host was silent, the client notices at its next retransmission after the fault was undone. TCP increases the
    time between retransmissions, up to the length of the silence.
    """
    return max(fault.recovered_ns or NEVER, 2 * fault.healed_ns - fault.asked_ns)
