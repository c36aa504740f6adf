"""Short histories of a user who changes follows, at the edge of each rule (short_runs.py)."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from chaos.checks.follows import check_follows
from chaos.checks.posts import check_posts
from chaos.records.history import Change, FollowList, Histories, MixerHistory, Result
from chaos.records.record import RunRecord
from tests.chaos.checks.short_runs import assert_findings, assert_sentences, reader, writer


def follow(at: int, answered_ns: int = 0, position: int = 0) -> Change:
    """Return a change whose time is also its position."""
    return Change("a", True, at, answered_ns or at + 1, Result.OK, True, position or at)


def unfollow(at: int, answered_ns: int = 0, position: int = 0) -> Change:
    return replace(follow(at, answered_ns, position), follows=False)


def lost(change: Change) -> Change:
    return replace(change, result=Result.UNKNOWN, changed=False, position=0)


def listed(at: int, *authors: str) -> FollowList:
    return FollowList("h1", at, at + 1, frozenset(authors))


@pytest.mark.parametrize(
    ("changes", "lists", "expected"),
    [
        ([follow(1), follow(3)], [], ["follow done"]),
        ([replace(unfollow(1), changed=False), unfollow(3)], [], ["unfollow done"]),
        ([replace(follow(1), changed=False)], [], ["follow unchanged"]),
        ([follow(1)], [listed(3)], ["h1 a not followed"]),
        ([follow(3)], [listed(1, "a")], ["h1 a followed"]),
        ([replace(follow(1), result=Result.FAIL, changed=False)], [listed(3)], []),
        ([follow(1), replace(follow(3), author="b")], [listed(5, "a", "b")], []),
        ([lost(follow(1))], [listed(3), listed(5, "a")], []),
        ([lost(unfollow(1))], [listed(3, "a")], ["h1 a"]),
    ],
)
def test_a_wrong_answer_is_named(changes: Sequence[Change], lists: Sequence[FollowList], expected: list[str]) -> None:
    found = check_follows([MixerHistory("mixer-1", "m", changes, lists, True, reader(""))])
    assert_sentences([finding.sentence for finding in found], *expected)


@pytest.mark.parametrize(
    ("changes", "ended", "due", "either"),
    [
        pytest.param([follow(15), unfollow(25)], True, "2", "", id="between the changes"),
        pytest.param([follow(15), replace(unfollow(25), changed=False)], True, "23", "", id="no effect"),
        pytest.param([follow(15), replace(unfollow(25), author="b")], True, "23", "", id="another author"),
        pytest.param([unfollow(5, 26, 25), follow(15)], True, "2", "", id="overlapping, in another order"),
        pytest.param([unfollow(5, 15, 25), follow(15)], True, "2", "", id="touching, in another order"),
        pytest.param([follow(5), lost(unfollow(22)), lost(follow(99))], True, "12", "3", id="no answer"),
        pytest.param([follow(5), lost(unfollow(21))], True, "1", "23", id="no answer, at the time of a post"),
        pytest.param([follow(5), unfollow(25)], False, "12", "3", id="crashed"),
        pytest.param([], True, "", "", id="no change"),
        pytest.param([], False, "", "123", id="crashed before its first change"),
    ],
)
def test_a_timeline_must_have_exactly_the_posts_that_the_known_changes_allow(
    changes: Sequence[Change], ended: bool, due: str, either: str
) -> None:
    posts = "a1@10 a2@20 a3@30"
    author = writer(posts, a1=(10, 11), a2=(20, 21), a3=(30, 31))
    for received, wrong in (("", due), (posts, [n for n in "123" if n not in due + either])):
        mixer = MixerHistory("mixer-1", "m", changes, (), ended, reader(received, live=False))
        found = check_posts(RunRecord(), Histories((author,), (reader(posts),), (mixer,)))
        assert_findings(found.of_mixers, *(f"a{n} m a {n}0" for n in wrong))


def test_a_post_without_an_answer_may_be_stored_after_a_change_without_an_answer() -> None:
    mixer = MixerHistory("mixer-1", "m", [follow(5), lost(unfollow(15))], (), True, reader("", live=False))
    assert check_posts(RunRecord(), Histories((writer("a1?"),), (reader("a1@20"),), (mixer,))).of_mixers == ()


def test_a_post_that_every_timeline_lacks_is_not_checked_against_a_later_follow() -> None:
    mixer = MixerHistory("mixer-1", "m", [follow(15)], (), True, reader("a2@20", live=False))
    found = check_posts(RunRecord(), Histories((writer("a1@10 a2@20"),), (reader("a2@20"),), (mixer,)))
    assert_findings(found.delivered.lost, "a1")
    assert found.of_mixers == ()
