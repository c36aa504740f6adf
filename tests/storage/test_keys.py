"""A write with a key takes effect once, whether it comes by itself or with a number of another session."""

from pathlib import Path

import pytest

from tests.storage.logs import CLUSTER, Log, entry, outcomes, state_at
from tinysns.domain.levels import ALL_NUMBERED, WHOLE_DAY
from tinysns.domain.writes import SESSION_WINDOW, Command, Login, Outcome, Post, Register
from tinysns.storage.state import StateMachine

KEY = 99
OLD, NEW = 32 * b"o", 32 * b"n"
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


def test_a_key_of_a_long_session_is_denied(log: Log) -> None:
    log.login(*(f"user{n}" for n in range(SESSION_WINDOW)), "ann")
    commands = [FROM_ANOTHER._replace(key_session=1), NUMBERED._replace(key_session=1, proof=OLD)]
    assert outcomes(log.machine, [entry(log.machine.applied_index + 1, *commands)]) == 2 * [Outcome.DENIED]


@pytest.mark.parametrize("is_numbered", [False, True])
@pytest.mark.parametrize(
    ("level", "proofs", "expected"),
    [
        (WHOLE_DAY, (OLD, NEW, OLD, b""), ("posted", "first", "first", "denied")),
        (WHOLE_DAY, (b"", OLD, NEW, NEW, b""), ("denied", "denied", "posted", "first", "denied")),
        (ALL_NUMBERED, (OLD, NEW, OLD), ("posted", "denied", "first")),
    ],
)
def test_after_a_new_token_a_key_has_its_first_result_for_the_owner(level, proofs, expected, is_numbered) -> None:
    """The token changes after the first attempt."""
    first, *others = (
        (NUMBERED._replace(session=10 + n) if is_numbered else BY_ITSELF)._replace(proof=proof)
        for n, proof in enumerate(proofs)
    )
    change = Command(2, 1, Register("ann", NEW), proof=OLD)
    with state_at(level) as machine:
        effects = machine.apply([entry(1, Command(1, 1, Register("ann", OLD)), first, change, *others)], 1)
    (posted,) = [effect for effect in effects if effect.posts]
    found = [
        "posted" if one is posted else "first" if one.answer == posted.answer else one.answer.outcome.name.lower()
        for one in (effects[1], *effects[3:])
    ]
    assert found == [*expected]
