"""Writes and sessions follow the rules of domain/writes.py in the real database."""

from contextlib import closing
from functools import partial
from pathlib import Path

import apsw
import pytest

from tests.storage.logs import CLUSTER, Log, digest, entry, outcomes, post
from tinysns.domain.positions import MAX_NUMBER, position_at
from tinysns.domain.writes import (
    SESSION_WINDOW,
    Answer,
    Command,
    Follow,
    Login,
    Outcome,
    Post,
    Unfollow,
    Write,
)
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import connect, read_applied_index
from tinysns.storage.state import StateMachine


def test_an_empty_state_has_applied_nothing(machine: StateMachine) -> None:
    assert machine.applied_index == machine.installed_index == 0


def test_the_first_login_is_done_and_the_next_is_welcomed_back(log: Log) -> None:
    assert log.do(Login("ann")) == Answer(Outcome.DONE, position_at(1, 0))
    assert log.do(Login("ann")) == Answer(Outcome.WELCOME_BACK, position_at(2, 0))


@pytest.mark.parametrize(
    ("write", "outcome"),
    [
        (Follow("ann", "bob"), Outcome.DONE),
        (Follow("ann", "ann"), Outcome.ALREADY_FOLLOWING),
        (Follow("ann", "cid"), Outcome.ALREADY_FOLLOWING),
        (Follow("ann", "nobody"), Outcome.UNKNOWN_USER),
        (Follow("nobody", "ann"), Outcome.UNKNOWN_USER),
        (Follow("nobody", "nobody"), Outcome.UNKNOWN_USER),
        (Unfollow("ann", "cid"), Outcome.DONE),
        (Unfollow("ann", "bob"), Outcome.NOT_FOLLOWING),
        (Unfollow("cid", "ann"), Outcome.NOT_FOLLOWING),
        (Unfollow("ann", "ann"), Outcome.INVALID_TARGET),
        (Unfollow("ann", "nobody"), Outcome.UNKNOWN_USER),
        (Unfollow("nobody", "nobody"), Outcome.UNKNOWN_USER),
        (Post("ann", ("x",)), Outcome.DONE),
        (Post("nobody", ("x",)), Outcome.UNKNOWN_USER),
    ],
)
def test_each_write_has_its_outcome(log: Log, write: Write, outcome: Outcome) -> None:
    log.login("ann", "bob", "cid")
    log.follow("ann", "cid")
    assert log.do(write).outcome is outcome


def test_a_refused_write_uses_its_number_and_its_answer_is_remembered(machine: StateMachine) -> None:
    early, login = post(5, 1, "ann", "x"), Command(6, 1, Login("ann"))
    machine.apply([entry(1, early, login)], 1)
    again, second = machine.apply([entry(2, early, post(5, 2, "ann", "y"))], 2)
    assert (again.answer.outcome, again.fresh) == (Outcome.UNKNOWN_USER, False)
    assert (second.answer.outcome, second.fresh) == (Outcome.DONE, True)


def test_positions_count_texts_and_every_other_executed_command_as_one(machine: StateMachine) -> None:
    effects = machine.apply(
        [
            entry(
                3,
                Command(5, 1, Login("ann")),
                Command(5, 1, Login("ann")),  # a retry takes no position
                post(5, 2, "ann", "a", "b", "c"),
                post(5, 9, "ann", "gap"),
                post(5, 3, "nobody", "a", "b"),
                post(5, 4, "ann", "d"),
            )
        ],
        3,
    )
    assert [effect.answer.position & 0xFFFF for effect in effects if effect.fresh] == [0, 1, 4, 6]
    assert [effect.fresh for effect in effects] == [True, False, True, False, True, True]


def test_a_gap_is_not_executed_and_says_what_comes_next(machine: StateMachine, lookups: Lookups) -> None:
    (_, gap, filled) = machine.apply(
        [entry(1, Command(5, 1, Login("ann")), post(5, 3, "ann", "early"), post(5, 2, "ann", "x"))], 1
    )
    assert gap.answer == Answer(Outcome.GAP, expected=3 - 1)
    assert not gap.fresh
    assert filled.fresh


def test_an_unknown_session_must_begin_with_number_one(machine: StateMachine) -> None:
    commands = (Command(5, 2, Login("ann")), Command(5, 1, Login("ann")))
    assert outcomes(machine, [entry(1, *commands)]) == [Outcome.SESSION_EXPIRED, Outcome.DONE]


def test_the_whole_window_is_answered_again_and_nothing_older(machine: StateMachine) -> None:
    last = SESSION_WINDOW + 1
    first = machine.apply([entry(1, *(Command(5, n, Login(f"u{n}")) for n in range(1, last + 1)))], 1)
    again = machine.apply([entry(2, *(Command(5, n, Login(f"u{n}")) for n in range(0, last + 1)))], 2)
    assert [effect.answer.outcome for effect in again[:2]] == [Outcome.SESSION_EXPIRED] * 2
    assert [effect.answer for effect in again[2:]] == [effect.answer for effect in first[1:]]
    assert not any(effect.fresh for effect in again)


def test_the_window_survives_a_restart(machine: StateMachine, tmp_path: Path) -> None:
    commands = [Command((1 << 64) - 1, n, Login(f"u{n}")) for n in range(1, 101)]
    first = machine.apply([entry(1, *commands)], 1)
    machine.close()
    reopened = StateMachine.open(tmp_path / "state", CLUSTER)
    again = reopened.apply([entry(2, *commands[-SESSION_WINDOW:])], 2)
    reopened.close()
    assert [effect.answer for effect in again] == [effect.answer for effect in first[-SESSION_WINDOW:]]


def test_users_are_counted_without_reading_the_file(machine: StateMachine, log: Log) -> None:
    log.login("ann", "bob")
    machine.close()
    assert machine.users == 2


def test_an_entry_without_room_refuses_the_rest_in_the_same_way_everywhere(machine: StateMachine) -> None:
    machine.apply([entry(1, Command(5, 1, Login("ann")))], 1)
    full = ("x",) * (MAX_NUMBER + 1)
    fits, over, small, retry = machine.apply(
        [
            entry(
                2,
                post(5, 2, "ann", *full[1:]),
                post(5, 3, "ann", "a", "b"),
                post(6, 1, "ann", "c"),
                post(5, 2, "ann", "x"),
            )
        ],
        2,
    )
    assert fits.answer == retry.answer == Answer(Outcome.DONE, position_at(2, 0))
    assert over.answer == small.answer == Answer(Outcome.INVALID)
    assert not over.fresh
    assert outcomes(machine, [entry(3, post(5, 3, "ann", "a", "b"))]) == [Outcome.DONE]  # its number was not used up


@pytest.mark.parametrize(
    "command",
    [
        Command(0, 0, Login("")),
        Command(0, 1, Login("a b\0c")),
        Command((1 << 64) - 1, (1 << 64) - 1, Login("ann")),
        Command(5, 1, Post("ann", ())),
        Command(5, 1, Post("ann", ("",))),
        Command(5, 1, Post("ann", ("x" * 2_000_000,))),
        Command(5, 1, Follow("", "")),
    ],
)
def test_nothing_that_can_be_decoded_stops_a_member(machine: StateMachine, command: Command) -> None:
    machine.apply([entry(1, Command(9, 1, Login("ann")))], 1)
    effects = machine.apply([entry(2, command, time_unix_ns=(1 << 64) - 1)], 2)
    assert len(effects) == 1
    assert machine.applied_index == 2


def test_an_undecodable_entry_does_not_stop_a_member(machine: StateMachine, caplog: pytest.LogCaptureFixture) -> None:
    login, post = entry(1, Command(5, 1, Login("ann"))), entry(4, Command(5, 2, Post("ann", ("hello",))))
    assert outcomes(machine, [login, (2, b"\xff"), (3, b"\x01"), post]) == [Outcome.DONE, Outcome.DONE]
    assert machine.applied_index == 4
    machine.apply([(5, b"\xff")], 5)
    (told,) = caplog.messages
    assert "log entry 2 is not a valid write" in told


def test_entries_that_were_applied_are_skipped_without_effects(machine: StateMachine) -> None:
    first, second = entry(1, Command(5, 1, Login("ann"))), entry(2, Command(5, 2, Login("bob")))
    machine.apply([first], 1)
    assert [effect.entry_index for effect in machine.apply([first, second], 2)] == [2]
    assert machine.apply([first, second], 2) == []


def test_the_applied_index_advances_over_entries_without_commands(machine: StateMachine, tmp_path: Path) -> None:
    assert machine.apply([], 7) == []
    assert machine.applied_index == 7
    machine.apply([(8, b"")], 9)
    machine.close()
    reopened = StateMachine.open(tmp_path / "state", CLUSTER)
    assert reopened.applied_index == 9
    reopened.close()


@pytest.mark.parametrize("by_a_query", [False, True])
def test_after_a_failed_write_nothing_more_is_applied(machine: StateMachine, by_a_query: bool) -> None:
    machine.apply([entry(1, Command(5, 1, Login("ann")))], 1)
    broken = machine._opened.writer
    broken.execute("CREATE TRIGGER full_disk BEFORE INSERT ON posts BEGIN SELECT RAISE(ABORT, 'full'); END")
    write = partial(machine.apply, [entry(2, post(5, 2, "ann", "x"))], 2)
    if by_a_query:
        write(commit=False)
    with pytest.raises(apsw.Error, match="full") as first:
        digest(machine) if by_a_query else write()
    broken.execute("DROP TRIGGER full_disk")
    with pytest.raises(apsw.Error) as later:
        machine.apply([entry(3, post(5, 3, "ann", "x"))], 3)
    assert later.value is first.value, "a full disk must not be reported as damage"
    assert index_in_file(machine) == 1


def index_in_file(machine: StateMachine) -> int:
    with closing(connect(machine.database(), read_only=True)) as other:
        return read_applied_index(other)


@pytest.mark.parametrize("use", [digest, StateMachine.checkpoint, StateMachine.commit, StateMachine.close])
def test_an_open_transaction_is_committed_before_the_file_is_used(machine: StateMachine, use) -> None:
    machine.apply([entry(1, Command(5, 1, Login("ann")))], 1, commit=False)
    machine.apply([entry(2, post(5, 2, "ann", "x"))], 2, commit=False)
    assert (machine.applied_index, index_in_file(machine)) == (2, 0)
    use(machine)
    assert index_in_file(machine) == 2
