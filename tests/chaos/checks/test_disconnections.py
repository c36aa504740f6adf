"""A fault of the router excuses only what happened during that fault."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from chaos.checks.course_posts import check_course
from chaos.checks.disconnections import deliveries_excused_since_ns
from chaos.checks.posts import check_posts
from chaos.measures.downtime import NEVER
from chaos.records.history import (
    CourseHistory,
    CourseTimeline,
    Delivery,
    Histories,
    ReceiverHistory,
    Result,
    StoppedFollowerHistory,
    Write,
    WriterHistory,
)
from chaos.records.record import FaultRecord, RunRecord
from tests.chaos.factories import S

ROUTER = "h1:3010"
SECONDS = range(1, 200)  # each author posts once in each, so a post has the number of its second
AUTHOR = WriterHistory("writer-1", "w", [Write(f"r/w/{n}", n, n * S, n * S, Result.OK, n) for n in SECONDS], True)
READ = ReceiverHistory("reread-h1", [Delivery(0, n, "w", f"r/w/{n}") for n in SECONDS], ended=True, live=False)
KILL = FaultRecord(2, "kill", "router", "h1", asked_ns=50 * S, done_ns=50 * S, recovered_ns=53 * S)
LOSS = replace(KILL, kind="loss", target="leader", healed_ns=52 * S)  # clients notice it by second 54
EARLIER = FaultRecord(1, "kill", "leader", "h2", asked_ns=40 * S, recovered_ns=48 * S)
LATER = replace(EARLIER, window=3, asked_ns=80 * S, recovered_ns=88 * S)


def run(*faults: FaultRecord) -> RunRecord:
    return RunRecord(run="r", router_hosts={ROUTER: "h1"}, faults=faults, finished=True)


def lost_typed(record: RunRecord, last_stored: int, ended: int = 51) -> list[str]:
    texts = [f"r/c/{n}" for n in range(1, ended)]
    typed_ns = [(n, n * S) for n in range(1, ended)]
    client = CourseHistory("course-1", "c", (CourseTimeline(ROUTER, texts, ended * S),), True, typed_ns)
    found = check_course(record, Histories(courses=(client,)), texts[last_stored:])
    assert found.lost_with_router + len(found.lost) == len(texts[last_stored:])
    return [finding.text for finding in found.lost]


def lost_deliveries(record: RunRecord, received: Sequence[int], ended: int = 51, opened: int = 0) -> str:
    timeline = CourseTimeline(ROUTER, (), ended * S, opened * S, received)
    client = CourseHistory("course-1", "c", (timeline,), ended=True, reads="w")
    found = check_posts(record, Histories((AUTHOR,), (READ,), courses=(client,))).delivered
    return " ".join(finding.sentence for finding in found.lost)


@pytest.mark.parametrize(
    ("faults", "first_in_flight"),
    [
        pytest.param((KILL,), 45, id="five seconds"),
        pytest.param((KILL, LATER), 45, id="before another fault"),
        pytest.param((replace(KILL, pace=0.5),), 40, id="longer on a slow machine"),
        pytest.param((EARLIER, KILL), 37, id="without the time of another fault"),
        pytest.param((replace(EARLIER, recovered_ns=45 * S), KILL), 45, id="after another fault"),
        pytest.param((replace(EARLIER, healed_ns=47 * S), KILL), 35, id="without the back-off of TCP"),
    ],
)
def test_only_posts_in_flight_may_be_lost(faults: Sequence[FaultRecord], first_in_flight: int) -> None:
    record, before = run(*faults), first_in_flight - 1
    assert lost_typed(record, last_stored=before) == []
    assert lost_typed(record, last_stored=before - 1) == [f"r/c/{before}"]
    assert lost_deliveries(record, range(1, before + 1)) == ""
    assert "silent long before" in lost_deliveries(record, range(1, before))


def test_a_timeline_that_was_opened_just_before_the_fault_needs_no_backlog() -> None:
    assert lost_deliveries(run(KILL), (), opened=45) == ""
    assert "silent long before" in lost_deliveries(run(KILL), (), opened=44)


@pytest.mark.parametrize(("ended", "is_excused"), [(49, False), (50, True), (54, True), (55, False)])
def test_a_client_that_types_must_notice_the_fault_in_time(ended: int, is_excused: bool) -> None:
    assert (lost_typed(run(LOSS), last_stored=ended - 2, ended=ended) == []) == is_excused


@pytest.mark.parametrize(
    ("newest", "ended", "is_excused"),
    [
        pytest.param(54, 114, True, id="silent since the fault"),
        pytest.param(54, 115, False, id="later than the keepalive"),
        pytest.param(55, 60, False, id="worked after the fault"),
        pytest.param(48, 49, False, id="before the fault"),
    ],
)
def test_a_later_disconnection_is_excused_only_if_the_fault_broke_the_timeline(
    newest: int, ended: int, is_excused: bool
) -> None:
    found = lost_deliveries(run(LOSS), range(1, newest + 1), ended)
    assert (found == "") if is_excused else ("ended without a fault" in found)


@pytest.mark.parametrize(("newest", "is_excused"), [(1, True), (54, True), (55, False)])
def test_a_stopped_client_may_lack_older_posts_unless_it_outlasted_the_fault(newest: int, is_excused: bool) -> None:
    stopped = StoppedFollowerHistory("stopped-1", "w", ROUTER, 1, 199, tuple(range(1, newest + 1)), 190 * S, True)
    found = check_posts(run(LOSS), Histories((AUTHOR,), (READ,), stopped_followers=(stopped,)))
    assert (found.of_stopped_followers == ()) == is_excused


@pytest.mark.parametrize(
    ("fault", "opened_ns", "received", "ended_ns", "is_excused"),
    [
        pytest.param(KILL, 50 * S, [1], 60 * S, True, id="opened before the kill"),
        pytest.param(KILL, 50 * S + 1, [1], 60 * S, False, id="opened after the kill, and worked"),
        pytest.param(KILL, 51 * S, [1], 53 * S, True, id="ended during the recovery"),
        pytest.param(KILL, 51 * S, [1], 53 * S + 1, False, id="ended after the recovery"),
        pytest.param(KILL, 53 * S, [], 60 * S, True, id="opened during the recovery, and never worked"),
        pytest.param(KILL, 53 * S + 1, [], 60 * S, False, id="opened after the recovery"),
        pytest.param(replace(KILL, recovered_ns=0), 60 * S, [1], 190 * S, True, id="no recovery"),
    ],
)
def test_a_fault_excuses_only_the_timelines_that_have_met_it(
    fault: FaultRecord, opened_ns: int, received: Sequence[int], ended_ns: int, is_excused: bool
) -> None:
    timeline = CourseTimeline(ROUTER, (), ended_ns, opened_ns, received)
    assert deliveries_excused_since_ns(run(fault), timeline, S, was_stopped=False) == (0 if is_excused else NEVER)


@pytest.mark.parametrize(
    "record",
    [
        replace(run(), finished=False),
        replace(run(), problems=("interrupted",)),
        run(EARLIER, replace(KILL, asked_ns=0)),
    ],
)
def test_a_record_that_may_lack_a_fault_excuses_all_deliveries(record: RunRecord) -> None:
    assert deliveries_excused_since_ns(record, CourseTimeline(ROUTER, (), S), 0, was_stopped=False) == 0


def test_a_fault_that_was_not_injected_excuses_no_typed_post() -> None:
    assert lost_typed(run(replace(KILL, asked_ns=0)), last_stored=49) == ["r/c/50"]


def test_an_injection_that_was_interrupted_excuses_the_posts_in_flight() -> None:
    interrupted = run(replace(KILL, asked_ns=0, recovered_ns=0, tried_ns=KILL.asked_ns))
    assert lost_typed(interrupted, last_stored=43) == ["r/c/44"]
