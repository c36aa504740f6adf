"""A write is executed at most once, however late it is repeated."""

import runpy
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from enum import IntEnum
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.storage.logs import CLUSTER, Entry, digest, entry, post
from tinysns.domain.writes import MAX_SESSIONS, SESSION_LIFETIME_ENTRIES, Command, Login, Outcome
from tinysns.storage import sessions as session_table
from tinysns.storage.ledger import Changes, Ledger
from tinysns.storage.state import StateMachine

FEW = 3
STEPS = st.sampled_from((1, 1, 1, 1, 2, SESSION_LIFETIME_ENTRIES, SESSION_LIFETIME_ENTRIES + 1))
SESSIONS = st.integers(1, 9)
LOGS = st.lists(st.tuples(STEPS, st.lists(SESSIONS, max_size=5), st.lists(st.integers(0, 99), max_size=3)), max_size=15)
"""Of each entry: how far it is from the last one, sessions that send their next write, older writes that come again."""
Drawn = list[tuple[int, list[int], list[int]]]


@pytest.fixture(autouse=True, scope="module")
def _few_sessions() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tinysns.storage.sessions.MAX_SESSIONS", FEW)
        yield


def written(drawn: Drawn) -> list[tuple[int, list[Command]]]:
    """Each write is sent right before the entry that holds its first copy."""
    sent, last, log, index = list[Command](), Counter[int](), [], 1  # the first entry is raft's own
    for step, sessions, again in drawn:
        before, index = index, index + step
        commands = [sent[n % len(sent)] for n in again if sent]
        for session in sessions:
            last[session] += 1
            commands.append(Command(session, last[session], Login(f"{session}.{last[session]}"), since=before))
        sent += commands
        log.append((index, commands))
    return log


@pytest.mark.seconds
@settings(max_examples=500, deadline=None)
@given(LOGS)
def test_no_write_is_executed_twice_and_definite_failures_are_true(drawn: Drawn) -> None:
    ledger, executed = Ledger(), set[tuple[int, int]]()
    for index, commands in written(drawn):
        for effect in ledger.execute(index, 0, commands, Changes()):
            name = effect.command.session, effect.command.number
            if effect.fresh:
                assert name not in executed
                executed.add(name)
            elif effect.answer.outcome is Outcome.SESSION_EXPIRED and effect.answer.expected:
                assert name not in executed
                assert effect.answer.position >> 16 == index
        assert len(ledger.sessions) <= FEW


@pytest.mark.seconds
@settings(max_examples=50, deadline=None)
@given(LOGS, st.data())
def test_members_drop_the_same_sessions_whatever_their_batches(drawn: Drawn, data: st.DataObject) -> None:
    log: list[Entry] = [entry(index, *commands) for index, commands in written(drawn)]
    with tempfile.TemporaryDirectory() as one, tempfile.TemporaryDirectory() as two:
        first, other = (StateMachine.create(Path(folder) / "state", CLUSTER) for folder in (one, two))
        expected = [effect for index, content in log for effect in first.apply([(index, content)], index)]
        effects = []
        while log:
            size = data.draw(st.integers(1, len(log)), label="batch")
            effects += other.apply(log[:size], log[size - 1][0])
            log = log[size:]
            if data.draw(st.booleans(), label="restart"):
                other.close()
                other = StateMachine.open(Path(two) / "state", CLUSTER)
        assert effects == expected
        assert digest(other) == digest(first)
        first.close()
        other.close()


def first_posts(*sessions: int) -> list[Entry]:
    """Return a log in which ann logs in, and each of these sessions then sends its first write."""
    posts = (
        entry(index, post(session, 1, "ann", "x")._replace(since=index - 1))
        for index, session in enumerate(sessions, 2)
    )
    return [entry(1, Command(99, 1, Login("ann"))), *posts]


def test_a_session_in_use_outlasts_newer_idle_ones() -> None:
    ledger, numbers = Ledger(), Counter[int]()
    for index, session in enumerate((*range(1, FEW + 1), 1, FEW + 1, 1), 2):
        numbers[session] += 1
        command = Command(session, numbers[session], Login(f"user{index}"), since=index - 1)
        (effect,) = ledger.execute(index, 0, [command], Changes())
        assert effect.answer.outcome is Outcome.DONE


def test_a_session_that_is_dropped_and_begun_again_in_one_batch_survives_a_restart(tmp_path: Path) -> None:
    log = first_posts(*range(1, FEW + 2), 1)
    index, last_entry = log[-1]
    with closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
        *_, original = machine.apply(log, index)
    with closing(StateMachine.open(tmp_path / "state", CLUSTER)) as machine:
        (retry,) = machine.apply([(index + 1, last_entry)], index + 1)
    assert (original.fresh, retry.fresh, retry.answer) == (True, False, original.answer)


def test_a_log_of_an_earlier_release_is_read_by_its_rules() -> None:
    """Else a member that replays the end of it would differ from one that had executed it before the upgrade."""
    ledger = Ledger()
    for session in range(1, 10):
        ledger.execute(session, 0, [Command(session, 1, Login("ann"))], Changes())
    (effect,) = ledger.execute(10, 0, [post(1, 2, "ann", "x")], Changes())
    assert effect.answer.outcome is Outcome.DONE
    ledger.execute(11, 0, [Command(10, 1, Login("ann"), since=10)], Changes())
    assert len(ledger.sessions) == FEW


def test_there_is_room_for_the_sessions_of_one_entry() -> None:
    assert MAX_SESSIONS > 1 << 16


def test_a_release_with_an_outcome_beyond_four_bits_cannot_start(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tinysns.domain.writes.Outcome", IntEnum("Outcome", {"DONE": 1, "LIKED": 15}))
    runpy.run_path(session_table.__file__)
    monkeypatch.setattr("tinysns.domain.writes.Outcome", IntEnum("Outcome", {"DONE": 1, "LIKED": 16}))
    with pytest.raises(OverflowError, match="LIKED: 16"):
        runpy.run_path(session_table.__file__)
