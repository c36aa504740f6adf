"""The ledger looks users, tokens and follows up in the file. Its memory and its start do not grow with them."""

import tracemalloc
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.storage.edits import edit, remove_checksums
from tests.storage.logs import CLUSTER, Log, entry
from tests.storage.test_model import empty_state
from tinysns.domain.writes import Command, Follow, Login, Outcome, Post, Register, Unfollow
from tinysns.storage import facts
from tinysns.storage.ledger import Changes, Ledger
from tinysns.storage.schema import FOREVER, connect
from tinysns.storage.state import StateMachine

NAMES, TOKENS = st.sampled_from(("ann", "bob")), st.sampled_from((b"", b"a" * 32))
WRITES = st.one_of(
    st.builds(Login, NAMES),
    st.builds(Follow, NAMES, NAMES),
    st.builds(Unfollow, NAMES, NAMES),
    st.builds(Register, NAMES, TOKENS),
    st.builds(Post, NAMES, st.just(("x",))),
)


@settings(max_examples=30, deadline=None)
@given(st.lists(st.tuples(WRITES, TOKENS, st.booleans()), min_size=20, max_size=60))
def test_answers_do_not_depend_on_which_facts_are_in_memory(steps) -> None:
    in_memory = Ledger()
    with pytest.MonkeyPatch.context() as patch, empty_state() as machine:
        patch.setattr(facts, "_CACHED_FACTS", 0)
        for index, (write, proof, commit) in enumerate(steps, 1):
            command = Command(index, 1, write, proof=proof)
            expected = in_memory.execute(index, 7, [command], Changes())
            assert machine.apply([entry(index, command)], index, commit=commit) == expected
        assert machine.users == in_memory.user_count


def add_crowd(database: Path, first: int, count: int) -> None:
    """With the statements of release 0.2.0."""
    names = [f"user{number}" for number in range(first, first + count)]
    with closing(connect(database, read_only=False)) as file, file:
        file.executemany("INSERT INTO users VALUES (?, 1)", zip(names))
        file.executemany(f"INSERT INTO follows VALUES (?, 'user0', 2, {FOREVER})", zip(names))


def test_memory_grows_neither_at_the_start_nor_with_use(
    machine: StateMachine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(facts, "_CACHED_FACTS", 100)
    machine.close()
    add_crowd(machine.database(), 0, 5000)
    tracemalloc.start()
    try:
        machine = StateMachine.open(tmp_path / "state", CLUSTER)
        for index, first in enumerate(range(1, 2001, 100), 1):
            commands = (Command(1, n, Follow(f"user{n}", "user0")) for n in range(first, first + 100))
            found = {effect.answer.outcome for effect in machine.apply([entry(index, *commands)], index)}
            assert found == {Outcome.ALREADY_FOLLOWING}
        used_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    machine.close()
    assert used_bytes < 200_000


def test_users_are_counted_across_an_upgrade_and_a_rollback(machine: StateMachine, tmp_path: Path) -> None:
    machine.close()
    remove_checksums(machine.database())
    edit(machine.database(), "DROP TRIGGER count_users", "ALTER TABLE meta DROP COLUMN user_count")
    for turn in (1, 2):
        add_crowd(machine.database(), 10 * turn, 10)
        machine = StateMachine.open(tmp_path / "state", CLUSTER)
        Log(machine, session=turn).login(f"new{turn}")
        assert machine.users == 11 * turn
        machine.close()
