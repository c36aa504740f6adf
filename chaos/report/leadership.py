"""Finds out which host led at which time, from the masters' own events."""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass

from chaos.measures.phases import elections
from chaos.records.kinds import Target
from chaos.records.record import FaultRecord, RunRecord

_ENDS_AT_ONCE = ("kill", "kill-again", "minority", "pause", "power", "blackout")  # the leader does nothing after these


@dataclass(frozen=True, slots=True)
class Leadership:
    """The time in which a host led."""

    host: str
    since_ns: int
    until_ns: int  # 0: until the end of the run


def leaderships(record: RunRecord) -> list[Leadership]:
    """Return one for each term with a known leader, in order.

    Without the journal of a host, its term begins when the runner noticed it, about one second late.
    """
    began = {leader.term: (leader.host, leader.at_ns) for leader in record.leaders if leader.host}
    if began:  # the first leader was elected before the run
        began[min(began)] = began[min(began)][0], record.began_ns
    noticed_ns: dict[int, int] = {}  # by the new term
    for election in elections(record.journal):
        began[election.term], noticed_ns[election.term] = (election.host, election.elected_ns), election.noticed_ns
    faults = [fault for fault in record.faults if fault.asked_ns]
    terms, found = sorted(began), []
    for term, following in zip(terms, [*terms[1:], 0], strict=False):
        host, since_ns = began[term]
        replaced_ns = noticed_ns.get(following, began[following][1]) if following else 0
        found.append(Leadership(host, since_ns, _end_ns(faults, host, since_ns, replaced_ns)))
    return found


def _end_ns(faults: Sequence[FaultRecord], host: str, since_ns: int, replaced_ns: int) -> int:
    """Return the time of the fault that ended this leader, or else the time at which the others gave it up."""
    begun = bisect_right(faults, replaced_ns, key=lambda fault: fault.asked_ns)
    for fault in faults[begun - 1 : begun]:
        ends_leader = (fault.host, fault.target) == (host, Target.LEADER) and fault.kind in _ENDS_AT_ONCE
        if ends_leader and since_ns <= fault.asked_ns <= replaced_ns <= (fault.recovered_ns or replaced_ns):
            return min(fault.at_ns, replaced_ns)
    return replaced_ns
