"""Only a leader that returns in its term again and again makes a link unstable."""

from collections.abc import Iterable

from tinysns.domain.leader_link import LeaderLink

LINK = LeaderLink(timeout_seconds=1.0, leader=1, term=7)


def returning(times: Iterable[float], link: LeaderLink = LINK, absence_seconds: float = 0.6) -> LeaderLink:
    for now in times:
        link = link.found(link.leader, link.term, absence_seconds, now)
    return link


def test_the_third_return_in_a_row_makes_a_link_unstable() -> None:
    assert not returning([1, 2]).is_unstable(2)
    assert returning([1, 2, 3]).is_unstable(3)


def test_it_is_stable_three_timeouts_after_the_last_return() -> None:
    link = returning(range(100))
    assert (link.is_unstable(101.9), link.is_unstable(102)) == (True, False)
    assert not returning([103], link).is_unstable(103)


def test_rare_returns_count_only_with_a_long_timeout() -> None:
    assert not returning([0, 5, 10]).is_unstable(10)
    assert returning([0, 5, 10], LeaderLink(timeout_seconds=4.6)).is_unstable(10)


def test_kills_and_restarts_of_the_leader_are_no_returns() -> None:
    link = LINK
    for term in range(8, 20):
        link = link.found(1, term, absence_seconds=1, now=term)
        assert not link.is_unstable(term)


def test_a_leader_that_is_often_a_little_late_has_not_returned() -> None:
    assert not returning(range(10), absence_seconds=0.3).is_unstable(9)


def test_another_leader_ends_the_problem() -> None:
    assert not returning([1, 2, 3]).found(2, 8, absence_seconds=1, now=4).is_unstable(4)
