"""No statement costs more because there are more users, follows or posts, unless its job is to read them all.

If you add a statement to the storage package, make `_use_everything` run it. The first test fails until you do.
"""

import re
import shutil
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest import mock

import apsw
import pytest

from tests.storage.edits import LATER_SCHEMA, remove_checksums, run_script
from tests.storage.logs import CLUSTER, EXPIRY_TICKS, Log, entry, item_entry, lose_first_page, stage, ticks
from tests.storage.plans import Statement, growing_steps, not_run, recording, statements_of_triggers
from tinysns.domain import levels
from tinysns.domain.writes import Command, Deletion, Login, Register
from tinysns.storage import backup_file, backups, checksums, pages, parts, repairs, replay
from tinysns.storage.conversion import Conversion
from tinysns.storage.damage import Unreadable
from tinysns.storage.database import remove_write_ahead_log
from tinysns.storage.entries import Item, LevelRise
from tinysns.storage.layout import database_in_force
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import connect, connect_empty
from tinysns.storage.state import StateMachine

READS_ALL = {  # function: why it may
    "schema.write_empty": "the tables are empty",
    "schema.complete_schema": "it converts the state of an earlier release, once",
    "database._index_post_keys": "it converts the state of an earlier release, once",
    "integrity.check_integrity": "it checks a received snapshot, or a state after a failed read",
    "conversion.copy": "it copies the state of an earlier release, once",
    "backup_file.read_summary": "it counts the users and posts of a backup",
    "backups.make": "a backup copies everything",
    "backups.check": "it checks and counts a whole backup",
    "backups.prepare": "it checks a whole backup",
    "backups.salvage": "it copies what is readable",
    "retention.plan_expiry": "it counts the posts once, when the operator lowers the limit",
    "lookups.forgotten_deletions_index": "the table lost_entries has one row for each restore",
    "lookups.digest": "it compares the whole states of members",
    "parts.digests": "it reads one slice of each table and index; test_parts.py checks that it seeks their start",
    "lookups.users": "List returns all users; users_page is the call for large sites",
    "lookups.neighbours": "GetFollowerInfo of the course returns all users and follows",
}
READS_A_RANGE = {  # (function, table): what limits the rows
    ("session_rows.read_used_indexes", "sessions"): "below level 6, the table has a limit",
    ("database.load_ledger", "ticks"): "it has the ticks of a day, and is read only when the state is opened",
    ("repairs._last_tick", "ticks"): "max() reads only the last row",
    ("database.commit", "ticks"): "each new row removes one old row",
    ("session_rows.step", "sessions"): "the first statements find the end of a short range",
    ("session_rows.step", "older_sessions"): "the first statements find the end of a short range",
    ("database._delete_posts", "deletions"): "each new row removes one old row",
    ("retention.sweep", "posts"): "the statement before has found the end of a short range",
    ("pages.count_names", "users"): "the caller has asked to count the names with a prefix",
}


def _use_everything(folder: Path) -> None:
    with closing(StateMachine.create(folder / "state", CLUSTER)) as machine:
        path = machine.database()
    remove_checksums(path)  # as in an earlier release
    run_script(path, "DROP TRIGGER count_users; ALTER TABLE sessions DROP owner; PRAGMA user_version = 2")
    run_script(path, "UPDATE meta SET level = 5; DROP INDEX post_keys")
    with mock.patch("shutil.disk_usage", return_value=mock.Mock(free=0)):  # it counts whether the index fits
        StateMachine.open(folder / "state", CLUSTER).close()
    with closing(StateMachine.open(folder / "state", CLUSTER)) as machine, closing(Lookups(machine)) as lookups:
        _write(machine)
        _read(lookups)
        _maintain(machine, folder)
        _convert(machine, folder)
        snapshot = stage(machine, folder / "repair.db", machine.copy_to(folder / "repair.db"))
    repairs.install(folder / "state", snapshot, "a flipped bit", "h2", keeps_file=False)
    remove_write_ahead_log(database_in_force(folder / "state"), 1 << 40)


def _apply(machine: StateMachine, item: Item) -> None:
    index = machine.applied_index + 1
    machine.apply([item_entry(index, item)], index)


def _write(machine: StateMachine) -> None:
    """Make every kind of write."""
    log = Log(machine)
    log.login("ann", "bob")
    log.follow("bob", "ann")
    position = log.post("ann", *["text"] * 200)
    _apply(machine, Deletion("ann", position + 1))
    log.unfollow("bob", "ann")
    log.do(Register("bob", b"\1" * 32))
    with mock.patch("tinysns.storage.session_limit.MAX_SESSIONS", 0):
        machine.apply([entry(index := machine.applied_index + 1, Command(2, 1, Login("ann"), since=1))], index)
    _apply(machine, LevelRise(levels.NEWEST, 0))
    ticks(machine, EXPIRY_TICKS)


def _read(lookups: Lookups) -> None:
    lookups.newest("bob", 5)
    lookups.start_of_newest("bob", 5)
    lookups.deletions("bob", (0, 0), 100, 10)
    lookups.end_of_deletions(0, 10)
    lookups.forgotten_deletions_index()
    lookups.is_lost(1)
    lookups.follow_spans("bob")
    lookups.following("bob")
    lookups.token_of("bob")
    lookups.users(1000)
    lookups.lists("bob", 1000)
    lookups.neighbours(1000)
    lookups.digest()
    with lookups.view() as view:
        for forwards in (True, False):
            pages.timeline(view, "bob", 0, 5, forwards=forwards)
            pages.by_author(view, "ann", 0, 5, forwards=forwards)
        pages.by_keys(view, pages.timeline_keys(view, "bob", 0, 5)[0], 5, 1000)
        pages.count_follows(view, "bob", 0, 5)
        first = parts.digests(view, dict.fromkeys(parts.PARTS, ""), 1)
        parts.digests(view, {name: digest.last_key for name, digest in first.items()}, 1)
        for of in pages.Names:
            pages.names(view, of, "bob", "", "", 5)
            pages.count_names(view, of, "bob", "a")


def _maintain(machine: StateMachine, folder: Path) -> None:
    _apply(machine, machine.plan_expiry(10))
    while machine.has_dropped_rows:
        machine.tidy()
    machine.reusable_bytes()
    stage(machine, folder / "snapshot.db", machine.copy_to(folder / "snapshot.db"))
    backups.make(folder / "state", folder / "backup.db", 1, 0)
    backup_file.read_index(folder / "backup.db")
    backup_file.read_summary(folder / "backup.db")
    lose_first_page(Path(shutil.copy(folder / "backup.db", folder / "corrupt.db")), "posts")
    backups.salvage(folder / "corrupt.db", folder / "salvaged.db")
    (folder / "log").mkdir()
    with mock.patch.object(replay, "_read", return_value=(1, [(machine.applied_index + 1, 1, False, None)])):
        backups.salvage(machine.database(), folder / "replayed.db")
    backups.prepare(folder, folder / "backup.db", "new", 0)


def _convert(machine: StateMachine, folder: Path) -> None:
    conversion = Conversion(machine, folder / "state", CLUSTER)
    conversion.copy(0, lambda: None)
    machine.install(conversion.finish())
    machine.check()
    with mock.patch.object(checksums, "is_verifying", return_value=False), pytest.raises(Unreadable):
        Log(machine, session=3).login("ann")


@pytest.fixture(scope="module")
def statements(tmp_path_factory: pytest.TempPathFactory) -> list[Statement]:
    with recording() as recorded:
        _use_everything(tmp_path_factory.mktemp("plans"))
    return recorded


@pytest.fixture
def database(machine: StateMachine) -> Iterator[apsw.Connection]:
    with closing(connect(machine.database(), read_only=False)) as opened:
        yield opened


def _exceptions(statement: Statement, step: str) -> set[object]:
    """Return the keys of READS_ALL and READS_A_RANGE that allow this step."""
    ranges = {(statement.callers[-1], word) for word in step.split()}
    return {*(READS_ALL.keys() & statement.callers), *(READS_A_RANGE.keys() & ranges)}


def test_every_statement_of_the_package_has_run(statements: list[Statement]) -> None:
    assert list(not_run(statements)) == [], "make _use_everything run these"


def test_no_statement_reads_a_whole_table_without_a_reason(statements: list[Statement]) -> None:
    growing = {(one.sql, step) for one in statements for step in one.growing_steps if not _exceptions(one, step)}
    assert growing == set()


def test_each_statement_means_the_same_with_the_columns_of_a_later_release(statements: list[Statement]) -> None:
    def columns_read(database: apsw.Connection, sql: str) -> set[tuple[str, str]]:
        found = set()
        database.set_authorizer(lambda _, table, column, *__: found.add((table, column)) or apsw.SQLITE_OK)
        database.execute(f"EXPLAIN {sql}", [1] * sql.replace("'?'", "").count("?") or defaultdict(int))
        return found

    with closing(connect_empty()) as now, closing(connect_empty()) as later:
        later.execute(LATER_SCHEMA)
        for database in (now, later):
            database.create_scalar_function("are_answers", bool, 1)
        for sql in {one.sql for one in statements if re.match(r"\s*(SELECT|INSERT|UPDATE|DELETE)", one.sql)}:
            assert columns_read(later, sql) == columns_read(now, sql), sql


def test_each_exception_is_needed(statements: list[Statement]) -> None:
    used = {key for one in statements for step in one.growing_steps for key in _exceptions(one, step)}
    assert used == {*READS_ALL, *READS_A_RANGE}


def test_no_search_for_a_follow_reads_texts(statements: list[Statement], database: apsw.Connection) -> None:
    """A search in the table reads the long texts that it passes, whoever has written them."""
    parameters = dict.fromkeys(("user", "low", "high", "limit"), 1)
    queries = {one.sql for one in statements if "author = follows.target" in one.sql}
    assert queries
    for sql in queries:
        steps = [row[3] for row in database.execute(f"EXPLAIN QUERY PLAN {sql}", parameters if ":user" in sql else [1])]
        searches = [step for step in steps if " posts " in step and "position=?" not in step]
        assert searches
        assert all("COVERING INDEX post_keys" in step for step in searches), sql


def test_counting_all_users_reads_no_names(log: Log, lookups: Lookups) -> None:
    log.login("ann", "bob")
    with recording() as recorded, lookups.view() as view:
        assert pages.count_names(view, pages.Names.USERS, "", "") == 2
    assert recorded
    assert [one.sql for one in recorded if one.growing_steps] == []


def test_no_trigger_reads_a_whole_table_except_a_planted_one(database: apsw.Connection) -> None:
    database.execute("CREATE TRIGGER bad AFTER INSERT ON users BEGIN DELETE FROM posts WHERE text = new.name; END")
    growing = [sql for sql in statements_of_triggers(database) if growing_steps(database, sql, [""] * sql.count("?"))]
    assert growing == [" DELETE FROM posts WHERE text = ?"]


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT count(*) FROM users",
        "SELECT count(*) FROM users WHERE name > ''",
        "SELECT max(since) FROM users",
        "SELECT 1 FROM users AS u WHERE since = 1 LIMIT 1",
        "SELECT 1 FROM users WHERE name = 'a' AND EXISTS (SELECT 1 FROM follows WHERE target = name)",
    ],
)
def test_a_planted_scan_is_found(database: apsw.Connection, sql: str) -> None:
    assert growing_steps(database, sql)
