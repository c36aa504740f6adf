"""Each part that a run has not tested gives one sentence, which names that part."""

from dataclasses import replace
from typing import Any

import pytest

from chaos.checks.coverage import by_window, coverage_gaps
from chaos.records.history import (
    Change,
    CourseHistory,
    CourseTimeline,
    CrowdHistory,
    FollowList,
    Histories,
    MixerHistory,
    PageRead,
    Result,
    StoppedFollowerHistory,
    VisitorHistory,
)
from chaos.records.plan import Plan, Step
from chaos.records.record import FaultRecord, RunRecord, StateDigest, WindowRecord
from tests.chaos.checks.short_runs import assert_sentences, reader, writer
from tests.chaos.factories import S

# A run that has only just tested everything.
STEP = Step("kill", "slave", 0.3, 0.0)
PLAN = Plan(1, 5.0, (STEP,))
FAULT = FaultRecord(1, "kill", "slave", "h2", asked_ns=S, recovered_ns=2 * S)
DIGESTS = (StateDigest("h1", 9, "abc"), StateDigest("h2", 9, "abc"))
RECORD = RunRecord(
    masters=("h1", "h2"),
    faults=(FAULT,),
    windows=(WindowRecord(1, 0, 5 * S),),
    digests=DIGESTS,
    reread=("h1", "h2"),
    finished=True,
)
CHANGES = [Change("a", True, S, S, Result.OK, changed=True)] * 20
LISTS = [FollowList(master, S, S, frozenset()) for master in RECORD.masters]
MIXER = MixerHistory("mixer-1", "m", CHANGES, LISTS, True, reader("", "mixed-1"), reader("", "live-1"))
WRITER = replace(writer("a1@1"), reads_pages=True, pages=[PageRead(master, 1, "a1") for master in RECORD.masters])
VISITOR = VisitorHistory("visitor-1", [S], [(S, S)], ended=True)
TIMELINE = CourseTimeline("h1:3010", ["r/c/1"], received=[1])
COURSE = CourseHistory("course-1", "c", (TIMELINE, CourseTimeline("h1:3010", ())), ended=True, reads="a")
SEEN = Histories(
    writers=(WRITER,),
    receivers=(reader(""), reader("", "reread-h1", live=False)),
    mixers=(MIXER,),
    courses=(COURSE,),
    visitors=(VISITOR,),
    stopped_followers=(StoppedFollowerHistory("stopped-1", "a", "h1:3010", 1, 1, (1,), 0, ended=True),),
    crowd=(CrowdHistory("crowd-1", 1, 0, 0, (), (), 0, ended=True),),
    crowd_authors=(writer("b1@2"),),
    probes=(writer("p1@3"),),
)


def gaps(
    plan: Plan = PLAN, record: RunRecord = RECORD, seen: Histories = SEEN, posts: int = 50, wait_ms: float = 0
) -> list[str]:
    return coverage_gaps(plan, record, seen, {1: posts} if posts else {}, {1: wait_ms} if wait_ms else {})


def test_a_time_counts_for_the_window_that_it_is_in() -> None:
    record = RunRecord(windows=(WindowRecord(1, 10, 20), WindowRecord(2, 25, 30)))
    assert by_window(record, range(34)) == {1: 10, 2: 5, 3: 4}


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({}, []),
        ({"faults": ()}, ["1 window"]),
        ({"faults": (replace(FAULT, asked_ns=0, recovered_ns=0),)}, ["1 kill slave injected"]),
        ({"faults": (replace(FAULT, recovered_ns=0),)}, ["1 slave h2 recovered"]),
        ({"faults": (replace(FAULT, recovered_ns=0, problem="not back"),)}, []),  # that fails the run
        ({"clients": ("ann", "bob", "live-1")}, ["bob"]),
        ({"reread": ("h1",)}, ["h2 read"]),
        ({"reread": (), "slow_hosts": ("h1", "h2")}, ["any read"]),
        ({"digests": DIGESTS[:1]}, ["states"]),
        ({"digests": (DIGESTS[0], StateDigest("h2", 10, "abc"))}, ["states"]),
        ({"slow_hosts": ("h2",)}, []),
    ],
)
def test_a_gap_in_the_record_of_the_runner_is_named(change: dict[str, Any], expected: list[str]) -> None:
    assert_sentences(gaps(record=replace(RECORD, **change)), *expected)


@pytest.mark.parametrize(("steps", "expected"), [(0, "plan"), (3, "2 3 windows")])
def test_a_run_needs_all_planned_faults_and_at_least_one(steps: int, expected: str) -> None:
    assert_sentences(gaps(plan=replace(PLAN, steps=(STEP,) * steps)), expected)


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({"receivers": SEEN.receivers[1:]}, ["follower"]),
        ({"writers": (replace(WRITER, pages=WRITER.pages[:1] * 2),)}, ["master page"]),
        ({"writers": (replace(WRITER, reads_pages=False, pages=()),)}, []),
        ({"crowd_authors": (writer("b1?"),)}, ["crowd"]),
        ({"crowd_authors": (), "crowd": ()}, []),
        ({"crowd_authors": ()}, ["crowd"]),
        ({"courses": (replace(COURSE, timelines=(replace(TIMELINE, typed=()),)),)}, ["course-1 typed"]),
        ({"courses": (replace(COURSE, timelines=(replace(TIMELINE, received=()),)),)}, ["course-1 received"]),
        ({"courses": (replace(COURSE, timelines=(replace(TIMELINE, received=()),), reads=""),)}, []),
        ({"mixers": (replace(MIXER, changes=CHANGES[1:]),)}, ["mixer-1 19 20"]),
        ({"mixers": (replace(MIXER, listings=LISTS[:1] * 2),)}, ["mixer-1 listed"]),
        ({"mixers": (replace(MIXER, timeline=reader("", ended=False)),)}, ["mixer-1 read"]),
        ({"mixers": (replace(MIXER, live=reader("", "live-1", ended=False)),)}, ["live-1 early"]),
        ({"mixers": (replace(MIXER, live=None),)}, []),
        ({"visitors": (replace(VISITOR, reads_ns=()),)}, ["1 visitor-1 read"]),
        ({"visitors": (VISITOR, replace(VISITOR, arrivals_ns=[(S, 0)]))}, ["1 log in"]),
    ],
)
def test_a_client_that_has_not_done_its_part_is_named(change: dict[str, Any], expected: list[str]) -> None:
    assert_sentences(gaps(seen=replace(SEEN, **change)), *expected)


def test_a_window_that_is_shortened_by_downtime_needs_no_login() -> None:
    assert gaps(seen=replace(SEEN, visitors=(replace(VISITOR, arrivals_ns=()),)), wait_ms=1) == []


@pytest.mark.parametrize(
    ("faults", "wait_ms", "least"),
    [((FAULT,), 0, 50), ((), 0, 50), ((FAULT,), 2000, 30), ((replace(FAULT, pace=0.5),), 0, 25), ((FAULT,), 5000, 1)],
)
def test_a_window_needs_ten_posts_for_each_second_without_downtime(
    faults: tuple[FaultRecord, ...], wait_ms: int, least: int
) -> None:
    def about_posts(posts: int) -> list[str]:
        return [
            gap for gap in gaps(record=replace(RECORD, faults=faults), posts=posts, wait_ms=wait_ms) if "posts" in gap
        ]

    assert about_posts(least) == []
    assert_sentences(about_posts(least - 1), f"1 {least - 1} {least}")


def test_a_long_window_that_is_mostly_downtime_needs_only_the_posts_of_the_rest() -> None:
    assert gaps(record=replace(RECORD, windows=(WindowRecord(1, 0, 200 * S),)), posts=10, wait_ms=199_000) == []
