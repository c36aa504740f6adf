"""All members keep the same newest posts, however they divide the log into batches."""

import sqlite3
import tempfile
from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st

from tests.storage.logs import CLUSTER, Log, digest, entry, expiry_entry
from tests.storage.test_model import empty_state
from tinysns.domain.writes import Command, Login, Post
from tinysns.storage.reader import Reader
from tinysns.storage.retention import Expiry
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
    """Return the texts of eve's whole timeline."""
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
def test_all_members_keep_the_same_newest_posts(batches: list[tuple[str, int]], keep: int, data: st.DataObject) -> None:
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
        for index in range(machine.applied_index + 1, machine.applied_index + 1000):  # any write will do
            machine.apply([entry(index, Command(index, 1, Login("ann")))], index)
        assert rows(machine) == 350


def test_all_posts_are_kept_without_a_limit() -> None:
    with empty_state() as machine:
        begin(machine)
        texts, commands = posts([("ann", 5)] * 10, keep=0)
        index = machine.applied_index + 1
        machine.apply([entry(index, *commands)], index)
        assert seen(machine) == texts


def apply_each(machine: StateMachine, commands: list[Command]) -> None:
    for index, command in enumerate(commands, machine.applied_index + 1):
        machine.apply([entry(index, command)], index)


def expire(machine: StateMachine, expiry: Expiry) -> None:
    index = machine.applied_index + 1
    assert machine.apply([expiry_entry(index, expiry)], index) == []


@settings(max_examples=40, deadline=None)
@given(BATCHES, st.sampled_from((0, 50)), st.integers(1, 40), st.data())
def test_a_new_or_lower_limit_applies_to_the_existing_posts(
    batches: list[tuple[str, int]], before: int, keep: int, data: st.DataObject
) -> None:
    """Some posts already carry the limit when the expiry is planned, and more arrive until it is applied."""
    texts, commands = posts(batches, keep)
    lowered, planned, applied = sorted(data.draw(st.integers(0, len(batches))) for _ in range(3))
    commands[:lowered] = [command._replace(keep_posts=before) for command in commands[:lowered]]
    with empty_state() as machine:
        begin(machine)
        apply_each(machine, commands[:planned])
        assert machine.needs_expiry(keep)
        expiry = machine.plan_expiry(keep)
        apply_each(machine, commands[planned:applied])
        expire(machine, expiry)
        for done in range(applied, len(commands) + 1):
            written, kept = texts[: sum(size for _, size in batches[:done])], seen(machine)
            assert kept == written[len(written) - len(kept) :]
            assert min(len(written), keep) <= len(kept) <= (keep if done == planned else 2 * (keep + 7))
            assert not machine.needs_expiry(keep)
            apply_each(machine, commands[done : done + 1])


def test_a_limit_is_applied_again_only_after_posts_with_a_higher_one(tmp_path: Path, machine: StateMachine) -> None:
    begin(machine)
    expire(machine, machine.plan_expiry(10))
    machine.close()
    machine = StateMachine.open(tmp_path / "state", CLUSTER)
    assert [machine.needs_expiry(keep) for keep in (0, 9, 10, 11)] == [False, True, False, False]
    for session, higher in enumerate((11, 0, (1 << 64) - 1), 5):
        apply_each(machine, [Command(session, 1, Post("ann", ("x",)), keep_posts=higher)])
        assert machine.needs_expiry(10)
        expire(machine, machine.plan_expiry(10))
    machine.close()


def test_an_expiry_brings_no_post_back_and_drops_no_later_one(machine: StateMachine) -> None:
    begin(machine)
    _, commands = posts([("ann", 1)] * 6, keep=0)
    apply_each(machine, commands[:5])
    late = machine.plan_expiry(4)
    for expiry in (machine.plan_expiry(2), late):
        expire(machine, expiry)
    assert seen(machine) == ["3", "4"]
    expire(machine, Expiry(*[(1 << 64) - 1] * 3))
    apply_each(machine, commands[5:])
    assert seen(machine) == ["5"]


def test_a_member_that_has_skipped_an_expiry_is_equal_after_two_marks(machine: StateMachine) -> None:
    """A member skips it if it returns to release 0.2.0 before it has applied the entry."""
    _, commands = posts([("ann", 1)] * 40, keep=10)
    with empty_state() as skipping:
        for member in (machine, skipping):
            begin(member)
            apply_each(member, [command._replace(keep_posts=0) for command in commands[:20]])
        expire(machine, machine.plan_expiry(10))
        skipping.apply([], machine.applied_index)
        for member in (machine, skipping):
            apply_each(member, commands[20:])
        assert digest(skipping) == digest(machine)


def test_an_idle_state_frees_its_log_and_the_space_of_dropped_posts(tmp_path: Path, log: Log) -> None:
    machine = log.machine
    log.login("ann")
    log.post("ann", *["x" * 10_000] * 300)
    expire(machine, machine.plan_expiry(20))
    before = digest(machine)
    while machine.has_dropped_rows:
        machine.tidy()
    machine.tidy()
    assert (rows(machine), digest(machine)) == (20, before)
    assert machine.reusable_bytes() > 280 * 10_000
    assert machine._opened.wal_bytes() == 0
    machine.close()
    machine = StateMachine.open(tmp_path / "state", CLUSTER)
    assert not machine.has_dropped_rows, "a start does not look through all posts again"
    machine.close()


def test_the_sweeper_keeps_up_with_many_small_authors(machine: StateMachine) -> None:
    authors, keep = [f"user{number}" for number in range(5000)], 200
    machine.apply([entry(1, *(Command(1, number, Login(name)) for number, name in enumerate(authors, 1)))], 1)
    _, commands = posts([(authors[number * 7 % 5000], 1) for number in range(5000)], keep)
    for index, first in enumerate(range(0, len(commands), 50), 2):
        machine.apply([entry(index, *commands[first : first + 50])], index)
        assert rows(machine) <= 2 * keep + 50
