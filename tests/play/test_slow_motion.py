"""The page's replays are right: a leader needs a quorum, and a failover is reconstructed from all logs."""

import random
from collections.abc import Sequence
from dataclasses import replace

from tinysns.domain.events import Elected, FirstCommit
from tinysns.operators.overview import Member, Role
from tinysns.play.slow_motion import Failover, Logs, Moment, StepKind, failover, last_outage, logged_failover
from tinysns.play.users import Measured

BEFORE = Elected(leader="h1", term=2, at=50.0)
LOGS: Logs = {
    "h1": [Elected(leader="h1", term=2, here=True, at=50.0), Elected(leader="h2", term=3, at=100.9)],
    "h2": [
        BEFORE,
        Elected(leader="h2", term=3, here=True, at=100.010, lost="h1", lost_term=2, lost_ms=9.0, asked_ms=6.0),
        FirstCommit(term=3, at=100.014),
    ],
    "h3": [BEFORE, Elected(leader="h2", term=3, at=100.015, lost="h1", lost_term=2, lost_ms=10.0)],
}
KILL = [Moment(100.0, StepKind.KILLED, "h1"), Moment(100.1, StepKind.STARTED, "h1")]
WRITES = [Measured(1, 99.9, 4.0), Measured(2, 100.0, 16.0)]
_SIGNS = {"leader": "L", "standby": ".", "searching": "?", "candidate": "!", "starting": "^", "silent": "-"}
_SIGNS |= {"old_leader": "l", "cut_off": "/", "unknown": "_"}
H3 = Member("h3")


def replay(logs: Logs, changes: Sequence[Moment], writes: Sequence[Measured], h3: Member = H3) -> list[str]:
    """`h3`: its card before the first fault."""
    changes = [replace(change, before=[Member("h1"), Member("h2"), h3]) for change in changes]
    outage = last_outage(logs, changes, writes, after_term=0)
    return rows(failover(outage, logs, changes) if outage else None)


def rows(found: Failover | None) -> list[str]:
    """Each step as its time, a sign for the role of each host (x: down), what happened, and to which hosts."""
    return [
        " ".join([f"{step.ms:g}", "".join(_SIGNS.get(r, "x") for r in step.roles.values()), step.what, *step.hosts])
        for step in (found.steps if found else ())
    ]


def test_a_kill_is_replayed_in_order_with_one_step_for_all_losses_of_the_leader() -> None:
    assert replay(LOGS, KILL, WRITES) == [
        "0 L.. led h1",
        "0 x.. killed h1",
        "1 x?? lost h2 h3",
        "4 x!? asked h2",
        "10 xL? elected h2",
        "14 xL? durable",
        "15 xL. followed h3",
        "16 xL. answered",
        "100 ^L. started h1",
        "900 .L. back h1",
    ]


def test_a_kill_that_was_seen_late_was_before_the_first_loss() -> None:
    assert replay(LOGS, [Moment(100.005, StepKind.KILLED, "h1")], WRITES)[1:3] == [
        "0 x.. killed h1",
        "0 x?? lost h2 h3",
    ]


def test_a_master_that_asks_for_votes_at_once_has_lost_the_leader_first() -> None:
    won = Elected(leader="h2", term=3, here=True, at=100.010, lost="h1", lost_term=2, lost_ms=9.0, asked_ms=9.0)
    assert replay({**LOGS, "h2": [BEFORE, won]}, KILL, WRITES)[2:4] == ["1 x?? lost h2 h3", "1 x!? asked h2"]


def test_there_is_no_replay_without_an_answer_or_after_a_harmless_fault() -> None:
    assert replay(LOGS, KILL, WRITES[:1]) == []
    assert replay(LOGS, [Moment(99.8, StepKind.KILLED, "h3")], WRITES) == []


def test_a_replay_ends_at_the_next_fault() -> None:
    assert replay(LOGS, [*KILL, Moment(100.5, StepKind.PAUSED, "h3")], WRITES)[-1] == "100 ^L. started h1"


def test_hosts_that_were_down_stay_down_and_a_leader_without_a_quorum_does_not_lead() -> None:
    logs = {
        "h1": [BEFORE, Elected(leader="h1", term=3, here=True, at=105.0, lost="h1", lost_term=2, lost_ms=4500.0)],
        "h2": [BEFORE, Elected(leader="h1", term=3, at=105.001)],
        "h3": [BEFORE],
    }
    off = [Moment(80.0, StepKind.SWITCHED_OFF, "h3"), Moment(100.0, StepKind.SWITCHED_OFF, "h2")]
    writes = [WRITES[0], Measured(2, 100.0, 5010.0)]
    assert replay(logs, [*off, Moment(104.0, StepKind.STARTED, "h2")], writes, Member("h3", absence=Role.OFF)) == [
        "0 L.x led h1",
        "0 ?xx switched_off h2",
        "0 ?xx no_quorum",
        "4000 ?^x started h2",
        "5000 L?x elected h1",
        "5001 L.x followed h2",
        "5010 L.x answered",
    ]


def test_a_paused_leader_may_acknowledge_one_more_write() -> None:
    assert replay(LOGS, [Moment(99.89, StepKind.PAUSED, "h1")], WRITES)[1] == "0 x.. paused h1"


def test_a_resumed_leader_is_the_same_master_and_follows_once() -> None:
    logs = {**LOGS, "h1": [*LOGS["h1"], Elected(leader="h2", term=3, at=100.95)]}
    pause = [Moment(100.0, StepKind.PAUSED, "h1"), Moment(100.8, StepKind.RESUMED, "h1")]
    assert replay(logs, pause, WRITES)[-3:] == ["16 xL. answered", "800 lL. resumed h1", "900 .L. back h1"]


def test_a_leader_that_is_cut_off_calls_itself_leader_until_it_steps_down() -> None:
    kinds = {100.0: StepKind.CUT_OFF, 100.5: StepKind.STEPPED_DOWN, 100.8: StepKind.RECONNECTED}
    found = replay(LOGS, [Moment(at, kind, "h1") for at, kind in kinds.items()], WRITES)
    assert (found[1], found[4]) == ("0 l.. cut_off h1", "10 lL? elected h2")
    assert found[-3:] == ["500 /L. stepped_down h1", "800 ?L. reconnected h1", "900 .L. followed h1"]


def test_a_master_that_is_killed_during_a_cut_does_not_return_with_the_network() -> None:
    kinds = {100.0: StepKind.CUT_OFF, 100.005: StepKind.KILLED, 100.5: StepKind.RECONNECTED}
    logs = {**LOGS, "h1": LOGS["h1"][:1]}
    assert replay(logs, [Moment(at, kind, "h1") for at, kind in kinds.items()], WRITES)[-1] == "16 xL. answered"


def test_a_cut_and_the_faults_of_its_host_end_separately() -> None:
    def role_of_h3(*kinds: StepKind) -> str:
        during = [Moment(100.0151 + n / 10_000, kind, "h3") for n, kind in enumerate(kinds)]
        return replay(LOGS, [KILL[0], *during], WRITES)[-1][5]

    assert role_of_h3(StepKind.CUT_OFF, StepKind.PAUSED, StepKind.RESUMED) == "/"
    assert role_of_h3(StepKind.PAUSED, StepKind.CUT_OFF, StepKind.RESUMED) == "/"
    assert role_of_h3(StepKind.CUT_OFF, StepKind.SWITCHED_OFF, StepKind.RECONNECTED) == "x"
    assert role_of_h3(StepKind.CUT_OFF, StepKind.RECONNECTED) == "?"


def test_the_first_row_has_the_faults_of_the_cards_and_none_of_earlier_steps() -> None:
    assert replay(LOGS, [Moment(80.0, StepKind.STEPPED_DOWN, "h3"), *KILL], WRITES) == replay(LOGS, KILL, WRITES)
    changes = [*KILL, Moment(100.002, StepKind.RECONNECTED, "h3")]
    assert replay(LOGS, changes, WRITES, Member("h3", cut_from=frozenset({"h1", "h2"})))[0] == "0 L./ led h1"


def test_there_is_no_replay_if_a_fault_falls_between_a_vote_and_the_election() -> None:
    assert replay(LOGS, [*KILL, Moment(100.009, StepKind.PAUSED, "h3")], WRITES) == []


def test_a_replay_from_logs_alone_begins_with_the_first_loss() -> None:
    found = rows(logged_failover({**LOGS, "h1": [], "h4": [Elected(leader="h2", term=3, at=200.0)]}))
    assert (found[:2], found[-1]) == (["0 L.._ led h1", "0 -.._ failed h1"], "14 -L._ followed h3")
    assert logged_failover({"h1": [BEFORE], "h2": []}) is None


def test_no_faults_during_an_election_let_it_succeed_without_a_quorum() -> None:
    names = "killed switched_off paused cut_off started resumed reconnected stepped_down"
    kinds, shown = [*map(StepKind, names.split())], 0
    for chance in map(random.Random, range(300)):
        more = (Moment(chance.uniform(100, 100.02), chance.choice(kinds), chance.choice([*LOGS])) for _ in range(4))
        for _, signs, what, *_ in map(str.split, found := replay(LOGS, sorted([*KILL, *more]), WRITES)):
            assert "L" not in signs or sum(map(signs.count, "L.?!")) >= 2, found
            assert "L" in signs or what != "elected", found
        shown += bool(found)
    assert shown > 100
