"""Gives a run one of four verdicts, with its reasons.

    fail        a guarantee was broken: a post was lost, duplicated or out of order, a follow was wrong, a read was
                stale, masters disagree, a target did not recover, or a process ended or reported corruption without
                a fault
    too slow    no guarantee was broken, but clients waited longer than the budget for this kind of fault allows
    no verdict  nothing was wrong, but the run did not test everything (coverage.py)
    pass        everything was tested, and nothing was wrong

The last posts of a course client may be lost if a fault affects its router. The downtime of course clients is
reported, but counts against no budget: they cannot leave a router that fails, so no failover can shorten their wait.
Their other lost posts fail the run.
"""

from dataclasses import dataclass
from enum import StrEnum

from chaos.checks.agreement import alarms, different_states, two_leaders
from chaos.checks.course_posts import CoursePosts, check_course
from chaos.checks.coverage import by_window, coverage_gaps
from chaos.checks.delivery import Delivered
from chaos.checks.ends import Crash, crashes
from chaos.checks.follows import check_follows
from chaos.checks.posts import check_posts, stale_pages
from chaos.checks.repairs import false_alarms, unrepaired
from chaos.checks.timelines import Finding
from chaos.measures.budgets import Budget, judge_budgets
from chaos.measures.costs import CheckedFault, Waits, measure
from chaos.measures.waits import Client
from chaos.records.counts import counted
from chaos.records.history import Histories
from chaos.records.plan import Plan
from chaos.records.record import RunRecord


class Word(StrEnum):
    PASS = "pass"
    FAIL = "fail"
    TOO_SLOW = "too slow"
    NO_VERDICT = "no verdict"


@dataclass(frozen=True, slots=True)
class Verdict:
    """The verdict on a run, with everything that was found."""

    word: Word
    reasons: tuple[str, ...]
    delivered: Delivered
    course: CoursePosts
    follows: tuple[Finding, ...]
    stale_pages: tuple[str, ...]  # a sentence for each
    two_leaders: tuple[str, ...]  # a sentence for each term that has them
    different_states: tuple[str, ...]  # a sentence for each log entry at which masters differ, and for each alarm
    faults: tuple[CheckedFault, ...]
    between_faults: tuple[Waits, ...]
    stopped_followers: tuple[str, ...]  # a sentence for each of their first wrong posts
    crashes: tuple[Crash, ...]
    unrepaired: tuple[str, ...]  # a sentence for each master that came back without the repair that its fault needs
    budgets: tuple[Budget, ...]


def check_run(plan: Plan, record: RunRecord, seen: Histories) -> Verdict:
    """Check the records of a run, and return the verdict."""
    timelines = check_posts(record, seen)
    delivered = timelines.delivered
    course = check_course(record, seen, delivered.unstored)
    follows = check_follows(seen.mixers) + timelines.of_mixers
    stale = stale_pages(seen.writers)
    leaders = tuple(two_leaders(record.leaders))
    states = (*different_states(record.digests), *alarms(record.journal), *false_alarms(record))
    posts = by_window(record, (write.answered_ns for write in seen.acknowledged))
    faults, between = measure(plan, record, seen, posts)
    stopped = tuple(map(str, timelines.of_stopped_followers[:3]))
    crashed, not_repaired = crashes(record), unrepaired(record)
    failures = (
        *_wrong_posts(delivered, course),
        *(f"{counted(len(follows), 'follow is', 'follows are')} wrong, the first is {first}" for first in follows[:1]),
        *(f"{counted(len(stale), 'page was', 'pages were')} stale; first, {first}" for first in stale[:1]),
        *stopped,
        *leaders,
        *states,
        *_not_recovered(record),
        *not_repaired,
        *(crash.sentence for crash in crashed),
    )
    waits_ms = {checked.fault.window: checked.waits.longest_ms.get(Client.WRITES, 0) for checked in faults}
    budgets = judge_budgets(plan, faults)
    slow = [problem for budget in budgets for problem in budget.problems]
    missing = coverage_gaps(plan, record, seen, posts, waits_ms)
    word = Word.FAIL if failures else Word.TOO_SLOW if slow else Word.NO_VERDICT if missing else Word.PASS
    return Verdict(
        word=word,
        reasons=(*failures, *slow, *missing),
        delivered=delivered,
        course=course,
        follows=follows,
        stale_pages=stale,
        two_leaders=leaders,
        different_states=states,
        faults=faults,
        between_faults=between,
        stopped_followers=stopped,
        crashes=crashed,
        unrepaired=not_repaired,
        budgets=budgets,
    )


def _wrong_posts(delivered: Delivered, course: CoursePosts) -> list[str]:
    found = delivered.wrong | {"lost for a course client": course.lost}
    return [
        f"{counted(len(findings), 'post was', 'posts were')} {what}, the first is {findings[0]}"
        for what, findings in found.items()
        if findings
    ]


def _not_recovered(record: RunRecord) -> list[str]:
    return [
        f"window {fault.window}, {fault.name}: {fault.problem}"
        for fault in record.faults
        if fault.asked_ns and fault.problem
    ]
