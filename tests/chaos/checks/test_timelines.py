"""Each rule for timelines has a run in which it alone turns the verdict."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.records.history import (
    Change,
    CourseHistory,
    CourseTimeline,
    Delivery,
    FollowList,
    Histories,
    MixerHistory,
    Result,
)
from chaos.records.record import RunRecord
from tests.chaos.factories import MS, PLAN, POSTS, RECEIVERS, RECORD, SEEN, WRITERS, position, spoil_writer

ALL = list(RECEIVERS[0].deliveries)
ROUTER = "h1:3010"
ROUTER_KILLED = replace(  # at 300 ms, and back at 900 ms
    RECORD, router_hosts={ROUTER: "h1"}, faults=(replace(RECORD.faults[0], target="router"), RECORD.faults[1])
)
BEFORE, BACKLOG, AFTER = [*range(1, 60)], [*range(170, 150, -1)], [*range(171, POSTS + 1)]
INVENTED = "received although refused or never written"


def with_course(second: Sequence[int], ended_ms: int = 0, noticed_ms: int = 310) -> Histories:
    """Add a course client that is disconnected, fails to connect once, and then opens a `second` timeline."""
    timelines = (
        CourseTimeline(ROUTER, (), noticed_ms * MS, 1, BEFORE),
        CourseTimeline(ROUTER, (), 520 * MS, 510 * MS),
        CourseTimeline(ROUTER, ("r/c/1",), ended_ms * MS, 850 * MS, second),
    )
    typed = Delivery(1, position(1, POSTS + 1), "c", "r/c/1")
    receivers = tuple(replace(one, deliveries=(*one.deliveries, typed)) for one in RECEIVERS)
    client = CourseHistory("course-1", "c", timelines, ended=True, reads="w0", last=POSTS)
    return Histories(WRITERS, receivers, courses=(client,))


def only_reason(verdict: Verdict, word: Word = Word.FAIL) -> str:
    assert verdict.word is word
    (reason,) = verdict.reasons
    return reason


@pytest.mark.parametrize("noticed_ms", [310, 1000])
def test_a_course_client_may_miss_posts_while_its_router_is_down(noticed_ms: int) -> None:
    assert check_run(PLAN, ROUTER_KILLED, with_course(BACKLOG + AFTER, noticed_ms=noticed_ms)).reasons == ()


@pytest.mark.parametrize(
    ("second", "wrong"),
    [
        pytest.param(BACKLOG + AFTER[1:], "lost", id="a gap after the backlog"),
        pytest.param(BACKLOG[:-1] + AFTER, "lost", id="a short backlog"),
        pytest.param(BACKLOG + AFTER[:-1], "lost", id="without the last post"),
        pytest.param([], "lost", id="silent"),
        pytest.param([*BACKLOG, 170, *AFTER], "duplicated", id="in the backlog and after it"),
        pytest.param([*BACKLOG, *AFTER, POSTS], "duplicated", id="the last post twice"),
        pytest.param([*BACKLOG, 172, 171, *AFTER[2:]], "out of order", id="exchanged"),
        pytest.param([*BACKLOG, *AFTER, POSTS + 1], "out of order", id="not stored"),
        pytest.param([*BACKLOG, 0, *AFTER], INVENTED, id="a wrong text"),
    ],
)
def test_one_wrong_delivery_to_a_course_client_fails(second: Sequence[int], wrong: str) -> None:
    reason = only_reason(check_run(PLAN, ROUTER_KILLED, with_course(second)))
    assert reason.startswith(f"1 post was {wrong},")
    assert "course-1" in reason


@pytest.mark.parametrize(
    ("record", "seen"),
    [
        pytest.param(
            replace(RECORD, router_hosts={ROUTER: "h1"}), with_course(BACKLOG + AFTER), id="by the leader's kill"
        ),
        pytest.param(ROUTER_KILLED, with_course(BACKLOG + AFTER[:80], 1310), id="by a later kill of a slave"),
    ],
)
def test_a_disconnection_without_a_fault_of_the_router_fails(record: RunRecord, seen: Histories) -> None:
    assert "ended without a fault" in only_reason(check_run(PLAN, record, seen))
    assert check_run(PLAN, replace(record, finished=False), seen).word is Word.NO_VERDICT


def test_without_a_full_read_timelines_are_checked_as_far_as_a_follower_has_read() -> None:
    def word(second: Sequence[int]) -> Word:
        follower = replace(RECEIVERS[0], deliveries=ALL[:500], ended=False)
        return check_run(PLAN, ROUTER_KILLED, replace(with_course(second), receivers=(follower,))).word

    assert (word(BACKLOG + AFTER), word(BACKLOG + AFTER[1:])) == (Word.NO_VERDICT, Word.FAIL)


@pytest.mark.parametrize(
    ("name", "number", "word"),
    [
        ("follower-1", 7, Word.FAIL),
        ("reread-h1", 7, Word.FAIL),
        ("reread-h1", POSTS, Word.FAIL),
        ("follower-1", POSTS, Word.PASS),  # it may have been stored after the follower's end
    ],
)
def test_a_post_without_an_answer_is_due_once_anyone_has_it(name: str, number: int, word: Word) -> None:
    writers = (WRITERS[0], spoil_writer(WRITERS[1], number, result=Result.UNKNOWN, position=0))
    without = [one for one in ALL if one.text != f"r/w1/{number}"]
    receivers = tuple(replace(one, deliveries=without) if one.name == name else one for one in RECEIVERS)
    assert check_run(PLAN, RECORD, Histories(writers, receivers)).word is word


def test_a_post_of_an_author_who_is_not_followed_fails() -> None:
    receivers = (replace(RECEIVERS[0], follows=frozenset({"w0"})), *RECEIVERS[1:])
    assert "does not follow w1" in only_reason(check_run(PLAN, RECORD, Histories(WRITERS, receivers)))


def test_a_stored_post_that_was_refused_fails() -> None:
    writers = (spoil_writer(WRITERS[0], 7, result=Result.FAIL), WRITERS[1])
    assert "had refused it" in only_reason(check_run(PLAN, RECORD, Histories(writers, RECEIVERS)))


def test_a_post_before_one_that_was_acknowledged_before_it_was_sent_fails() -> None:
    writers = (spoil_writer(WRITERS[0], 7, invoked_ns=37 * MS, answered_ns=38 * MS), WRITERS[1])
    assert "acknowledged earlier" in only_reason(check_run(PLAN, RECORD, Histories(writers, RECEIVERS)))


def test_unanswered_posts_that_are_stored_in_the_wrong_order_fail() -> None:
    writer = spoil_writer(spoil_writer(WRITERS[0], 1, result=Result.UNKNOWN), 2, result=Result.UNKNOWN)
    stored = [replace(ALL[0], text=ALL[2].text), ALL[1], replace(ALL[2], text=ALL[0].text), *ALL[3:]]
    seen = Histories((writer, WRITERS[1]), tuple(replace(one, deliveries=stored) for one in RECEIVERS))
    assert "wrote earlier" in only_reason(check_run(PLAN, RECORD, seen))


def test_posts_that_a_retention_limit_has_deleted_give_no_verdict() -> None:
    read = replace(RECEIVERS[2], deliveries=ALL[300:], kept_from=ALL[300].position)
    verdict = check_run(PLAN, RECORD, Histories(WRITERS, (RECEIVERS[0], read)))
    assert "master_retention_posts" in only_reason(verdict, Word.NO_VERDICT)
    short = replace(read, deliveries=ALL[300:-1])
    assert check_run(PLAN, RECORD, Histories(WRITERS, (RECEIVERS[0], short))).word is Word.FAIL


def test_a_wrong_list_and_a_wrong_timeline_of_a_mixer_each_fail() -> None:
    def check(listed: Sequence[str], posts: Sequence[Delivery], live: Sequence[Delivery] = ()) -> Verdict:
        changes = [  # it follows from post 20 to post 39, from 60 to 79, and so on
            Change("w0", bool(n % 2), (100 * n - 2) * MS, (100 * n - 1) * MS, Result.OK, True, position(0, 20 * n) - 1)
            for n in range(1, 21)
        ]
        timeline = replace(RECEIVERS[2], name="mixed-1", deliveries=posts)
        opened = replace(RECEIVERS[0], name="live-1", deliveries=live or due)
        listings = [FollowList("h1", 1, 2, frozenset(listed))]
        mixer = MixerHistory("mixer-1", "m", changes, listings, True, timeline, opened)
        return check_run(PLAN, RECORD, replace(SEEN, mixers=(mixer,)))

    due = [post for n, post in enumerate(ALL[::2], 1) if n // 20 % 2]
    assert check([], due).reasons == ()
    assert "listed w0 as followed" in only_reason(check(["w0"], due))
    assert "stored timeline did not receive" in only_reason(check([], due[1:]))
    assert "does not follow w1" in only_reason(check([], [ALL[1], *due]))
    assert "open timeline did not receive" in only_reason(check([], due, due[:-1]))
    assert "open timeline received" in only_reason(check([], due, [ALL[0], *due]))
