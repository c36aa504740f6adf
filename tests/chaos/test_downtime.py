"""Downtime is the longest span between two successes that has anything to do with the fault."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.checks.downtime import (
    acknowledged,
    arrivals_downtime_ms,
    calm_ms,
    course_downtime,
    longest_ns,
    reads_downtime_ms,
    timeline_downtime_ms,
    writes_downtime_ms,
)
from chaos.checks.percentiles import Summary, summarise
from chaos.history import CourseHistory, CourseTimeline, ReaderHistory, VisitorHistory
from tests.chaos.factories import MS, READERS, WRITERS, S, silent, with_deliveries


def deaf(found: ReaderHistory, begin_ms: int, end_ms: int) -> ReaderHistory:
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


def test_the_downtime_of_steady_writes_is_their_interval() -> None:
    assert writes_downtime_ms(WRITERS, 300 * MS, 1000 * MS) == pytest.approx(5)


def test_the_worst_writer_counts() -> None:
    writers = (silent(WRITERS[0], 301, 306), silent(WRITERS[1], 301, 401))
    assert writes_downtime_ms(writers, 303 * MS, 1000 * MS) == pytest.approx(100)


def test_a_pause_before_the_fault_does_not_count() -> None:
    assert writes_downtime_ms((silent(WRITERS[0], 101, 201),), 300 * MS, 1000 * MS) == pytest.approx(5)


def test_a_follower_that_gets_nothing_while_posts_are_acknowledged_is_down() -> None:
    readers = (READERS[0], deaf(READERS[1], 302, 382))
    assert timeline_downtime_ms(readers, WRITERS, 300 * MS, 1000 * MS) == pytest.approx(80)


def test_a_span_in_which_nothing_was_acknowledged_does_not_count() -> None:
    assert longest_ns([0, 10, 90, 95], 5, 100, within=[92, 93]) == 5
    assert longest_ns([0, 10, 90, 95], 5, 100, within=[10, 90]) == 0
    assert longest_ns([0, 10, 90, 95], 5, 100, within=[50]) == 80


def test_reads_and_new_clients_are_down_until_they_get_an_answer() -> None:
    arrivals = ((100 * MS, 120 * MS), (280 * MS, 330 * MS), (950 * MS, 0))
    visitor = VisitorHistory("visitor-1", (290 * MS, 310 * MS, 990 * MS), arrivals, ended=True)
    assert reads_downtime_ms((visitor,), 300 * MS, 320 * MS) == pytest.approx(680)
    assert arrivals_downtime_ms((visitor,), 300 * MS, 900 * MS) == pytest.approx(50)
    assert arrivals_downtime_ms((visitor,), 300 * MS, 1050 * MS) == pytest.approx(100)


@pytest.mark.parametrize(("ended_ms", "disconnected"), [(0, False), (100, False), (310, True), (1500, False)])
def test_course_downtime_is_the_gap_at_the_follower_and_notes_an_ended_timeline(
    ended_ms: int, disconnected: bool
) -> None:
    author = CourseHistory("course-1", "a", (CourseTimeline("h1:3010", (), ended_ms * MS),), ended=True)
    received_ns = {n: n * 20 * MS for n in range(100) if not 15 < n < 25}
    follower = CourseHistory("course-2", "b", (), ended=True, follows="a", received_ns=received_ns)
    other = CourseHistory("course-3", "c", (CourseTimeline("h2:3010", (), 310 * MS),), ended=True)
    assert course_downtime((author, follower, other), 305 * MS, S) == (200, disconnected)
    assert course_downtime((author, other), 305 * MS, S) == (None, False)


def test_fresh_reads_have_no_downtime() -> None:
    assert timeline_downtime_ms(READERS[2:], WRITERS, 300 * MS, 1000 * MS) == 0


def test_throughput_counts_all_writers() -> None:
    assert acknowledged(WRITERS, 0, S) == pytest.approx(400, abs=4)


def test_percentiles_are_measured_values() -> None:
    assert summarise([3.0, 1.0, 2.0]) == Summary(3, 1.0, 2.0, 3.0, 3.0)
    assert summarise([float(n) for n in range(1, 201)]) == Summary(200, 1.0, 100.0, 198.0, 200.0)


def test_the_wait_before_the_fault_leaves_out_later_pauses() -> None:
    writers = (silent(WRITERS[0], 101, 151), silent(WRITERS[1], 299, 901))
    assert calm_ms(writers, 0, 300 * MS) == pytest.approx(50)
