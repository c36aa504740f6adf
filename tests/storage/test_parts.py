"""Digests differ for every change that a client could notice, and for nothing else."""

import hashlib
import shutil
import tracemalloc
from contextlib import ExitStack, closing

import pytest

from tests.storage import releases
from tests.storage.edits import LATER_SCHEMA, edit, replace_in_page, run_script
from tests.storage.logs import CLUSTER, Log, digest, entry, lose_first_page, stage
from tinysns.domain import levels
from tinysns.domain.comparison import MIN_SLICE_ROWS, Digest
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.domain.writes import Command, Deletion, Follow, Login, Post, Register, Unfollow
from tinysns.storage import backups, parts
from tinysns.storage.integrity import expected_tables
from tinysns.storage.layout import database_in_force
from tinysns.storage.parts import PARTS
from tinysns.storage.schema import complete_schema, connect, connect_empty, write_level
from tinysns.storage.state import StateMachine
from tinysns.storage.views import ReadView

WRITES = (
    *map(Login, ("ann", "bob")),
    Register("cora", b"t" * 32),
    Follow("bob", "ann"),
    Follow("ann", "bob"),
    Unfollow("ann", "bob"),
    Post("ann", ("pay 100", "a\0b", "", "é,ü", "deleted")),
    Post("bob", ("hi",)),
    Deletion("ann", 7 << 16 | 4),
)
COLUMNS = [
    (table, column)
    for table, columns in expected_tables().items()
    for column in columns
    if table not in ("meta", "older_sessions")
]


@pytest.fixture
def database(tmp_path):
    with closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
        machine.apply([entry(n, Command(1, n, write)) for n, write in enumerate(WRITES, start=1)], len(WRITES))
        path = machine.database()
    edit(path, "INSERT INTO older_sessions SELECT * FROM sessions")  # these rows do not count
    edit(path, "INSERT INTO ticks VALUES (1, 9)")
    edit(path, "INSERT INTO lost_entries(first_entry, last_entry) VALUES (1, 2)")
    return path


def read(database, cursor=None, rows=100):
    with closing(connect(database, read_only=True)) as connection:
        connection.execute("BEGIN")
        return parts.digests(ReadView(connection, 0), cursor or dict.fromkeys(PARTS, ""), rows)


def changed_by(change, database):
    before = read(database)
    change()
    after = read(database)
    return [name for name in after if after[name] != before[name]]


def test_the_data_of_a_later_release_takes_every_write_and_compares_as_equal(database, tmp_path):
    for copy in ("later", "receiver"):
        shutil.copytree(tmp_path / "state", tmp_path / copy)
    updates = (f"UPDATE {table} SET later = 7" for table in expected_tables())
    run_script(database_in_force(tmp_path / "later"), LATER_SCHEMA + ";".join(updates))
    with ExitStack() as stack:
        plain, later, receiver = (
            stack.enter_context(closing(StateMachine.open(tmp_path / name, CLUSTER)))
            for name in ("state", "later", "receiver")
        )
        for member in (plain, later):
            log = Log(member, session=2)
            log.login("dee"), log.follow("dee", "ann"), log.unfollow("bob", "ann")
            log.do(Deletion("dee", log.post("dee", *["enough for a statement with many rows"] * 200)))
            log.do(Register("dee", b"d" * 32)), log.do(Register("bob", b""))
            member.apply([entry(index := log.machine.applied_index + 1, Command(1, 10, Login("ann")))], index)
        receiver.install(stage(receiver, tmp_path / "snapshot.db", later.copy_to(tmp_path / "snapshot.db")))
        for member in (later, receiver):
            member.check()
            assert (read(member.database(), rows=999), digest(member)) == (read(database, rows=999), digest(plain))
    backups.make(tmp_path / "receiver", tmp_path / "backup.db", 0, 0)
    with closing(connect(tmp_path / "backup.db", read_only=True)) as backup:
        kept = {table: {*backup.execute(f"SELECT later FROM {table}")} for table in ("follows", "sessions")}
        assert kept == {"follows": {(7,), (-1,)}, "sessions": {(-1,)}}, "new and replaced rows have the default"
        assert backup.execute("SELECT * FROM likes").fetchall() == [("bob", 1)]


def test_each_table_and_index_is_a_part():
    with closing(connect_empty()) as empty:
        assert {name for (name,) in empty.execute("SELECT name FROM sqlite_master WHERE rootpage")} == {
            *PARTS,
            "older_sessions",
        }


def test_the_digests_are_those_that_released_masters_compute(database):
    """If this fails, a rolling upgrade raises a false alarm. Give the changed part a new name instead."""
    digests = [*read(database).items(), *read(database, rows=1).items()]
    assert dict(digests)["ticks"].sha256.hex()[:16] == "34549ac63114bdf0"
    assert dict(digests)["lost_entries"].sha256.hex()[:16] == "847921990c879dc2"
    found = repr([item for item in digests if item[0] not in ("lost_entries", "ticks")])
    assert hashlib.sha256(found.encode()).hexdigest()[:16] == "248b4a10682fa969"


@pytest.mark.parametrize(
    ("table", "column"), [*COLUMNS, ("meta", "gone_position"), ("meta", "user_count"), ("meta", "applied_index")]
)
def test_a_change_of_any_column_is_blamed_on_its_table(database, table, column):
    kind = expected_tables()[table][column][0]
    value = f"{column} + 1" if kind == "INTEGER" else f"CAST({column} || 'x' AS {kind})"
    assert changed_by(lambda: edit(database, f"UPDATE OR IGNORE {table} SET {column} = {value}"), database)[0] == table


@pytest.mark.parametrize(
    ("tree", "old", "new"),
    [
        ("posts", b"a\0b", b"a\0c"),
        ("users", b"\x03\x13\x03ann", b"\x03\x12\x03ann"),  # the type of the name: text becomes a blob
        ("post_keys", b"bob", b"bod"),
        ("followed", b"bob", b"bod"),
        ("followers", b"bob", b"bod"),
        ("deleted_by_author", b"ann", b"anm"),
        ("deleted_by_entry", b"\x03\x01\x09\x09", b"\x03\x01\x09\x08"),
    ],
)
def test_a_flipped_bit_is_found_in_the_table_or_index_that_has_it(database, tree, old, new):
    assert changed_by(lambda: replace_in_page(database, tree, old, new), database) == [tree]


@pytest.mark.parametrize(
    ("table", "statement"),
    [
        ("posts", "UPDATE posts SET text = CAST(text AS BLOB) WHERE author = 'bob'"),
        ("accounts", "UPDATE accounts SET token_sha256 = CAST(token_sha256 AS TEXT)"),
        ("follows", "INSERT INTO follows VALUES ('bob', CAST('eve' AS BLOB), 1, 2)"),
    ],
)
def test_a_value_of_another_type_is_found(database, table, statement):
    assert changed_by(lambda: edit(database, statement), database)[0] == table


def test_a_change_of_a_moved_session_is_blamed_on_the_sessions(database):
    edit(database, "DELETE FROM sessions")
    assert changed_by(lambda: edit(database, "UPDATE older_sessions SET last = 99"), database) == ["sessions"]


def test_a_part_that_cannot_be_read_has_no_digest_that_could_agree(database):
    lose_first_page(database, "posts")
    edit(database, "DROP INDEX followed")
    assert [name for name, digest in read(database).items() if digest == Digest(b"", "")] == ["posts", "followed"]


@pytest.mark.parametrize(
    "statement",
    [
        "INSERT INTO posts VALUES ('ann', 0, 0, 'expired, but not swept')",
        "INSERT INTO sessions VALUES (9, 1, 0, x'', x'')",
        "UPDATE meta SET installed_index = 3, swept_position = 5, forgotten_index = 1, limit_posts = 7, level = 3",
        "DELETE FROM sessions",  # its copy in older_sessions counts then
        "DROP INDEX post_keys",
        "ALTER TABLE posts ADD COLUMN likes INTEGER DEFAULT 1",
        "CREATE INDEX by_time ON posts(time_unix_ns, author, position, text)",
        "ANALYZE",
        "VACUUM",
    ],
)
def test_what_intact_masters_can_differ_in_changes_no_digest(database, statement):
    assert changed_by(lambda: edit(database, statement), database) == []


@pytest.mark.parametrize("release", ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.8.0"])
def test_deletions_are_left_out_in_data_that_release_0_4_0_or_an_earlier_one_may_have_written(release, tmp_path):
    releases.unpack(release, tmp_path)
    path = database_in_force(next(tmp_path.rglob("current")).parent)
    with closing(connect(path, read_only=False)) as connection:
        complete_schema(connection)
        write_level(connection, levels.NEWEST)
    found = read(path)
    assert ("deletions" in found, all(digest.sha256 for digest in found.values())) == (release >= "0.5.0", True)


@pytest.mark.parametrize("rows", [1, 2, 3])
def test_slices_cover_each_row_once_whatever_the_size_of_a_statement(database, rows, monkeypatch):
    def one_pass():
        slices, cursor = [], dict.fromkeys(PARTS, "")
        while cursor:
            slices.append(read(database, cursor, rows))
            cursor = {name: digest.last_key for name, digest in slices[-1].items() if digest.last_key}
        return slices

    slices = one_pass()
    assert len(slices) == 5 // rows + 1
    monkeypatch.setattr(parts, "_GENTLE_ROWS", 1)
    assert one_pass() == slices
    edit(database, "UPDATE posts SET text = 'ho' WHERE author = 'bob'")
    assert sum(before != after for before, after in zip(slices, one_pass(), strict=True)) == 1


def test_long_posts_need_little_memory_and_end_a_large_slice(database, monkeypatch):
    rows = f"SELECT 'long', n, 0, printf('%.*c', {MAX_TEXT_BYTES}, 'x') FROM many"
    many = "WITH RECURSIVE many(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM many LIMIT 200)"
    edit(database, f"INSERT INTO posts {many} {rows}")
    monkeypatch.setattr(parts, "_MAX_CPU_SECONDS", 0.001)
    with pytest.raises(parts.TooSlow):
        read(database, rows=MIN_SLICE_ROWS + 1)
    tracemalloc.start()
    try:
        assert read(database, rows=MIN_SLICE_ROWS)["posts"].sha256
        assert tracemalloc.get_traced_memory()[1] < 8 << 20  # the posts have 25 MiB as hex
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("name", PARTS)
def test_a_slice_seeks_its_cursor_in_the_tree_that_it_stands_for(name):
    part = PARTS[name]
    with closing(connect_empty()) as empty:
        plan = empty.execute(f"EXPLAIN QUERY PLAN {part.query(is_resumed=True)}", (*part.key, 1))
        steps = [step for *_, step in plan]
    assert any("SEARCH" in step and part.table in step and (part.index or "PRIMARY KEY") in step for step in steps)
    assert not any("TEMP B-TREE" in step for step in steps)
