"""All members keep the same newest posts, however they divide the log into batches."""

import sqlite3
import tempfile
from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st

from tests.storage.making import CLUSTER, Log, digest, entry
from tests.storage.test_model import empty_state
from tinysns.domain.writes import Command, Login, Post
from tinysns.storage.reader import Reader
from tinysns.storage.state import StateMachine

AUTHORS = ("ann", "bob", "cid")
BATCHES = st.lists(st.tuples(st.sampled_from(AUTHORS), st.integers(1, 7)), max_size=60)


def begin(machine: StateMachine) -> None:
    """One who reads all authors."""
    log = Log(machine)
    log.login("eve", *AUTHORS)
    for author in AUTHORS:
        log.follow("eve", author)


def seen(machine: StateMachine) -> list[str]:
    """What eve reads from the beginning."""
    reader = Reader(machine)
    try:
        return [post.text for post in reader.timeline("eve", 0, 10_000).posts]
    finally:
        reader.close()


def rows(machine: StateMachine) -> int:
    database = sqlite3.connect(machine.database())
    try:
        return int(database.execute("SELECT count(*) FROM posts").fetchone()[0])
    finally:
        database.close()


def posts(batches: list[tuple[str, int]], keep: int) -> tuple[list[str], list[Command]]:
    """All texts, numbered, and the commands that post them."""
    texts = [str(number) for number in range(sum(size for _, size in batches))]
    commands, rest = [], texts
    for number, (author, size) in enumerate(batches, 1):
        commands.append(Command(2, number, Post(author, tuple(rest[:size])), keep_posts=keep))
        rest = rest[size:]
    return texts, commands


@settings(max_examples=40, deadline=None)
@given(BATCHES, st.integers(1, 40), st.data())
def test_the_newest_are_kept_by_all_alike(batches: list[tuple[str, int]], keep: int, data: st.DataObject) -> None:
    texts, commands = posts(batches, keep)
    with empty_state() as one, tempfile.TemporaryDirectory() as folder:
        state = Path(folder) / "state"
        other = StateMachine.create(state, CLUSTER)
        for machine in (one, other):
            begin(machine)
        entries = [entry(index, command) for index, command in enumerate(commands, one.applied_index + 1)]
        for index, content in entries:
            one.apply([(index, content)], index)
            written = texts[: sum(size for _, size in batches[: index - entries[0][0] + 1])]
            kept = seen(one)
            assert kept == written[-len(kept) :]
            assert min(len(written), keep) <= len(kept) <= 2 * (keep + 7)
        while entries:
            size = data.draw(st.integers(1, len(entries)), label="batch")
            other.apply(entries[:size], entries[size - 1][0])
            entries = entries[size:]
            if data.draw(st.booleans(), label="restart"):
                other.close()
                other = StateMachine.open(state, CLUSTER)
        assert digest(other) == digest(one)
        other.close()


def test_rows_of_posts_that_are_gone_are_removed_little_by_little() -> None:
    with empty_state() as machine:
        begin(machine)
        _, commands = posts([("ann", 7)] * 100, keep=350)
        for index, command in enumerate(commands, machine.applied_index + 1):
            machine.apply([entry(index, command)], index)
        assert (len(seen(machine)), rows(machine) > 600) == (350, True)
        while rows(machine) > 350:  # any write will do
            index += 1
            machine.apply([entry(index, Command(index, 1, Login("ann")))], index)


def test_all_posts_are_kept_without_a_limit() -> None:
    with empty_state() as machine:
        begin(machine)
        texts, commands = posts([("ann", 5)] * 10, keep=0)
        index = machine.applied_index + 1
        machine.apply([entry(index, *commands)], index)
        assert seen(machine) == texts
