"""Splits the longest wait of the writers into its parts, if a leader was elected in it, with the masters' events."""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass

from chaos.checks.downtime import longest_span
from chaos.history import WriterHistory
from chaos.journal import Journal
from tinysns.domain.events import Elected

_NS_PER_MS = 1e6


@dataclass(frozen=True, slots=True)
class Phases:
    """Times in ms since the last acknowledgement before the wait."""

    noticed: float  # a master noticed the fault
    elected: float
    first_answer: float  # to the first writer
    last_answer: float  # to the writer with the longest wait


def phases(journal: Journal, writers: Sequence[WriterHistory], fault_ns: int, end_ns: int) -> Phases | None:
    """Return the parts of the longest wait that overlaps this fault; None if no leader was elected in it."""
    waits = [longest_span(writer.answered_ns, fault_ns, end_ns) for writer in writers]
    begin_ns, answered_ns = max(waits, key=lambda wait: wait[1] - wait[0], default=(0, 0))
    found = _elections(journal, fault_ns, end_ns)
    elections = [(noticed, elected) for noticed, elected in found if noticed < answered_ns and begin_ns < elected]
    if not elections:
        return None
    noticed_ns, elected_ns = elections[-1]
    noticed_ns, elected_ns = max(begin_ns, noticed_ns), min(elected_ns, answered_ns)  # clocks of hosts differ a little
    behind = [writer.answered_ns[bisect_left(writer.answered_ns, elected_ns) :][:1] for writer in writers]
    first_ns = min((at for answers in behind for at in answers), default=answered_ns)
    instants = (noticed_ns, elected_ns, first_ns, answered_ns)
    return Phases(*(round((at_ns - begin_ns) / _NS_PER_MS, 1) for at_ns in instants))


def _elections(journal: Journal, begin_ns: int, end_ns: int) -> list[tuple[int, int]]:
    """Return when the fault was noticed and when the leader was elected, for each new term in this time."""
    noticed_ns: dict[int, int] = {}
    elected_ns: dict[int, int] = {}
    for entry in journal.between(begin_ns, end_ns):
        if isinstance(event := entry.event, Elected):
            lost_ns = entry.at_ns - round(event.lost_ms * _NS_PER_MS)
            noticed_ns[event.term] = min(lost_ns, noticed_ns.get(event.term, lost_ns))
            if event.here:
                elected_ns[event.term] = entry.at_ns
    return [(noticed_ns[term], elected_ns[term]) for term in sorted(elected_ns)]
