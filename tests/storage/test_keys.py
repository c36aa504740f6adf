"""A write with a key takes effect once, whether it comes by itself or with a number of another session."""

from pathlib import Path

import pytest

from tests.storage.logs import CLUSTER, Log, entry, outcomes
from tinysns.domain.writes import SESSION_WINDOW, Command, Login, Outcome, Post
from tinysns.storage.state import StateMachine

KEY = 99
POST = Post("ann", ("once",))
BY_ITSELF = Command(KEY, 1, POST)
NUMBERED = Command(2, 1, POST, key_session=KEY)
FROM_ANOTHER = Command(3, 1, POST, key_session=KEY)


@pytest.mark.parametrize("tries", [(BY_ITSELF, NUMBERED, FROM_ANOTHER), (NUMBERED, FROM_ANOTHER, BY_ITSELF)])
def test_each_repetition_gets_the_first_answer_and_uses_its_number_through_restarts(tmp_path: Path, tries) -> None:
    StateMachine.create(tmp_path / "state", CLUSTER).close()
    effects = []
    for index, command in enumerate((Command(1, 1, Login("ann")), *tries, Command(3, 2, Login("bob"))), 1):
        machine = StateMachine.open(tmp_path / "state", CLUSTER)
        effects += machine.apply([entry(index, command)], index)
        machine.close()
    assert [effect.fresh for effect in effects] == [True, True, False, False, True]
    assert effects[1].answer == effects[2].answer == effects[3].answer


def test_a_key_of_another_token_or_of_a_long_session_is_denied(log: Log) -> None:
    log.login(*(f"user{n}" for n in range(SESSION_WINDOW)), "ann")
    commands = BY_ITSELF, NUMBERED._replace(proof=bytes(32)), FROM_ANOTHER._replace(key_session=1)
    found = outcomes(log.machine, [entry(log.machine.applied_index + 1, *commands)])
    assert found == [Outcome.DONE, Outcome.DENIED, Outcome.DENIED]
