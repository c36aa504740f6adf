"""Tokens of registered names are checked when a write is applied."""

from pathlib import Path

import pytest

from tests.storage.edits import edit, remove_checksums
from tests.storage.logs import CLUSTER, Log, digest, entry, outcomes, post
from tinysns.domain.writes import Command, Follow, Login, Outcome, Post, Register, Unfollow, Write
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine

OLD, NEW = b"\1" * 32, b"\2" * 32
_ANN_POSTS = Post("ann", ("x",))


def outcome_of(machine: StateMachine, write: Write, proof: bytes = b"") -> Outcome:
    """Apply a write in a session of its own, and return its outcome."""
    index = machine.applied_index + 1
    (outcome,) = outcomes(machine, [entry(index, Command(index, 1, write, index, proof))])
    return outcome


@pytest.fixture
def owned(machine: StateMachine, log: Log) -> StateMachine:
    """ann is registered, bob is not."""
    log.login("ann", "bob")
    assert outcome_of(machine, Register("ann", OLD)) is Outcome.DONE
    return machine


@pytest.mark.parametrize("write", [Login("ann"), _ANN_POSTS, Follow("ann", "bob"), Unfollow("ann", "bob")])
@pytest.mark.parametrize("proof", [b"", NEW])
def test_writes_in_a_registered_name_need_its_token(owned: StateMachine, write: Write, proof: bytes) -> None:
    before = digest(owned)[1]
    assert outcome_of(owned, write, proof) is Outcome.DENIED
    assert outcome_of(owned, write, OLD) is not Outcome.DENIED
    assert digest(owned)[1] != before


def test_unregistered_names_need_no_token_and_may_follow_a_registered_one(owned: StateMachine) -> None:
    assert outcome_of(owned, Follow("bob", "ann")) is Outcome.DONE
    assert outcome_of(owned, Post("bob", ("x",)), NEW) is Outcome.DONE


def test_a_new_token_replaces_the_old_one_at_its_position_in_the_log(owned: StateMachine) -> None:
    index = owned.applied_index + 1
    changed = Command(70, 1, Register("ann", NEW), index, OLD)
    before, after = (Command(session, 1, _ANN_POSTS, index, OLD) for session in (71, 72))
    assert outcomes(owned, [entry(index, before, changed, after)]) == [Outcome.DONE, Outcome.DONE, Outcome.DENIED]
    assert outcome_of(owned, _ANN_POSTS, NEW) is Outcome.DONE


def test_a_registered_name_cannot_be_taken_but_its_owner_can_retry(owned: StateMachine) -> None:
    assert outcome_of(owned, Register("ann", NEW)) is Outcome.DENIED
    assert outcome_of(owned, Register("ann", b"")) is Outcome.DENIED
    assert outcome_of(owned, Register("ann", OLD)) is Outcome.DONE  # as it was


def test_a_revoked_name_needs_no_token(owned: StateMachine, lookups: Lookups) -> None:
    assert lookups.token_of("ann")[1] == OLD
    assert outcome_of(owned, Register("ann", b""), OLD) is Outcome.DONE
    assert outcome_of(owned, _ANN_POSTS) is Outcome.DONE
    assert lookups.token_of("ann")[1] == b""


def test_a_session_belongs_to_the_token_of_its_first_write(owned: StateMachine) -> None:
    index = owned.applied_index + 1
    own, stranger = Command(9, 1, _ANN_POSTS, index, OLD), post(9, 2, "bob", "y")
    again, next_one = own, Command(9, 2, _ANN_POSTS, index, OLD)
    expected = [Outcome.DONE, Outcome.DENIED, Outcome.DONE, Outcome.DONE]
    assert outcomes(owned, [entry(index, own, stranger, again, next_one)]) == expected


def test_accounts_survive_a_restart(owned: StateMachine, tmp_path: Path) -> None:
    assert outcome_of(owned, _ANN_POSTS, OLD) is Outcome.DONE
    session, before = owned.applied_index, digest(owned)
    owned.close()
    machine = StateMachine.open(tmp_path / "state", CLUSTER)
    assert digest(machine) == before
    assert outcome_of(machine, _ANN_POSTS) is Outcome.DENIED
    index = machine.applied_index + 1
    assert outcomes(machine, [entry(index, Command(session, 2, Login("bob"), index))]) == [Outcome.DENIED]
    machine.close()


def test_a_state_of_the_first_version_is_brought_up_to_date(machine: StateMachine, log: Log, tmp_path: Path) -> None:
    log.login("ann")
    machine.close()
    remove_checksums(machine.database())
    edit(
        machine.database(),
        "DROP TABLE accounts",
        "ALTER TABLE sessions DROP COLUMN owner",
        "DROP INDEX followed",
        "PRAGMA user_version = 1",
    )
    machine = StateMachine.open(tmp_path / "state", CLUSTER)
    assert outcome_of(machine, Register("ann", OLD)) is Outcome.DONE
    assert outcome_of(machine, _ANN_POSTS) is Outcome.DENIED
    assert machine._opened.writer.execute("SELECT name FROM sqlite_schema WHERE name = 'followed'").fetchall()
    machine.close()
