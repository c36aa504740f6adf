"""All members keep the same newest posts, however they divide the log into batches."""

from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.storage.logs import CLUSTER, Log, digest, entry, item_entry, state_at
from tinysns.domain.levels import NEWEST, OLDEST, ONE_LIMIT, REMOVALS
from tinysns.domain.writes import Command, Login, Post
from tinysns.storage.entries import Item, LevelRise
from tinysns.storage.lookups import Lookups
from tinysns.storage.retention import Expiry, Retention
from tinysns.storage.schema import connect, read_retention
from tinysns.storage.state import StateMachine

AUTHORS = ("ann", "bob", "cid")
BATCHES = st.lists(st.tuples(st.sampled_from(AUTHORS), st.integers(1, 7)), max_size=60)
LEVELS = st.sampled_from((REMOVALS, NEWEST))


def begin(machine: StateMachine, limit: int = 0) -> None:
    """Let eve follow all authors."""
    log = Log(machine)
    log.login("eve", *AUTHORS)
    for author in AUTHORS:
        log.follow("eve", author)
    if limit:
        apply_item(machine, machine.plan_expiry(limit))


def seen(machine: StateMachine) -> list[str]:
    """Return the texts of eve's whole timeline."""
    lookups = Lookups(machine)
    try:
        return [post.text for post in lookups.timeline("eve", 0, 10_000).posts]
    finally:
        lookups.close()


def rows(machine: StateMachine) -> int:
    database = connect(machine.database(), read_only=True)
    try:
        return int(database.execute("SELECT count(*) FROM posts").fetchone()[0])
    finally:
        database.close()


def mark_position(machine: StateMachine) -> int:
    with closing(connect(machine.database(), read_only=True)) as database:
        return Retention(*read_retention(database)).mark_position


def posts(batches: list[tuple[str, int]], keep: int) -> tuple[list[str], list[Command]]:
    """All texts, numbered, and the commands that post them."""
    texts = [str(number) for number in range(sum(size for _, size in batches))]
    commands, rest = [], texts
    for number, (author, size) in enumerate(batches, 1):
        commands.append(Command(2, number, Post(author, tuple(rest[:size])), keep_posts=keep))
        rest = rest[size:]
    return texts, commands


@pytest.mark.seconds
@settings(max_examples=40, deadline=None)
@given(BATCHES, st.integers(1, 40), st.sampled_from((OLDEST, REMOVALS, NEWEST)), st.data())
def test_all_members_keep_the_same_newest_posts(
    batches: list[tuple[str, int]], keep: int, level: int, data: st.DataObject
) -> None:
    """The logs of earlier releases need no expiry: their posts bring the limit."""
    texts, commands = posts(batches, keep)
    with state_at(level) as one, state_at(level) as other, ExitStack() as reopened:
        state = other.database().parents[1]
        for machine in (one, other):
            begin(machine, keep if level == NEWEST else 0)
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
                other = reopened.enter_context(closing(StateMachine.open(state, CLUSTER)))
        assert digest(other) == digest(one)


def test_rows_of_posts_that_are_gone_are_removed_little_by_little() -> None:
    with state_at(NEWEST) as machine:
        begin(machine, 350)
        _, commands = posts([("ann", 7)] * 100, keep=350)
        for index, command in enumerate(commands, machine.applied_index + 1):
            machine.apply([entry(index, command)], index)
        assert (len(seen(machine)), rows(machine) > 600) == (350, True)
        for index in range(machine.applied_index + 1, machine.applied_index + 1000):  # any write will do
            machine.apply([entry(index, Command(index, 1, Login("ann")))], index)
        assert rows(machine) == 350


def test_all_posts_are_kept_without_a_limit() -> None:
    with state_at(NEWEST) as machine:
        begin(machine)
        texts, commands = posts([("ann", 5)] * 10, keep=0)
        index = machine.applied_index + 1
        machine.apply([entry(index, *commands)], index)
        assert seen(machine) == texts


def apply_each(machine: StateMachine, commands: list[Command]) -> None:
    for index, command in enumerate(commands, machine.applied_index + 1):
        machine.apply([entry(index, command)], index)


def apply_item(machine: StateMachine, item: Item) -> None:
    index = machine.applied_index + 1
    assert machine.apply([item_entry(index, item)], index) == []


@settings(max_examples=40, deadline=None)
@given(BATCHES, st.sampled_from((0, 50)), st.integers(1, 40), LEVELS, st.tuples(*3 * [st.integers(0, 60)]))
@example([("ann", 7)] * 15, 0, 36, REMOVALS, (4, 4, 10))  # a mark comes between the plan and the expiry
def test_a_new_or_lower_limit_applies_to_the_existing_posts(
    batches: list[tuple[str, int]], before: int, keep: int, level: int, moments: tuple[int, ...]
) -> None:
    """Some posts already carry the limit when the expiry is planned, and more arrive until it is applied."""
    texts, commands = posts(batches, keep)
    lowered, planned, applied = sorted(moment % (len(batches) + 1) for moment in moments)
    commands[:lowered] = [command._replace(keep_posts=before) for command in commands[:lowered]]
    with state_at(level) as machine:
        begin(machine, before)
        apply_each(machine, commands[:planned])
        assert machine.needs_expiry(keep)
        expiry = machine.plan_expiry(keep)
        mark = mark_position(machine)
        apply_each(machine, commands[planned:applied])
        is_mark_overtaken = mark_position(machine) != mark
        apply_item(machine, expiry)
        # At the newest level, these posts could set no mark of the new limit. They stay until the second one.
        late = sum(size for _, size in batches[planned:applied])
        if level < ONE_LIMIT:  # they can set a mark, which replaces that of the expiry: older posts stay until the next
            late = min(late, keep) if is_mark_overtaken else 0
        marks = set()  # the one that the expiry has left, and later ones
        for done in range(applied, len(commands) + 1):
            marks.add(mark_position(machine))
            if len(marks) > (1 if level < ONE_LIMIT else 2):
                late = 0
            written, kept = texts[: sum(size for _, size in batches[:done])], seen(machine)
            assert kept == written[len(written) - len(kept) :]
            assert min(len(written), keep) <= len(kept) <= (keep if done == planned else 2 * (keep + 7) + late)
            assert not machine.needs_expiry(keep)
            apply_each(machine, commands[done : done + 1])


def test_a_limit_is_applied_again_only_after_posts_with_a_higher_one(tmp_path: Path, machine: StateMachine) -> None:
    begin(machine)
    apply_item(machine, machine.plan_expiry(10))
    machine.close()
    machine = StateMachine.open(tmp_path / "state", CLUSTER)
    assert [machine.needs_expiry(keep) for keep in (0, 9, 10, 11)] == [False, True, False, False]
    for session, higher in enumerate((11, 0, (1 << 64) - 1), 5):
        apply_each(machine, [Command(session, 1, Post("ann", ("x",)), keep_posts=higher)])
        assert machine.needs_expiry(10)
        apply_item(machine, machine.plan_expiry(10))
    machine.close()


@pytest.mark.parametrize("limit", [0, 100])
def test_a_post_cannot_lower_the_limit(machine: StateMachine, limit: int) -> None:
    begin(machine, limit)
    texts, commands = posts([("ann", 1)] * 50, keep=2)
    apply_each(machine, commands)
    assert (seen(machine), machine.limit_posts) == (texts, limit)


@pytest.mark.parametrize("rises", [False, True])
def test_the_first_limit_on_data_of_the_oldest_level_drops_nothing(rises: bool) -> None:
    """Its limit came late, so it has far more posts than that."""
    texts, commands = posts([("ann", 1)] * 50, keep=10)
    with state_at(OLDEST) as machine:
        begin(machine)
        apply_each(machine, [*(command._replace(keep_posts=0) for command in commands[:45]), *commands[45:]])
        assert machine.needs_expiry(10)
        apply_item(machine, LevelRise(ONE_LIMIT, 10) if rises else machine.plan_expiry(10))
        assert (seen(machine), machine.needs_expiry(10)) == (texts, False)
        apply_item(machine, machine.plan_expiry(9))
        assert seen(machine) == texts[-9:]


def test_a_later_rise_keeps_the_limit_in_the_state() -> None:
    with state_at(ONE_LIMIT) as machine:
        begin(machine, 5)
        apply_item(machine, LevelRise(NEWEST, 1))
        assert (machine.level, machine.limit_posts) == (NEWEST, 5)


@pytest.mark.parametrize("level", [OLDEST, REMOVALS])
def test_only_a_known_rise_changes_the_level_and_locks_earlier_releases_out(level: int) -> None:
    def version(machine: StateMachine) -> int:
        return machine._opened.writer.execute("PRAGMA user_version").fetchone()[0]

    with state_at(level) as machine:
        begin(machine, 5)
        apply_item(machine, LevelRise(NEWEST + 1, 1))
        assert (machine.level, machine.limit_posts, version(machine)) == (level, 5, 3)
        for limit in (7, 1):
            apply_item(machine, LevelRise(ONE_LIMIT, limit))
        machine.close()
        with closing(StateMachine.open(machine.database().parents[1], CLUSTER)) as again:
            assert (again.level, again.limit_posts, version(again)) == (ONE_LIMIT, 7, 4)


def test_an_expiry_brings_no_post_back_and_drops_no_later_one(machine: StateMachine) -> None:
    begin(machine)
    _, commands = posts([("ann", 1)] * 6, keep=0)
    apply_each(machine, commands[:5])
    late = machine.plan_expiry(4)
    for expiry in (machine.plan_expiry(2), late):
        apply_item(machine, expiry)
    assert seen(machine) == ["3", "4"]
    apply_item(machine, Expiry(*[(1 << 64) - 1] * 3))
    apply_each(machine, commands[5:])
    assert seen(machine) == ["5"]


def test_an_old_cursor_finds_no_dropped_post_whose_row_is_still_there(machine: StateMachine, lookups: Lookups) -> None:
    begin(machine)
    first = Log(machine, 2).post("ann", *map(str, range(1000)))
    apply_item(machine, machine.plan_expiry(2))
    assert [post.text for post in lookups.timeline("eve", first, 10).posts] == ["998", "999"]
    assert machine.has_dropped_rows


def test_a_late_expiry_brings_back_no_post_whose_row_is_still_there(machine: StateMachine) -> None:
    begin(machine)
    Log(machine, 2).post("ann", *map(str, range(1000)))
    for expiry in (machine.plan_expiry(2), machine.plan_expiry(4)):
        apply_item(machine, expiry)
    assert seen(machine) == ["998", "999"]
    assert machine.has_dropped_rows


def test_a_member_that_has_skipped_an_expiry_is_equal_after_two_marks() -> None:
    """A member skips it if it returns to release 0.2.0 before it has applied the entry."""
    _, commands = posts([("ann", 1)] * 40, keep=10)
    with state_at(REMOVALS) as machine, state_at(REMOVALS) as skipping:
        for member in (machine, skipping):
            begin(member)
            apply_each(member, [command._replace(keep_posts=0) for command in commands[:20]])
        apply_item(machine, machine.plan_expiry(10))
        skipping.apply([], machine.applied_index)
        for member in (machine, skipping):
            apply_each(member, commands[20:])
        assert digest(skipping) == digest(machine)


def test_an_idle_state_frees_its_log_and_the_space_of_dropped_posts(tmp_path: Path, log: Log) -> None:
    machine = log.machine
    log.login("ann")
    log.post("ann", *["x" * 10_000] * 300)
    apply_item(machine, machine.plan_expiry(20))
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


@pytest.mark.seconds
def test_the_sweeper_keeps_up_with_many_small_authors(machine: StateMachine) -> None:
    authors, keep = [f"user{number}" for number in range(5000)], 200
    machine.apply([entry(1, *(Command(1, number, Login(name)) for number, name in enumerate(authors, 1)))], 1)
    _, commands = posts([(authors[number * 7 % 5000], 1) for number in range(5000)], keep)
    apply_item(machine, machine.plan_expiry(keep))
    for index, first in enumerate(range(0, len(commands), 50), 3):
        machine.apply([entry(index, *commands[first : first + 50])], index)
        assert rows(machine) <= 2 * keep + 50


@settings(max_examples=20, deadline=None)
@given(BATCHES, st.integers(1, 40), st.data())
def test_the_clocks_of_the_leaders_decide_nothing(batches: list[tuple[str, int]], keep: int, data) -> None:
    """G6: random times in the entries change neither order, nor retention, nor the answers to late copies."""
    _, commands = posts(batches, keep)
    wrong = st.one_of(st.sampled_from((0, 1 << 63, (1 << 64) - 1)), st.integers(0, (1 << 64) - 1))
    results = []
    for clock in (lambda index: index, lambda _: data.draw(wrong)):
        with state_at(NEWEST) as machine:
            begin(machine, keep)
            entries = [
                entry(index, command, time_unix_ns=clock(index))
                for index, command in enumerate(commands + commands, machine.applied_index + 1)
            ]
            effects = machine.apply(entries, machine.applied_index + len(entries))
            results.append(([(effect.answer, effect.fresh) for effect in effects], seen(machine)))
    assert results[0] == results[1]
