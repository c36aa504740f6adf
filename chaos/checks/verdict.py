"""Gives a run one of four verdicts, with its reasons.

    fail        a guarantee was broken: a post was lost, duplicated or out of order, a follow was wrong, masters
                disagree, a target did not recover, or a fault harmed another process
    too slow    no guarantee was broken, but clients waited longer than the budget for this kind of fault allows
    no verdict  nothing was wrong, but the run did not test everything (coverage.py)
    pass        everything was tested, and nothing was wrong

The last posts of a course client may be lost if a fault affects its router. The downtime of course clients is
reported, but counts against no budget: they cannot leave a router that fails, so no failover can shorten their wait.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

from chaos.checks.agreement import different_states, two_leaders
from chaos.checks.course_posts import CoursePosts, as_writers, check_course, check_stopped_readers
from chaos.checks.coverage import coverage_gaps
from chaos.checks.crowd import CrowdWait, CrowdWaits, check_crowd
from chaos.checks.delivery import Delivered, Finding, check_delivery
from chaos.checks.downtime import (
    acknowledged,
    arrivals_downtime_ms,
    calm_ms,
    course_downtime,
    reads_downtime_ms,
    timeline_downtime_ms,
    writes_downtime_ms,
)
from chaos.checks.follows import check_follows
from chaos.checks.phases import Phases, phases
from chaos.history import Histories
from chaos.plan import Plan
from chaos.record import FaultRecord, RunRecord, WindowRecord


class Word(StrEnum):
    PASS = "pass"
    FAIL = "fail"
    TOO_SLOW = "too slow"
    NO_VERDICT = "no verdict"


@dataclass(frozen=True, slots=True)
class CheckedFault:
    """A fault that was injected, and the longest waits of clients for it."""

    fault: FaultRecord
    window: WindowRecord
    writes_ms: float
    timeline_ms: float
    reads_ms: float
    arrivals_ms: float  # of new clients
    calm_ms: float  # the longest wait of a writer in this window before the fault
    posts_per_second: float
    phases: Phases | None  # of the writers' wait, if a leader was elected in it
    crowd_ms: CrowdWait | None  # None: no post was on its way to a crowd
    calm_crowd_ms: CrowdWait | None  # in this window before the fault
    course_ms: float | None  # None: no course client followed another one
    course_disconnected: bool  # their timeline ended, so `course_ms` includes their restart by the runner

    @property
    def longest_ms(self) -> float:
        """The longest wait of any client of the library."""
        crowd_ms = self.crowd_ms.last if self.crowd_ms else 0
        return max(self.writes_ms, self.timeline_ms, self.reads_ms, self.arrivals_ms, crowd_ms)


@dataclass(frozen=True, slots=True)
class Verdict:
    """The verdict on a run, with everything that was found."""

    word: Word
    reasons: tuple[str, ...]
    delivered: Delivered
    course: CoursePosts
    follows: tuple[Finding, ...]
    two_leaders: tuple[str, ...]  # a sentence for each term that has them
    different_states: tuple[str, ...]  # a sentence for each log entry at which masters differ
    faults: tuple[CheckedFault, ...]
    stopped_readers: tuple[str, ...]  # a sentence for each one that missed posts


def check_run(plan: Plan, record: RunRecord, seen: Histories) -> Verdict:
    """Check the records of a run, and return the verdict."""
    delivered = check_delivery((*seen.writers, *as_writers(seen.courses)), seen.readers) + check_crowd(seen)
    course = check_course(record, seen)
    follows = check_follows(seen.mixers, seen.writers)
    leaders, states = tuple(two_leaders(record.leaders)), tuple(different_states(record.digests))
    crowd = CrowdWaits(seen)
    faults = tuple(_check_fault(fault, record, seen, crowd) for fault in record.faults if fault.asked_ns)
    stopped = tuple(check_stopped_readers(record, seen))
    failures = (
        *_wrong_posts(delivered, course),
        *(f"{len(follows)} follows are wrong, the first is {f.text}: {f.sentence}" for f in follows[:1]),
        *stopped,
        *leaders,
        *states,
        *_not_recovered(record),
    )
    waits_ms = {checked.fault.window: checked.writes_ms for checked in faults}
    slow, missing = _over_budget(plan, faults), coverage_gaps(plan, record, seen, waits_ms)
    word = Word.FAIL if failures else Word.TOO_SLOW if slow else Word.NO_VERDICT if missing else Word.PASS
    reasons = (*failures, *slow, *missing)
    return Verdict(word, reasons, delivered, course, follows, leaders, states, faults, stopped)


def _check_fault(fault: FaultRecord, record: RunRecord, seen: Histories, crowd: CrowdWaits) -> CheckedFault:
    window = next((w for w in record.windows if w.number == fault.window), None)
    if window is None:  # the runner ended during this window
        last = max((w.answered_ns for w in seen.acknowledged), default=fault.done_ns)
        window = WindowRecord(fault.window, fault.asked_ns, max(last, fault.done_ns))
    end_ns = fault.recovered_ns or window.end_ns
    course_ms, course_disconnected = course_downtime(seen.courses, fault.asked_ns, end_ns)
    return CheckedFault(
        fault=fault,
        window=window,
        writes_ms=writes_downtime_ms(seen.writers, fault.asked_ns, end_ns),
        timeline_ms=timeline_downtime_ms(seen.readers, seen.writers, fault.asked_ns, end_ns),
        reads_ms=reads_downtime_ms(seen.visitors, fault.asked_ns, end_ns),
        arrivals_ms=arrivals_downtime_ms(seen.visitors, fault.asked_ns, end_ns),
        calm_ms=calm_ms(seen.writers, window.begin_ns, fault.asked_ns),
        posts_per_second=acknowledged(seen.writers, window.begin_ns, window.end_ns) / max(window.seconds, 1e-9),
        phases=phases(record.journal, seen.writers, fault.asked_ns, end_ns),
        crowd_ms=crowd.during(fault.asked_ns, end_ns),
        calm_crowd_ms=crowd.before(window.begin_ns, fault.asked_ns),
        course_ms=course_ms,
        course_disconnected=course_disconnected,
    )


def _wrong_posts(delivered: Delivered, course: CoursePosts) -> list[str]:
    found = delivered.wrong | {"lost for a course client": course.lost}
    return [
        f"{len(findings)} {_posts(len(findings))} {what}, the first is {findings[0].text}: {findings[0].sentence}"
        for what, findings in found.items()
        if findings
    ]


def _not_recovered(record: RunRecord) -> list[str]:
    return [
        f"window {fault.window}, {fault.label} on {fault.host}: {fault.problem}"
        for fault in record.faults
        if fault.asked_ns and fault.problem
    ]


def _over_budget(plan: Plan, faults: Sequence[CheckedFault]) -> list[str]:
    """Return a sentence for each exceeded budget. The wait of the baseline's client does not count against it."""
    return [
        f"window {checked.fault.window}, {checked.fault.label}: clients waited for"
        f" {checked.longest_ms:.0f} ms, the budget is {budget_ms:.0f} ms"
        for checked in faults
        if (budget_ms := plan.budgets_ms.get(checked.fault.kind, 0))
        and checked.longest_ms - checked.fault.bare_ms > budget_ms
    ]


def _posts(n: int) -> str:
    return "post was" if n == 1 else "posts were"
