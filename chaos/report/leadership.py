"""Finds out which host led at which time, from the masters' own events."""

from dataclasses import dataclass

from chaos.record import RunRecord
from tinysns.domain.events import Elected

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
    for entry in record.journal.lines:
        if isinstance(event := entry.event, Elected):
            lost_ns = entry.at_ns - round(event.lost_ms * 1e6)
            noticed_ns[event.term] = min(lost_ns, noticed_ns.get(event.term, lost_ns))
            if event.here:
                began[event.term] = entry.host, entry.at_ns
    terms, found = sorted(began), []
    for term, following in zip(terms, [*terms[1:], 0], strict=False):
        host, since_ns = began[term]
        replaced_ns = noticed_ns.get(following, began[following][1]) if following else 0
        found.append(Leadership(host, since_ns, _end_ns(record, host, since_ns, replaced_ns)))
    return found


def _end_ns(record: RunRecord, host: str, since_ns: int, replaced_ns: int) -> int:
    """Return the time of the fault that ended this leader, or else the time at which the others gave it up."""
    for fault in record.faults:
        ends_leader = (fault.host, fault.target) == (host, "available") and fault.kind in _ENDS_AT_ONCE
        if ends_leader and since_ns <= fault.asked_ns <= replaced_ns <= (fault.recovered_ns or replaced_ns):
            return fault.asked_ns
    return replaced_ns
