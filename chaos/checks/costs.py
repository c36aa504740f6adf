"""Measures what each fault of a run cost the clients, beside the same measures without a fault."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from chaos.checks.crowd import CrowdWait, CrowdWaits
from chaos.checks.downtime import longest_span
from chaos.checks.phases import Election, Phases, Steps, elections, phases, steps
from chaos.checks.waits import ByClient, Client, Excerpt, Excerpts
from chaos.history import Histories
from chaos.record import FaultRecord, RunRecord, WindowRecord


@dataclass(frozen=True, slots=True)
class CheckedFault:
    """A fault that was injected, and its measures in ms. downtime.py defines them."""

    fault: FaultRecord
    window: WindowRecord
    downtime_ms: ByClient  # empty: the run had no probe
    sham_ms: ByClient  # the downtime after signal 0
    longest_ms: ByClient  # the longest wait until the cluster was healthy
    control_ms: ByClient  # the same in an equally long time before the fault; empty: the last fault was too close
    gaps_ms: ByClient  # until the cluster was healthy
    gap_before_ms: float  # the longest gap of a writer in this window before the fault
    in_flight: int  # posts at the instant of the signal
    posts_per_second: float
    steps: Steps | None  # of the first election
    phases: Phases | None
    crowd_ms: CrowdWait | None  # None: no post was on its way to a crowd
    crowd_before_ms: CrowdWait | None  # in this window before the fault
    course_disconnected: bool  # their timeline ended; only `gaps_ms` has them, with their restart by the runner

    @property
    def budgeted_ms(self) -> float:
        """The longest gap of any client of the library."""
        gaps_ms = [ms for client, ms in self.gaps_ms.items() if client is not Client.COURSE]
        return max((*gaps_ms, self.crowd_ms.last if self.crowd_ms else 0))


def measure(record: RunRecord, seen: Histories, posts: Mapping[int, int]) -> Iterator[CheckedFault]:
    """Measure the faults that were injected. `posts`: the acknowledged posts of the writers, by window."""
    excerpts, crowd, elected = Excerpts(seen), CrowdWaits(seen), elections(record.journal)
    windows, ends_ns = {window.number: window for window in record.windows}, _course_ends_ns(seen)
    healthy_ns = record.began_ns  # since then, there was no fault
    for fault in (fault for fault in record.faults if fault.asked_ns):
        window = windows.get(fault.window) or _unfinished_window(fault, seen)
        asked_ns, end_ns = fault.asked_ns, fault.recovered_ns or window.end_ns
        excerpt = excerpts.between(min(healthy_ns, window.begin_ns), end_ns)
        before, control_ns = excerpt.before(asked_ns), asked_ns - (end_ns - asked_ns)
        disconnected = _is_disconnected(excerpt, ends_ns, asked_ns, end_ns)
        during = elected[_count_until(elected, asked_ns) : _count_until(elected, end_ns)]
        crowd_before_ms, crowd_ms = crowd.around(window.begin_ns, asked_ns, end_ns)
        downtime_ms = excerpt.downtimes_ms(fault.at_ns, fault.clock_error_ns, None if fault.is_instant else end_ns)
        yield CheckedFault(
            fault=fault,
            window=window,
            downtime_ms=_connected(downtime_ms, disconnected),
            sham_ms=excerpt.downtimes_ms(fault.sham_ns, fault.clock_error_ns) if fault.sham_ns else {},
            longest_ms=_connected(excerpt.longest_ms(asked_ns, end_ns), disconnected),
            control_ms=before.longest_ms(control_ns, asked_ns) if control_ns >= healthy_ns else {},
            gaps_ms=excerpt.gaps_ms(asked_ns, end_ns),
            gap_before_ms=before.gaps_ms(window.begin_ns, asked_ns).get(Client.WRITES, 0.0),
            in_flight=excerpt.in_flight(fault.at_ns),
            posts_per_second=posts.get(window.number, 0) / max(window.seconds, 1e-9),
            steps=_steps(fault, during[0], excerpt) if during else None,
            phases=phases(during, excerpt.successes_ns[Client.WRITES], asked_ns, end_ns),
            crowd_ms=crowd_ms,
            crowd_before_ms=crowd_before_ms,
            course_disconnected=disconnected,
        )
        healthy_ns = end_ns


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


def _course_ends_ns(seen: Histories) -> list[int]:
    """Return when timelines of the measured course clients ended, sorted."""
    followed = {client.follows for client in seen.courses}
    measured = (client for client in seen.courses if client.follows or client.author in followed)
    return sorted(timeline.ended_ns for client in measured for timeline in client.timelines if timeline.ended_ns)


def _is_disconnected(excerpt: Excerpt, ends_ns: Sequence[int], begin_ns: int, end_ns: int) -> bool:
    """Check whether a timeline ended in this time, or in the longest gap that overlaps it."""
    for received_ns in excerpt.successes_ns[Client.COURSE]:
        first_ns, last_ns = longest_span(received_ns, begin_ns, end_ns)
        begin_ns, end_ns = min(begin_ns, first_ns), max(end_ns, last_ns)
    return bisect_left(ends_ns, begin_ns) < bisect_right(ends_ns, end_ns)


def _connected(waits_ms: ByClient, course_disconnected: bool) -> ByClient:
    return {client: ms for client, ms in waits_ms.items() if not (course_disconnected and client is Client.COURSE)}
