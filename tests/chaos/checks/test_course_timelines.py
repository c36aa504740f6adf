"""The timeline of a course client is a backlog of 20 posts, newest first, and then all later posts."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from chaos.checks.course_posts import check_course
from chaos.checks.posts import check_posts
from chaos.records.history import CourseHistory, CourseTimeline, Histories, MixerHistory, StoppedFollowerHistory
from chaos.records.record import FaultRecord, RunRecord
from tests.chaos.checks.short_runs import assert_findings, assert_wrong, reader, text, writer
from tests.chaos.factories import S

ROUTER = "h1:3010"
RECORD = RunRecord(run="r", router_hosts={ROUTER: "h1"}, finished=True)
KILL = FaultRecord(1, "kill", "router", "h1", asked_ns=50 * S)


def stored(count: int) -> Histories:
    """Return a run in which post n is sent at the time 10 n, and stored at the position 100 + n."""
    numbers = range(1, count + 1)
    posts = " ".join(f"a{n}@{100 + n}" for n in numbers)
    author = writer(posts, **{f"a{n}": (10 * n, 10 * n + 1) for n in numbers})
    return Histories((author,), (reader(posts, live=False),))


def client(received: Sequence[int], last: int = 3, ended_ns: int = 0, ended: bool = True) -> tuple[CourseHistory]:
    timeline = CourseTimeline(ROUTER, (), ended_ns, 25, received)
    return (CourseHistory("course-1", "c", (timeline,), ended, reads="a", last=last),)


@pytest.mark.parametrize(
    ("courses", "expected"),
    [
        (client([1, 2, 3]), ""),
        (client([2, 1, 3]), ""),
        (client([4, 3, 2, 1]), ""),
        (client([2, 3]), "lost a1 course-1 101"),
        (client([3, 1]), "lost a2 course-1 102"),
        (client([3]), ""),
        (client([1, 2]), "lost a3 course-1 103 h1:3010 silent"),
        (client([1]), "lost a2 h1:3010 silent"),
        (client([], last=1), "lost a1 h1:3010 silent"),
        (client([], last=0), ""),
        (client([], ended=False), ""),
        (client([1, 2, 3], ended_ns=99), "lost a4 course-1 h1:3010 ended"),
        (client([1, 1, 2, 3]), "duplicated a1 course-1 again"),
        (client([1, 2, 3, 4, 4]), "duplicated a4 course-1 again"),
        (client([1, 3, 2, 4]), "disordered a2 course-1"),
        (client([1, 2, 3, 4, 5]), "disordered a5 course-1"),
        (client([1, 0, 2, 3]), "invented a0 course-1"),
        ((replace(client([7])[0], reads=""),), ""),  # its deliveries are not recorded in full
    ],
)
def test_a_wrong_delivery_is_named(courses: tuple[CourseHistory], expected: str) -> None:
    assert_wrong(check_posts(RECORD, replace(stored(4), courses=courses)).delivered, expected)


def test_a_gap_is_not_blamed_on_the_router() -> None:
    (finding,) = check_posts(RECORD, replace(stored(4), courses=client([1, 3]))).delivered.lost
    assert ROUTER not in finding.sentence


@pytest.mark.parametrize(("oldest", "expected"), [(2, "duplicated a2"), (3, ""), (4, "lost a3")])
def test_a_backlog_has_20_posts(oldest: int, expected: str) -> None:
    courses = client([*range(22, oldest - 1, -1), 23])
    assert_wrong(check_posts(RECORD, replace(stored(23), courses=courses)).delivered, expected)


def test_a_late_post_is_named_by_its_stored_text() -> None:
    seen = Histories((writer("a1@1 a2@2 a3@3"),), (reader("a1@1 a2@2 a3@3", live=False),), courses=client([1, 3, 2]))
    for post in (*seen.writers[0].writes, *seen.receivers[0].deliveries):
        post.text += "\n"
    found = check_posts(RECORD, seen).delivered
    assert ([finding.text for finding in found.disordered], found.lost) == ([text("a2\n")], ())


@pytest.mark.parametrize(
    ("opened_ns", "received", "ended", "expected"),
    [
        (5, (1, 2, 3), True, []),
        (5, (2, 3), True, ["a1 stopped-1"]),
        (5, (2, 1, 3), True, ["a1 stopped-1 later"]),
        (5, (3,), True, ["a2", "a1"]),
        (25, (1, 3), True, ["a2"]),
        (10, (2, 3), True, []),  # it follows only just before it opens its timeline
        (10, (2, 1, 3), True, []),
        (25, (3,), True, []),
        (25, (), True, ["a3 stopped-1 h1:3010"]),
        (5, (), True, ["a1"]),
        (5, (), False, []),
        (0, (), True, []),
    ],
)
def test_a_stopped_client_must_receive_in_order_what_was_sent_after_it_had_opened_its_timeline(
    opened_ns: int, received: tuple[int, ...], ended: bool, expected: list[str]
) -> None:
    stopped = StoppedFollowerHistory("stopped-1", "a", ROUTER, opened_ns, 3, received, 0, ended)
    found = check_posts(RECORD, replace(stored(4), stopped_followers=(stopped,)))
    assert_findings(found.of_stopped_followers, *expected)
    assert not found.delivered.wrong


@pytest.mark.parametrize(("faults", "expected"), [((), "lost a1 ended"), ((KILL,), "")])
def test_a_post_of_an_unknown_time_may_be_missing_only_after_a_fault_of_the_router(
    faults: tuple[FaultRecord, ...], expected: str
) -> None:
    crashed = replace(writer("a1?", ended=False), writes=())
    seen = Histories((crashed,), (reader("a1@1", live=False),), courses=client([], ended_ns=50 * S))
    assert_wrong(check_posts(replace(RECORD, faults=faults), seen).delivered, expected)


@pytest.mark.parametrize(
    ("read", "received", "expected"),
    [("", [], ""), ("a1@1", [1, 2, 3, 4], ""), ("a1@1", [], "lost a1"), ("a1@1 a2@2", [1], "lost a2")],
)
def test_without_a_full_read_a_timeline_is_checked_as_far_as_a_follower_has_read(
    read: str, received: list[int], expected: str
) -> None:
    receivers = (reader(read, ended=False), reader("", "bob", ended=False))
    mixer = MixerHistory("mixer-1", "m", (), (), False, reader("a4@4", ended=False))
    seen = Histories((writer("a1? a2? a3? a4?"),), receivers, (mixer,), client(received, last=4))
    assert_wrong(check_posts(RECORD, seen).delivered, expected)


def typist(*timelines: Sequence[str]) -> CourseHistory:
    return CourseHistory("course-1", "c", tuple(CourseTimeline(ROUTER, [*map(text, one)]) for one in timelines), True)


@pytest.mark.parametrize(
    ("posts", "expected"), [("c1@1 c3@2 c2@3", ""), ("c4@1", "invented c4"), ("c2@1 c1@2 c3@3", "disordered c2 c1")]
)
def test_only_typed_posts_are_stored_and_they_keep_their_order_within_a_timeline(posts: str, expected: str) -> None:
    seen = Histories(receivers=(reader(posts, live=False),), courses=(typist(["c1", "c2"], ["c3"]),))
    assert_wrong(check_posts(RECORD, seen).delivered, expected)


def test_the_lost_posts_of_all_timelines_are_named() -> None:
    found = check_course(RECORD, Histories(courses=(typist(["c1", "c2"], ["c3"]),)), {text("c1"), text("c3")})
    assert_findings(found.lost, "c1 course-1 h1:3010", "c3 course-1 h1:3010")
    assert (found.typed, found.lost_with_router) == (3, 0)


def test_a_post_in_flight_is_excused_only_if_no_later_one_is_stored() -> None:
    texts = [text(f"c{n}") for n in range(1, 6)]
    timelines = (CourseTimeline(ROUTER, texts[:4], 50 * S), CourseTimeline(ROUTER, texts[4:], 50 * S))
    courses = (CourseHistory("course-1", "c", timelines, True, [(n, 49 * S) for n in range(1, 6)]),)
    found = check_course(replace(RECORD, faults=(KILL,)), Histories(courses=courses), {texts[0], *texts[3:]})
    assert_findings(found.lost, "c1")
    assert found.lost_with_router == 2


def test_a_course_client_may_have_a_post_that_the_only_follower_has_skipped() -> None:
    mixer = MixerHistory("mixer-1", "m", (), (), False, reader("a2@2", ended=False))
    seen = Histories((writer("a1? a2? a3?"),), (reader("a1@1 a3@3"),), (mixer,), client([1, 2, 3]))
    assert_wrong(check_posts(RECORD, seen).delivered, "lost a2 ann")
