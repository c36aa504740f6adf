"""A write is executed at most once, however late it is repeated, and a session lasts a day."""

import random
import runpy
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from enum import IntEnum
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.storage.logs import (
    CLUSTER,
    DAY_TICKS,
    EXPIRY_TICKS,
    Entry,
    digest,
    entry,
    item_entry,
    lower_level,
    outcomes,
    post,
    state_at,
    ticks,
)
from tinysns.domain.levels import ALL_NUMBERED, WHOLE_DAY
from tinysns.domain.writes import Command, Effect, Login, Outcome, Post
from tinysns.storage import session_rows
from tinysns.storage import sessions as session_table
from tinysns.storage.entries import LevelRise
from tinysns.storage.ledger import Changes, Ledger
from tinysns.storage.session_limit import LIFETIME_ENTRIES, MAX_SESSIONS, SessionLimit
from tinysns.storage.session_rows import ALL_SESSIONS
from tinysns.storage.state import StateMachine
from tinysns.storage.ticks import TICKS_PER_EXPIRY, Tick

FEW = 3
STEPS = st.sampled_from((1, 1, 1, 1, 2, LIFETIME_ENTRIES, LIFETIME_ENTRIES + 1))
SESSIONS = st.integers(1, 9)
LOGS = st.lists(st.tuples(STEPS, st.lists(SESSIONS, max_size=5), st.lists(st.integers(0, 99), max_size=3)), max_size=15)
"""Of each entry: how far it is from the last one, sessions that send their next write, older writes that come again."""
Drawn = list[tuple[int, list[int], list[int]]]


@pytest.fixture(autouse=True, scope="module")
def _few_sessions() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tinysns.storage.session_limit.MAX_SESSIONS", FEW)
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


def ledger_of_level_5() -> Ledger:
    ledger = Ledger()
    ledger.level, ledger.sessions.limit = ALL_NUMBERED, SessionLimit(())
    return ledger


def create(folder: Path, level: int) -> StateMachine:
    StateMachine.create(folder / "state", CLUSTER).close()
    lower_level(folder / "state", level)
    return StateMachine.open(folder / "state", CLUSTER)


def rows(machine: StateMachine) -> int:
    return machine._opened.writer.execute(f"SELECT count(*) FROM {ALL_SESSIONS}").fetchone()[0]


def with_ticks(drawn: Drawn, rises_at: int) -> list[Entry]:
    """Return a log whose level rises, and in which a tick follows each entry."""
    log = []
    for n, (index, commands) in enumerate(written(drawn)):
        item = LevelRise(WHOLE_DAY, 0) if n == rises_at else Tick(max(1, n - rises_at))
        log.append((index, entry(index, *commands)[1] + item_entry(index, item)[1]))
    return log


@pytest.mark.seconds
@settings(max_examples=150, deadline=None)
@given(LOGS, st.integers(0, 15), st.data())
def test_members_execute_each_write_once_and_agree_whatever_their_batches(
    drawn: Drawn, rises_at: int, data: st.DataObject
) -> None:
    log = with_ticks(drawn, rises_at)
    with (
        tempfile.TemporaryDirectory() as one,
        tempfile.TemporaryDirectory() as two,
        mock.patch.multiple("tinysns.storage.ticks", KEPT_TICKS=2, TICKS_PER_EXPIRY=1),
        mock.patch.multiple(session_rows, _NEW_PER_STEP=2, _NEW_PER_ROUND=4, _MAX_STEP_ROWS=(1, 2)),
        mock.patch.object(session_table, "_CACHED_RECORDS", 1),
    ):
        first, other = (create(Path(folder), ALL_NUMBERED) for folder in (one, two))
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
        assert first.level == WHOLE_DAY or rows(first) <= FEW
        first.close()
        other.close()
    executed = set[tuple[int, int]]()
    for effect in effects:
        name = effect.command.session, effect.command.number
        if effect.fresh:
            assert name not in executed
            executed.add(name)
        elif effect.answer.outcome is Outcome.SESSION_EXPIRED and effect.answer.expected:
            assert name not in executed
            assert effect.answer.position >> 16 == effect.entry_index


def login(machine: StateMachine, session: int, number: int = 1) -> Outcome:
    index = machine.applied_index + 1
    return outcomes(machine, [entry(index, Command(session, number, Login("ann"), since=max(1, index - 1)))])[0]


@pytest.mark.parametrize("minute", [0, TICKS_PER_EXPIRY - 1, TICKS_PER_EXPIRY])
def test_a_session_lasts_a_day_and_at_most_70_minutes_more(machine: StateMachine, minute: int) -> None:
    ticks(machine, 1 + minute)
    login(machine, 1), login(machine, 2)
    many = (Command(session, 1, Login("ann"), since=1) for session in range(10, 20))
    machine.apply([entry(later := 2 * LIFETIME_ENTRIES, *many, time_unix_ns=1 << 62)], later)
    ticks(machine, DAY_TICKS + 1)  # the first tick can follow the write at once
    assert login(machine, 1, 2) is Outcome.WELCOME_BACK
    ticks(machine, 69)
    assert (login(machine, 1, 3), login(machine, 2, 2)) == (Outcome.WELCOME_BACK, Outcome.SESSION_EXPIRED)


def test_only_the_next_tick_counts_and_only_at_its_level(machine: StateMachine) -> None:
    log = [item_entry(index, Tick(number)) for index, number in enumerate((1, 1, 3, 2, 1 << 63, 1), 1)]
    with state_at(ALL_NUMBERED) as older:
        for state in (machine, older):
            state.apply(log, len(log))
        assert (machine.last_tick, older.last_tick) == (2, 0)


def test_an_expired_session_may_begin_again_also_before_it_is_deleted(machine: StateMachine) -> None:
    machine.apply([entry(1, *(Command(session, 1, Login("ann")) for session in range(1, 200)))], 1)
    login(machine, 199, 2)
    ticks(machine, EXPIRY_TICKS)
    assert rows(machine) > 100
    assert (login(machine, 199, 1), login(machine, 199, 3)) == (Outcome.WELCOME_BACK, Outcome.GAP)


@pytest.mark.parametrize("is_idle", [False, True])
def test_rows_move_and_expired_ones_are_deleted_gradually_through_restarts(
    tmp_path: Path, is_idle: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def begin(machine: StateMachine, sessions: list[int]) -> list[Effect]:
        index = machine.applied_index + 1
        return machine.apply([entry(index, *(Command(session, 1, Login("ann")) for session in sessions))], index)

    for name, value in (("_NEW_PER_STEP", 10), ("_NEW_PER_ROUND", 100), ("_MAX_STEP_ROWS", (40, 40))):
        monkeypatch.setattr(session_rows, name, value)
    rng = random.Random(0)
    adjacent, kept = [*range(1, 201)], [rng.getrandbits(64) for _ in range(200)]
    with closing(create(tmp_path, WHOLE_DAY)) as machine:
        for sessions in (adjacent, kept):
            begin(machine, sessions)
            ticks(machine, EXPIRY_TICKS // 2)
        assert rows(machine) == 400
    for n in range(30):
        with closing(StateMachine.open(tmp_path / "state", CLUSTER)) as machine:
            if n == 10:  # the first round had begun before the expiry
                ticks(machine, TICKS_PER_EXPIRY)
            if is_idle:
                machine.tidy()
            else:
                kept += [effect.command.session for effect in begin(machine, [rng.getrandbits(64) for _ in range(10)])]
    with closing(StateMachine.open(tmp_path / "state", CLUSTER)) as machine:
        assert (rows(machine), machine.has_dropped_rows) == (len(kept), False)
        assert machine._opened.writer.execute("SELECT count(*) FROM sessions").fetchone()[0] < len(kept) / 3
        assert not any(effect.fresh for effect in begin(machine, kept))


def test_memory_holds_only_recent_sessions(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(session_table, "_CACHED_RECORDS", 10)
    with closing(create(tmp_path, WHOLE_DAY)) as machine:
        log = first_posts(*range(100, 200))
        first = [machine.apply([one], one[0])[0] for one in log]
        assert len(machine._ledger.sessions._records) <= 10
        again = machine.apply([(1000 + index, data) for index, data in log], 2000)
    assert [(effect.answer, False) for effect in first] == [(effect.answer, effect.fresh) for effect in again]


def test_posts_that_are_refused_for_lack_of_space_add_no_row_and_stay_refused(machine: StateMachine) -> None:
    login(machine, 1)
    posts = [post(1, 2, "ann", "x")._replace(key_session=7, since=1), post(2, 1, "ann", "x")._replace(since=1)]
    refused = [command._replace(write=Post("ann", ())) for command in posts]
    assert (outcomes(machine, [entry(2, *refused)]), rows(machine)) == (2 * [Outcome.NO_SPACE], 1)
    late_copies = machine.apply([entry(3, *posts)], 3)
    assert [(one.answer.outcome, one.answer.expected) for one in late_copies] == [
        (Outcome.NO_SPACE, 0),
        (Outcome.SESSION_EXPIRED, 1),
    ]
    retries = posts[0]._replace(number=3), posts[1]._replace(since=2), Command(3, 1, Login("bob"), since=1)
    assert outcomes(machine, [entry(4, *retries)]) == 3 * [Outcome.DONE]


@pytest.mark.parametrize(("unused", "is_known"), [(LIFETIME_ENTRIES, True), (LIFETIME_ENTRIES + 1, False)])
@pytest.mark.parametrize("rises", [False, True])
def test_at_level_5_a_session_expires_by_log_position_and_a_rise_keeps_the_others(
    unused: int, is_known: bool, rises: bool
) -> None:
    with state_at(ALL_NUMBERED) as machine:
        login(machine, 5)
        index = 1 + unused
        if rises:
            machine.apply([item_entry(index, LevelRise(WHOLE_DAY, 0))], index)
            index += 5 * LIFETIME_ENTRIES
        found = outcomes(machine, [entry(index, Command(5, 2, Login("bob")))])
        assert found == [Outcome.DONE if is_known else Outcome.SESSION_EXPIRED]


def first_posts(*sessions: int) -> list[Entry]:
    """Return a log in which ann logs in, and each of these sessions then sends its first write."""
    posts = (
        entry(index, post(session, 1, "ann", "x")._replace(since=index - 1))
        for index, session in enumerate(sessions, 2)
    )
    return [entry(1, Command(99, 1, Login("ann"))), *posts]


def test_a_session_in_use_outlasts_newer_idle_ones() -> None:
    ledger, numbers = ledger_of_level_5(), Counter[int]()
    for index, session in enumerate((*range(1, FEW + 1), 1, FEW + 1, 1), 2):
        numbers[session] += 1
        command = Command(session, numbers[session], Login(f"user{index}"), since=index - 1)
        (effect,) = ledger.execute(index, 0, [command], Changes())
        assert effect.answer.outcome is Outcome.DONE


def test_a_session_that_is_dropped_and_begun_again_in_one_batch_survives_a_restart(tmp_path: Path) -> None:
    log = first_posts(*range(1, FEW + 2), 1)
    index, last_entry = log[-1]
    with closing(create(tmp_path, ALL_NUMBERED)) as machine:
        *_, original = machine.apply(log, index)
    with closing(StateMachine.open(tmp_path / "state", CLUSTER)) as machine:
        (retry,) = machine.apply([(index + 1, last_entry)], index + 1)
    assert (original.fresh, retry.fresh, retry.answer) == (True, False, original.answer)


def test_a_log_of_an_earlier_release_is_read_by_its_rules() -> None:
    """Else a member that replays the end of it would differ from one that had executed it before the upgrade."""
    ledger = ledger_of_level_5()
    for session in range(1, 10):
        ledger.execute(session, 0, [Command(session, 1, Login("ann"))], Changes())
    (effect,) = ledger.execute(10, 0, [post(1, 2, "ann", "x")], Changes())
    assert effect.answer.outcome is Outcome.DONE
    ledger.execute(11, 0, [Command(10, 1, Login("ann"), since=10)], Changes())
    assert sum(record is not None for record in ledger.sessions.changed.values()) == FEW


def test_there_is_room_for_the_sessions_of_one_entry() -> None:
    assert MAX_SESSIONS > 1 << 16


def test_a_release_with_an_outcome_beyond_four_bits_cannot_start(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tinysns.domain.writes.Outcome", IntEnum("Outcome", {"DENIED": 1, "LIKED": 15}))
    runpy.run_path(session_table.__file__)
    monkeypatch.setattr("tinysns.domain.writes.Outcome", IntEnum("Outcome", {"DENIED": 1, "LIKED": 16}))
    with pytest.raises(OverflowError, match="LIKED: 16"):
        runpy.run_path(session_table.__file__)
