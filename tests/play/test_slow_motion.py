"""A failover is reconstructed from the logs of all masters."""

from tinysns.domain.events import Elected, Event, FirstCommit
from tinysns.play.slow_motion import ReplayStep, What, failover, logged_failover
from tinysns.play.users import Measured

EVENTS: dict[str, list[Event]] = {
    "h1": [Elected(leader="h2", term=3, at=100.9)],  # its next master
    "h2": [
        Elected(leader="h2", term=3, here=True, at=100.010, lost="h1", lost_term=2, lost_ms=9.0, asked_ms=6.0),
        FirstCommit(term=3, at=100.014),
    ],
    "h3": [Elected(leader="h2", term=3, at=100.011, lost="h1", lost_term=2, lost_ms=11.0)],
}
WRITES = [Measured(1, 99.999, 4.0), Measured(2, 100.0, 16.0)]


def test_all_instants_are_in_order_and_begin_with_the_kill() -> None:
    found = failover("h1", 100.0, 100.95, EVENTS, WRITES)
    assert found is not None
    assert found.hosts == ["h1", "h2", "h3"]
    assert found.steps == [
        ReplayStep(0.0, What.KILLED, "h1"),
        ReplayStep(0.0, What.LOST, "h3"),
        ReplayStep(1.0, What.LOST, "h2"),
        ReplayStep(4.0, What.ASKED, "h2"),
        ReplayStep(10.0, What.ELECTED, "h2"),
        ReplayStep(11.0, What.FOLLOWED, "h3"),
        ReplayStep(14.0, What.DURABLE),
        ReplayStep(16.0, What.ANSWERED),
        ReplayStep(950.0, What.BACK, "h1"),
    ]


def test_a_kill_that_was_seen_late_was_before_the_first_loss() -> None:
    found = failover("h1", 100.005, 0.0, EVENTS, WRITES)
    assert found is not None
    assert round(found.at, 4) == 100.0


def test_there_is_none_without_an_answer_or_if_a_standby_was_killed() -> None:
    assert failover("h1", 100.0, 0.0, EVENTS, WRITES[:1]) is None
    assert failover("h3", 100.0, 0.0, EVENTS, WRITES) is None


def test_without_a_client_it_begins_with_the_first_loss_and_ends_with_the_first_write() -> None:
    restarted = Elected(leader="h2", term=3, at=200.0)
    found = logged_failover(EVENTS | {"h3": [*EVENTS["h3"], restarted]})
    assert found is not None
    assert found.steps[0] == ReplayStep(0.0, What.FAILED, "h1")
    assert found.steps[-1] == ReplayStep(14.0, What.DURABLE)
    assert logged_failover({"h1": [restarted], "h2": []}) is None
