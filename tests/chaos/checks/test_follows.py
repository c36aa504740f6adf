"""Wrong histories of follows are caught, and right ones are not, however little of them is known."""

import dataclasses
from collections.abc import Sequence

import pytest

from chaos.checks import linearizable
from chaos.checks.linearizable import Call
from chaos.checks.timelines import Finding
from chaos.checks.verdict import check_run
from chaos.records.history import Change, Delivery, FollowList, MixerHistory, ReceiverHistory, Result
from tests.chaos.factories import EVERY_NS, PLAN, POSTS, RECORD, SEEN, WRITERS, position

AUTHOR = WRITERS[0].author


def wrong_answer(calls: Sequence[Call]) -> Call | None:
    return linearizable.wrong_answer(sorted(calls, key=lambda one: one.invoked_ns))


def call(begin: int, end: int, needs: bool | None, leaves: bool | None) -> Call:
    return Call(f"{begin}-{end}", begin, end, needs, leaves)


def follow(begin: int, end: int, *, already: bool = False) -> Call:
    return call(begin, end, already, True)


def unfollow(begin: int, end: int, *, already: bool = False) -> Call:
    return call(begin, end, not already, False)


def look(begin: int, end: int, follows: bool) -> Call:
    return call(begin, end, follows, None)


LOST_FOLLOW = call(5, 0, None, True)

RIGHT = {
    "one after the other": [follow(1, 2), look(3, 4, True), unfollow(5, 6), look(7, 8, False)],
    "a look beside a change sees either": [follow(1, 9), look(2, 3, False), look(4, 5, True)],
    "two at once, of which one is late": [follow(1, 9), follow(2, 8, already=True), look(10, 11, True)],
    "what was lost took effect much later": [LOST_FOLLOW, look(10, 11, False), look(20, 21, True)],
    "what was lost never took effect": [LOST_FOLLOW, look(10, 11, False), follow(20, 21), unfollow(22, 23)],
}
WRONG = {
    "a stale read": ([follow(1, 2), look(3, 4, False)], "3-4"),
    "a read that goes back": ([follow(1, 9), look(2, 3, True), look(4, 5, False)], "4-5"),
    "a lost follow": ([follow(1, 2), follow(3, 4)], "3-4"),
    "a follow that was applied twice": ([follow(1, 2, already=True)], "1-2"),
    "an unfollow that came back": ([follow(1, 2), unfollow(3, 4), look(5, 6, True)], "5-6"),
    "one lost call cannot explain two": (
        [LOST_FOLLOW, unfollow(10, 11), look(12, 13, True), unfollow(14, 15)], "12-13"
    ),
}  # fmt: skip


@pytest.mark.parametrize("name", RIGHT)
def test_possible_histories_are_accepted(name: str) -> None:
    assert wrong_answer(RIGHT[name]) is None


@pytest.mark.parametrize("name", WRONG)
def test_impossible_histories_are_rejected_at_the_wrong_answer(name: str) -> None:
    calls, culprit = WRONG[name]
    found = wrong_answer(calls)
    assert found is not None
    assert found.name == culprit


# Follows the author from their post 100 on, and leaves them before their post 300.
CHANGES = (
    Change(AUTHOR, True, 99 * EVERY_NS + 2, 100 * EVERY_NS - 2, Result.OK, True, position(0, 100) - 1),
    Change(AUTHOR, False, 299 * EVERY_NS + 2, 300 * EVERY_NS - 2, Result.OK, True, position(0, 300) - 1),
)


def mixer(first: int, last: int, changes: Sequence[Change] = CHANGES) -> MixerHistory:
    """One that has received these posts of the author."""
    posts = [write for write in WRITERS[0].writes if first <= write.number <= last]
    got = tuple(Delivery(1, write.position, AUTHOR, write.text) for write in posts)
    return MixerHistory("mixer-1", "m", tuple(changes), (), True, ReceiverHistory("mixed-1", got, True, live=False))


def wrong_follows(one: MixerHistory) -> tuple[Finding, ...]:
    return check_run(PLAN, RECORD, dataclasses.replace(SEEN, mixers=(one,))).follows


def test_a_timeline_holds_the_posts_between_follow_and_unfollow() -> None:
    assert wrong_follows(mixer(100, 299)) == ()


@pytest.mark.parametrize(
    ("first", "last", "post", "sentence"),
    [
        (
            101,
            299,
            100,
            "m follows w0 since position 13107199, and its stored timeline did not receive the post at 13107200",
        ),
        (
            100,
            300,
            300,
            "m does not follow w0 since position 39321599, and its stored timeline received the post at 39321600",
        ),
        (99, 299, 99, "m does not follow w0, and its stored timeline received the post at 12976128"),
    ],
)
def test_a_post_too_few_or_too_many_is_found(first: int, last: int, post: int, sentence: str) -> None:
    assert [(f.text, f.sentence) for f in wrong_follows(mixer(first, last))] == [(f"r/w0/{post}", sentence)]


@pytest.mark.parametrize("post", [50, 350])
def test_a_post_too_many_is_found_at_a_wrong_place_in_the_timeline(post: int) -> None:
    right = mixer(100, 299)
    extra = Delivery(1, position(0, 299) + 1, AUTHOR, f"r/w0/{post}")
    timeline = dataclasses.replace(right.timeline, deliveries=(*right.timeline.deliveries, extra))
    found = wrong_follows(dataclasses.replace(right, timeline=timeline))
    assert [finding.text for finding in found] == [extra.text]


def test_posts_after_a_follow_with_an_unknown_outcome_are_not_checked() -> None:
    lost = Change(AUTHOR, False, 200 * EVERY_NS, 0)
    assert wrong_follows(mixer(100, 250, (*CHANGES, lost))) == ()
    assert len(wrong_follows(mixer(100, 150, (*CHANGES, lost)))) == 49  # posts 151 to 199


def test_a_follow_with_an_unknown_outcome_excuses_no_post_of_another_author() -> None:
    lost = Change(WRITERS[1].author, True, 200 * EVERY_NS, 0)
    found = wrong_follows(mixer(100, 298, (*CHANGES, lost)))
    assert [finding.text for finding in found] == ["r/w0/299"]


def test_a_master_that_lists_an_ended_follow_is_named() -> None:
    stale = FollowList("h3:3011", 299 * EVERY_NS + 9, 300 * EVERY_NS + 9, frozenset())
    late = dataclasses.replace(stale, invoked_ns=POSTS * EVERY_NS, answered_ns=POSTS * EVERY_NS + 1)
    wrong = dataclasses.replace(late, follows=frozenset({AUTHOR}))
    well = dataclasses.replace(mixer(100, 299), listings=(stale, late))
    assert wrong_follows(well) == ()
    found = wrong_follows(dataclasses.replace(well, listings=(stale, wrong)))
    assert [finding.text for finding in found] == ["m and w0"]
    assert found[0].sentence == "h3:3011 listed w0 as followed, which contradicts every order of the earlier calls"
