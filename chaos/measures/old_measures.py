"""The gaps that budgets.py judges, and the measures that report.json has only for existing programs.

Programs depend on their meaning, so do not change it. For anything new, use costs.py.

    gap        the longest time between two successes of a client that tries all the time. It includes the interval of
               that client, and misses posts that are slow but steady.
    probe      the downtime. For other faults than a kill, all long waits are added, also those of a noisy machine.
    control    the longest wait in a time before the fault that is as long as its recovery.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from statistics import median
from typing import TypeVar

from chaos.measures.bootstrap import interval
from chaos.measures.costs import CheckedFault
from chaos.measures.crowd import CrowdWait, CrowdWaits
from chaos.measures.downtime import NEVER, NS_PER_MS, Wait, downtime_ms, longest_ns, longest_span
from chaos.measures.percentiles import summarise
from chaos.measures.phases import Election
from chaos.measures.waits import ByClient, Client, Excerpt, Excerpts, course_pairs
from chaos.records.history import Histories
from chaos.records.streams import Slices

LONG_WAIT_FACTOR = 5  # of the median wait without a fault

_Value = TypeVar("_Value")
_Successes = Mapping[Client, Sequence[Sequence[int]]]  # the sorted times of each client, in ns
Json = dict[str, object]


@dataclass(frozen=True, slots=True)
class Phases:
    """The parts of the writers' longest gap, in ms since its begin."""

    noticed: float  # a master noticed the fault
    elected: float
    first_answer: float  # to the first writer
    last_answer: float  # to the writer with the longest gap


@dataclass(frozen=True, slots=True)
class OldMeasures:
    """The measures of one fault, in ms. They are empty if its records are incomplete."""

    checked: CheckedFault
    gaps_ms: ByClient = field(default_factory=dict)
    gap_before_ms: float = 0.0  # of the writers, in this window
    probe_ms: ByClient = field(default_factory=dict)  # without course clients that were disconnected
    control_ms: ByClient = field(default_factory=dict)  # empty: the last fault was too close
    phases: Phases | None = None
    crowd_before_ms: CrowdWait | None = None  # in this window

    @property
    def longest_ms(self) -> ByClient:
        return _connected(self.checked.waits.longest_ms, self.checked)

    @property
    def connected_course_gap_ms(self) -> float | None:
        return _connected(self.gaps_ms, self.checked).get(Client.COURSE)


def old_measures(faults: Iterable[CheckedFault], seen: Histories, began_ns: int) -> Iterator[OldMeasures]:
    """Measure the faults of a run that began at this time."""
    excerpts, crowd, successes = Excerpts(seen), CrowdWaits(seen), _successes(seen)
    healthy_ns = began_ns
    for checked in faults:
        if not checked.is_measured:
            yield OldMeasures(checked)
            continue
        window_ns, asked_ns, end_ns = checked.window.begin_ns, checked.fault.asked_ns, checked.end_ns
        span_ns = min(healthy_ns, window_ns), end_ns
        excerpt = excerpts.between(*span_ns)
        times_ns = {kind: [sorted(one.between(*span_ns)) for one in several] for kind, several in successes.items()}
        before_ns = [one[: bisect_right(one, asked_ns)] for one in times_ns[Client.WRITES]]
        control_ns = asked_ns - (end_ns - asked_ns)
        logins_ms: ByClient = {kind: ms for kind, ms in checked.waits.longest_ms.items() if kind is Client.ARRIVALS}
        yield OldMeasures(
            checked,
            gaps_ms={**gaps_ms(times_ns, asked_ns, end_ns), **logins_ms},
            gap_before_ms=gaps_ms({Client.WRITES: before_ns}, window_ns, asked_ns).get(Client.WRITES, 0.0),
            probe_ms=_connected(_probe_ms(checked, excerpt), checked),
            control_ms=_control_ms(excerpt, control_ns, asked_ns) if control_ns >= healthy_ns else {},
            phases=phases(checked.elections, times_ns[Client.WRITES], asked_ns, end_ns),
            crowd_before_ms=crowd.around(window_ns, asked_ns, end_ns)[0],
        )
        healthy_ns = end_ns


def gaps_ms(successes_ns: _Successes, begin_ns: int, end_ns: int) -> ByClient:
    """Return the longest gap of each kind of client that overlaps this time."""
    answered_ns = sorted(at_ns for times_ns in successes_ns[Client.WRITES] for at_ns in times_ns)
    found = {}
    for client, several in successes_ns.items():
        within = answered_ns if client is Client.TIMELINE else None  # without posts, no follower misses one
        if gaps_ns := [longest_ns(times_ns, begin_ns, end_ns, within=within) for times_ns in several]:
            found[client] = max(gaps_ns) / NS_PER_MS
    return found


def _successes(seen: Histories) -> dict[Client, list[Slices[int]]]:
    times_ns: dict[Client, Sequence[Iterable[int]]] = {
        Client.WRITES: [(write.answered_ns for write in writer.acknowledged) for writer in seen.writers],
        Client.COURSE: [(at_ns for _, at_ns in follower.received_ns) for _, follower in course_pairs(seen)],
        Client.TIMELINE: [(one.at_ns for one in follower.deliveries) for follower in seen.followers],
        Client.READS: [visitor.reads_ns for visitor in seen.visitors],
    }
    return {kind: [Slices(one, lambda at: (at, at)) for one in several] for kind, several in times_ns.items()}


def _connected(waits_ms: ByClient, checked: CheckedFault) -> ByClient:
    return {kind: ms for kind, ms in waits_ms.items() if kind is not Client.COURSE or not checked.waits.disconnected}


def _control_ms(excerpt: Excerpt, begin_ns: int, end_ns: int) -> ByClient:
    def longest_ms(waits: Sequence[Wait]) -> float | None:
        return max((wait.ms for wait in waits if begin_ns < wait.ended_ns <= end_ns), default=None)

    return excerpt.slowest(longest_ms)


def _probe_ms(checked: CheckedFault, excerpt: Excerpt) -> ByClient:
    if checked.fault.is_instant:
        return checked.downtime_ms
    times_ns = checked.fault.at_ns, checked.fault.clock_error_ns, checked.end_ns
    of_author = [wait for waits in excerpt.probe[Client.WRITES] for wait in waits]
    return excerpt.slowest_for_probe(lambda waits: added_downtime_ms(waits, *times_ns, of_author))


def added_downtime_ms(
    waits: Sequence[Wait], signal_ns: int, error_ns: int, end_ns: int, of_author: Sequence[Wait] = ()
) -> float | None:
    """Return `downtime_ms`, plus the later time until `end_ns` in which a post waited long.

    The waits before the signal show what is long. `of_author`: they also count for a follower, because an author that
    waits for an acknowledgement sends nothing.
    """
    if (total_ms := downtime_ms(waits, signal_ns, error_ns)) is None:
        return None
    usual_ns = median([ended_ns - began_ns for began_ns, ended_ns in waits if ended_ns < signal_ns] or [0])
    counted_ns = signal_ns + round(total_ms * NS_PER_MS)  # until here
    for began_ns, ended_ns in sorted((*waits, *of_author)):
        if began_ns < end_ns and ended_ns > counted_ns and ended_ns - began_ns > LONG_WAIT_FACTOR * usual_ns:
            if ended_ns == NEVER:
                return None
            total_ms += (ended_ns - max(began_ns, counted_ns)) / NS_PER_MS
            counted_ns = ended_ns
    return total_ms


def phases(found: Sequence[Election], writers: Sequence[Sequence[int]], fault_ns: int, end_ns: int) -> Phases | None:
    """Return the parts of the longest gap that overlaps this fault; None if no leader was elected in it.

    `found`: the elections during the fault. `writers`: the times of each one's acknowledgements.
    """
    gaps = [longest_span(answered_ns, fault_ns, end_ns) for answered_ns in writers]
    begin_ns, last_ns = max(gaps, key=lambda gap: gap[1] - gap[0], default=(0, 0))
    inside = [election for election in found if election.noticed_ns < last_ns and begin_ns < election.elected_ns]
    if not inside:
        return None
    # The clocks of hosts differ a little.
    noticed_ns, elected_ns = max(begin_ns, inside[-1].noticed_ns), min(inside[-1].elected_ns, last_ns)
    after = [answered_ns[bisect_left(answered_ns, elected_ns) :][:1] for answered_ns in writers]
    first_ns = min((at_ns for answers in after for at_ns in answers), default=last_ns)
    instants = (noticed_ns, elected_ns, first_ns, last_ns)
    return Phases(*(round((at_ns - begin_ns) / NS_PER_MS, 1) for at_ns in instants))


def by_fault(
    faults: Iterable[OldMeasures], value: Callable[[OldMeasures], _Value], combine: Callable[[list[_Value]], object]
) -> Json:
    """Combine the values for each kind and target. Leave out empty results."""
    groups: dict[str, list[_Value]] = {}
    for old in faults:
        groups.setdefault(f"{old.checked.fault.kind} {old.checked.fault.target}", []).append(value(old))
    return {name: combined for name, values in groups.items() if (combined := combine(values))}


def summary(values: Iterable[float | None]) -> Json | None:
    found = [value for value in values if value is not None]
    return asdict(summarise(found)) if found else None


def summary_with_interval(values: Sequence[float]) -> Json:
    return asdict(summarise(values)) | {"p50_between": interval(values)}


def summaries(values: Sequence[ByClient]) -> Json:
    return {client: found for client in Client if (found := summary(one.get(client) for one in values))}


def crowd_summaries(values: Iterable[CrowdWait | None]) -> Json | None:
    if not (found := [wait for wait in values if wait]):
        return None
    return {"median": summary(wait.median for wait in found), "last": summary(wait.last for wait in found)}
