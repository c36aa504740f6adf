"""Downtime runs from a signal to the first post sent after it. A gap is the longest span between two successes."""

import dataclasses
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.checks.coverage import by_window
from chaos.measures.budgets import net_gap
from chaos.measures.costs import CheckedFault, measure
from chaos.measures.downtime import NEVER, Wait, downtime_ms, longest_between_ms, longest_ns
from chaos.measures.percentiles import Summary, summarise, summarise_many
from chaos.measures.waits import ByClient, Client, acknowledgements
from chaos.records.history import CourseHistory, CourseTimeline, Histories, ReceiverHistory, Result, VisitorHistory
from chaos.records.record import RunRecord
from chaos.records.streams import Slices
from tests.chaos.factories import MS, PLAN, RECEIVERS, RECORD, SEEN, WRITERS, silent, spoil_writer, with_deliveries


def measured(record: RunRecord, seen: Histories) -> tuple[CheckedFault, ...]:
    return measure(PLAN, record, seen, {})[0]


def fault_between(begin_ms: int, end_ms: int, **clients: object) -> CheckedFault:
    fault = dataclasses.replace(RECORD.faults[0], asked_ns=begin_ms * MS, recovered_ns=end_ms * MS)
    return measured(dataclasses.replace(RECORD, faults=(fault,)), Histories(**clients))[0]


def gaps_ms(begin_ms: int, end_ms: int, **clients: object) -> ByClient:
    return fault_between(begin_ms, end_ms, **clients).gaps_ms


def waits(*spans_ms: tuple[int, int]) -> list[Wait]:
    return [Wait(began * MS, ended * MS) for began, ended in spans_ms]


def test_the_downtime_ends_with_the_first_post_that_was_sent_after_the_signal() -> None:
    posts = waits((0, 4), (5, 9), (10, 14), (15, 40), (41, 45))
    assert downtime_ms(posts, 12 * MS) == 28, "the answer at 14 ms was on its way, and proves nothing"
    assert downtime_ms(posts, 9 * MS) == 5
    assert downtime_ms(posts, 9 * MS, error_ns=2 * MS) == 31, "the post at 10 ms may have come before the signal"
    assert downtime_ms(posts, 42 * MS) is None
    assert downtime_ms([Wait(50, NEVER)], 42) is None


def test_the_time_between_faults_has_no_wait_that_either_has_caused() -> None:
    backlog, stopped_by_next = waits((50, 400), (150, 401)), waits((995, 1500))
    assert longest_between_ms(backlog + waits((500, 520)) + stopped_by_next, 100 * MS, 1000 * MS) == 20
    assert longest_between_ms(waits((700, 1500)), 100 * MS, 1000 * MS) == 300, "this outage began before the fault"


def test_a_failed_post_waits_for_the_next_acknowledgement() -> None:
    writer = spoil_writer(WRITERS[0], 2, result=Result.UNKNOWN)
    assert list(acknowledgements(writer))[:3] == waits((5, 6), (10, 16), (15, 16))


def test_slow_posts_count_even_if_their_answers_come_steadily() -> None:
    late = (dataclasses.replace(write, answered_ns=write.invoked_ns + 250 * MS) for write in WRITERS[0].writes)
    seen = Histories((dataclasses.replace(WRITERS[0], writes=tuple(late)),))
    checked = measured(RECORD, seen)[0]
    assert (checked.gaps_ms[Client.WRITES], checked.waits.longest_ms[Client.WRITES]) == (5, 250)


@given(st.lists(st.integers(0, 1000), max_size=50), st.lists(st.tuples(st.integers(0, 900), st.integers(1, 200))))
def test_slices_have_the_same_gaps_as_the_whole_history(times: list[int], spans: list[tuple[int, int]]) -> None:
    slices = Slices(times := sorted(times), lambda at: (at, at))
    for begin, length in sorted(spans):
        end = begin + length
        assert longest_ns(slices.between(begin, end), begin, end) == longest_ns(times, begin, end)


def delayed(found: ReceiverHistory, begin_ms: int, end_ms: int) -> ReceiverHistory:
    """Without the deliveries in between."""
    return with_deliveries(found, [d for d in found.deliveries if not begin_ms * MS < d.at_ns < end_ms * MS])


def test_a_span_can_begin_before_the_fault_and_end_after_the_window() -> None:
    assert longest_ns([0, 90, 130, 140], 100, 200) == 60  # 140 to the end, nothing came any more
    assert longest_ns([0, 90, 130, 140, 150, 205], 100, 200) == 55
    assert longest_ns([0, 50, 110, 120, 130], 100, 125) == 60


def test_without_any_event_the_span_is_the_whole_window() -> None:
    assert longest_ns([], 100, 200) == 100


@given(st.lists(st.integers(0, 1000), max_size=50), st.integers(0, 900), st.integers(1, 100))
def test_the_span_equals_the_longest_gap_between_all_pairs(times: list[int], begin: int, length: int) -> None:
    times, end = sorted(times), begin + length
    ends = [] if times and times[0] <= begin else [begin]
    ends += [] if times and times[-1] >= end else [end]
    spans = [(a, b) for a, b in pairwise(sorted({*times, *ends})) if b > begin and a < end]
    assert longest_ns(times, begin, end) == max((b - a for a, b in spans), default=0)


def test_the_gap_of_steady_writes_is_their_interval() -> None:
    assert gaps_ms(300, 1000, writers=WRITERS)[Client.WRITES] == pytest.approx(5)


def test_the_worst_writer_counts() -> None:
    writers = (silent(WRITERS[0], 301, 306), silent(WRITERS[1], 301, 401))
    assert gaps_ms(303, 1000, writers=writers)[Client.WRITES] == pytest.approx(100)


def test_a_pause_before_the_fault_does_not_count() -> None:
    assert gaps_ms(300, 1000, writers=(silent(WRITERS[0], 101, 201),))[Client.WRITES] == pytest.approx(5)


def test_a_follower_that_gets_nothing_while_posts_are_acknowledged_is_down() -> None:
    receivers = (RECEIVERS[0], delayed(RECEIVERS[1], 302, 382))
    assert gaps_ms(300, 1000, writers=WRITERS, receivers=receivers)[Client.TIMELINE] == pytest.approx(80)


def test_a_span_in_which_nothing_was_acknowledged_does_not_count() -> None:
    assert longest_ns([0, 10, 90, 95], 5, 100, within=[92, 93]) == 5
    assert longest_ns([0, 10, 90, 95], 5, 100, within=[10, 90]) == 0
    assert longest_ns([0, 10, 90, 95], 5, 100, within=[50]) == 80


def test_reads_and_new_clients_are_down_until_they_get_an_answer() -> None:
    arrivals = ((100 * MS, 120 * MS), (280 * MS, 330 * MS), (950 * MS, 0))
    visitor = VisitorHistory("visitor-1", (290 * MS, 310 * MS, 990 * MS), arrivals, ended=True)
    assert gaps_ms(300, 320, visitors=(visitor,))[Client.READS] == pytest.approx(680)
    arriving = dataclasses.replace(visitor, reads_ns=range(0, 2000 * MS, 10 * MS))
    assert net_gap(fault_between(300, 900, visitors=(arriving,))).ms == pytest.approx(50)
    assert net_gap(fault_between(300, 1050, visitors=(arriving,))).ms == pytest.approx(100)


@pytest.mark.parametrize(
    ("ended_ms", "disconnected"), [(0, False), (100, False), (310, True), (950, True), (1500, False)]
)
def test_course_clients_wait_at_the_follower_and_note_an_ended_timeline(ended_ms: int, disconnected: bool) -> None:
    typed_ns = [(n, n * 20 * MS) for n in range(100)]
    author = CourseHistory("course-1", "a", (CourseTimeline("h1:3010", (), ended_ms * MS),), True, typed_ns)
    received_ns = [(n, n * 20 * MS) for n in range(100) if not 15 < n < 25]
    follower = CourseHistory("course-2", "b", (), ended=True, follows="a", received_ns=received_ns)
    other = CourseHistory("course-3", "c", (CourseTimeline("h1:3010", (), ended_ms * MS),), ended=True)
    checked = measured(RECORD, Histories(courses=(author, follower, other)))[0]
    assert checked.waits.disconnected == disconnected
    assert not checked.gaps_ms, "no budget limits course clients"
    assert checked.waits.longest_ms[Client.COURSE] == 180, "the page has the time beside the disconnection"
    checked = measured(RECORD, Histories(courses=(other,)))[0]
    assert (checked.waits.longest_ms, checked.waits.disconnected) == ({}, disconnected), "every course client counts"


def test_the_longest_wait_leaves_out_the_pauses_of_a_client() -> None:
    visitor = VisitorHistory("visitor-1", [ms * MS for ms in (250, 302, 372, *range(424, 2000, 52))], (), ended=True)
    checked = measured(RECORD, Histories(WRITERS, visitors=(visitor,)))[0]
    assert checked.waits.longest_ms == {Client.WRITES: 1, Client.READS: 20}


def test_fresh_reads_have_no_downtime() -> None:
    assert Client.TIMELINE not in gaps_ms(300, 1000, writers=WRITERS, receivers=RECEIVERS[2:])


def test_throughput_counts_all_writers() -> None:
    assert by_window(RECORD, (write.answered_ns for write in SEEN.acknowledged))[1] == pytest.approx(400, abs=4)


def test_percentiles_are_measured_values() -> None:
    assert summarise([3.0, 1.0, 2.0]) == Summary(3, 1.0, 2.0, 3.0, 3.0)
    assert summarise([float(n) for n in range(1, 201)]) == Summary(200, 1.0, 100.0, 198.0, 200.0)
    assert summarise_many(n + 0.25 for n in range(1, 201)) == Summary(200, 1.25, 100.0, 198.0, 200.25)
