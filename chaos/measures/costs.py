"""Measures what each fault of a run cost the clients, and what they waited in all the time between the faults."""

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from chaos.measures.crowd import CrowdWait, CrowdWaits
from chaos.measures.downtime import NEVER, downtime_ms, longest_between_ms, longest_ms
from chaos.measures.gaps import Successes, gaps_ms
from chaos.measures.phases import Election, Steps, elections, steps
from chaos.measures.recovery import Recovery, recoveries
from chaos.measures.waits import ByClient, Client, Excerpt, Excerpts
from chaos.records.history import Histories
from chaos.records.plan import Plan
from chaos.records.record import FaultRecord, RunRecord, WindowRecord


@dataclass(frozen=True, slots=True)
class Waits:
    """The longest waits in one part of a run."""

    longest_ms: ByClient = field(default_factory=dict)
    crowd_ms: CrowdWait | None = None  # None: no post was on its way to a crowd
    disconnected: bool = False  # a timeline of course clients ended; their waits include the restart by the runner


@dataclass(frozen=True, slots=True)
class CheckedFault:
    """A fault that was injected, and its measures in ms. downtime.py defines them."""

    fault: FaultRecord
    window: WindowRecord
    is_measured: bool  # False: its records are incomplete, so all measures are empty
    waits: Waits = field(default_factory=Waits)  # until the cluster was healthy
    downtime_ms: ByClient = field(default_factory=dict)  # only of a kill, in a run with a probe
    sham_ms: ByClient = field(default_factory=dict)  # the downtime after signal 0
    gaps_ms: ByClient = field(default_factory=dict)  # the longest ones, see gaps.py
    recovery: Mapping[Client, Recovery] = field(default_factory=dict)  # only of a fault that lasts until it is undone
    is_on_router_host: bool = False
    in_flight: int = 0  # posts at the instant of the signal
    posts_per_second: float = 0.0
    elections: Sequence[Election] = ()
    steps: Steps | None = None  # of the first election

    @property
    def end_ns(self) -> int:
        return self.fault.recovered_ns or self.window.end_ns

    @property
    def cost_ms(self) -> ByClient:
        """The measure that stands for this fault: its downtime if it has one, and else the longest wait."""
        return self.downtime_ms or self.waits.longest_ms


def measure(
    plan: Plan, record: RunRecord, seen: Histories, posts: Mapping[int, int]
) -> tuple[tuple[CheckedFault, ...], tuple[Waits, ...]]:
    """Measure the injected faults, and the times before, between and after them.

    `posts`: the acknowledged posts of the writers, by window.
    """
    meter, windows = _Meter(plan, record, seen), {window.number: window for window in record.windows}
    complete_ns = min(_early_ends_ns(seen), default=NEVER)
    faults, between = list[CheckedFault](), list[Waits]()
    healthy_ns = record.began_ns  # since then, there was no fault; NEVER: unknown

    def measure_until(at_ns: int) -> None:
        if healthy_ns < (end_ns := min(at_ns, complete_ns)):
            between.append(meter.between(healthy_ns, faults[-1].window.end_ns if faults else healthy_ns, end_ns))

    for fault in record.faults:
        window = windows.get(fault.window) or _unfinished_window(fault, seen)
        measure_until(fault.asked_ns or window.begin_ns)  # an injection that has failed can have had an effect
        has_outcome = fault.recovered_ns or fault.problem
        if fault.asked_ns and has_outcome and (fault.recovered_ns or window.end_ns) <= complete_ns:
            faults.append(meter.fault(fault, window, min(healthy_ns, window.begin_ns), posts.get(window.number, 0)))
        elif fault.asked_ns:
            faults.append(CheckedFault(fault, window, is_measured=False))
        healthy_ns = fault.recovered_ns or NEVER
    measure_until(max((window.end_ns for window in record.windows), default=0))
    return tuple(faults), tuple(between)


class _Meter:
    """Measures parts of a run. Ask for them in order of time."""

    def __init__(self, plan: Plan, record: RunRecord, seen: Histories) -> None:
        self._plan, self._elections = plan, elections(record.journal)
        self._excerpts, self._crowd = Excerpts(seen), CrowdWaits(seen)
        self._successes = Successes(seen)
        self._course_ends_ns = sorted(one.ended_ns for client in seen.courses for one in client.timelines)
        self._router_host = next(iter(record.router_hosts.values()), "")

    def between(self, begin_ns: int, window_ns: int, end_ns: int) -> Waits:
        """Measure a time without faults. Until `window_ns`, course clients may still notice the last fault."""
        excerpt = self._excerpts.between(begin_ns, end_ns)
        return Waits(
            excerpt.slowest(lambda waits: longest_between_ms(waits, begin_ns, end_ns)),
            self._crowd.around(begin_ns, end_ns, end_ns)[0],
            self._is_disconnected(window_ns, end_ns),
        )

    def fault(self, fault: FaultRecord, window: WindowRecord, healthy_ns: int, posts: int) -> CheckedFault:
        asked_ns, end_ns = fault.asked_ns, fault.recovered_ns or window.end_ns
        excerpt = self._excerpts.between(healthy_ns, end_ns)
        elected = self._elections[_count_until(self._elections, asked_ns) : _count_until(self._elections, end_ns)]

        def downtimes_ms(signal_ns: int) -> ByClient:
            return excerpt.slowest_for_probe(lambda waits: downtime_ms(waits, signal_ns, fault.clock_error_ns))

        return CheckedFault(
            fault=fault,
            window=window,
            is_measured=True,
            waits=Waits(
                excerpt.slowest(lambda waits: longest_ms(waits, asked_ns, end_ns)),
                self._crowd.around(healthy_ns, asked_ns, end_ns)[1],
                self._is_disconnected(asked_ns, max(end_ns, window.end_ns)),
            ),
            downtime_ms=downtimes_ms(fault.at_ns) if fault.is_instant else {},
            sham_ms=downtimes_ms(fault.sham_ns) if fault.sham_ns else {},
            gaps_ms=gaps_ms(self._successes.between(healthy_ns, end_ns), asked_ns, end_ns),
            recovery=self._recoveries(fault, excerpt, window) if fault.healed_ns else {},
            is_on_router_host=fault.host == self._router_host and not fault.others,
            in_flight=excerpt.in_flight(fault.at_ns),
            posts_per_second=posts / max(window.seconds, 1e-9),
            elections=elected,
            steps=_steps(fault, elected[0], excerpt) if elected else None,
        )

    def _recoveries(self, fault: FaultRecord, excerpt: Excerpt, window: WindowRecord) -> dict[Client, Recovery]:
        seconds = self._plan.window_seconds * self._plan.steps[fault.window - 1].lasts  # `healed_ns` is much later
        return recoveries(excerpt, (window.begin_ns, fault.asked_ns), fault.done_ns, seconds)

    def _is_disconnected(self, begin_ns: int, end_ns: int) -> bool:
        return bisect_right(self._course_ends_ns, begin_ns) < bisect_right(self._course_ends_ns, end_ns)


def _early_ends_ns(seen: Histories) -> Iterator[int]:
    """Yield the last time in each history that ends early. Such a client may have ended long before the run."""
    for writer in (one for one in (*seen.writers, *seen.probes) if not one.ended):
        yield max((write.answered_ns or write.invoked_ns for write in writer.writes), default=0)
    for follower in (one for one in seen.followers if not one.ended):
        yield max((delivery.at_ns for delivery in follower.deliveries), default=0)
    for course in (one for one in seen.courses if not one.ended):
        yield max((at_ns for _, at_ns in course.typed_ns), default=0)
    yield from (max(visitor.reads_ns, default=0) for visitor in seen.visitors if not visitor.ended)
    yield from (part.last_ns for part in seen.crowd if not part.ended)


def _count_until(elected: Sequence[Election], at_ns: int) -> int:
    return bisect_right(elected, at_ns, key=lambda election: election.elected_ns)


def _unfinished_window(fault: FaultRecord, seen: Histories) -> WindowRecord:
    """Return the window in which the runner has ended."""
    last_ns = max((write.answered_ns for write in seen.acknowledged), default=0)
    return WindowRecord(fault.window, fault.asked_ns, max(last_ns, fault.done_ns))


def _steps(fault: FaultRecord, election: Election, excerpt: Excerpt) -> Steps:
    waits = next(iter((*excerpt.probe[Client.WRITES], *excerpt.waits[Client.WRITES])), ())
    is_exact = fault.is_instant and fault.signal_ns  # other faults take effect some time after their command
    since_ns = fault.at_ns + fault.clock_error_ns if is_exact else max(fault.at_ns, election.noticed_ns)
    return steps(election, waits, fault.at_ns, since_ns)
