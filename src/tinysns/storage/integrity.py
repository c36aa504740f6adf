"""The integrity check of a database, for backups, restores, received snapshots and the start after a failed read.

It finds what would later crash a master:

    the schema    a table, column, index or trigger that the queries cannot use
    the b-trees   `PRAGMA quick_check`, which also verifies the checksum of each used page

The *full* check takes ten times as long. A file without page checksums needs it, and a flipped bit that leaves a valid
value passes even then:

    the indexes   `PRAGMA integrity_check` compares each one with its table
    the values    a wrong type, a position beyond the log, or text that is not UTF-8; SQLite checks none of these

The data of earlier releases lacks some tables, columns and indexes, and that of later ones can have more.
"""

from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import cast

import apsw

from tinysns.domain import levels
from tinysns.domain.positions import end_of, entry_of
from tinysns.storage.damage import REBUILD, WRONG_CHECKSUM, Unreadable, require_verifying, translate_damage
from tinysns.storage.schema import (
    FOLLOWERS_WITHOUT_CHECKSUMS,
    FOREVER,
    Columns,
    columns_of,
    connect_empty,
    has_checksums,
    read_applied_index,
)
from tinysns.storage.sessions import are_answers

# What the first schema already had. `complete_schema` adds the rest.
_FIRST_COLUMNS = {"meta": 4, "users": 2, "follows": 4, "posts": 4, "sessions": 4}
_FIRST_INDEX = "followers"
_ADDED_REQUIRED_COLUMNS = """
SELECT name FROM pragma_table_info(?) WHERE cid >= ? AND (pk OR ("notnull" AND dflt_value IS NULL))
"""
_POSITIONS = ("position", "since", "gone_position", "mark_position", "swept_position")
_LOG_INDEXES = (
    "applied_index",
    "installed_index",
    "forgotten_index",
    "refused_index",
    "swept_index",
    "used_index",
    "entry",
)
_OF_WRONG_CHECKSUM = f"error code={apsw.SQLITE_IOERR_DATA}"  # in a verdict of SQLite


def check_integrity(database: apsw.Connection, path: Path, remedy: str = REBUILD, *, full: bool = False) -> None:
    """Read the whole database. Raise Unreadable, which names `path`, or apsw.Error if the file is locked."""
    with translate_corruption(path, remedy), database:  # one transaction, because a master may be writing
        if has_checksums(database):
            require_verifying(database, path, remedy)
        else:
            full = True
        if flaw := _flaw_of_schema(database) or _flaw_of_trees(database, full) or (full and _flaw_of_values(database)):
            raise Unreadable(path, flaw, remedy)


@contextmanager
def translate_corruption(path: Path, remedy: str) -> Iterator[None]:
    """As `translate_damage`, but for a file whose schema can be corrupt: there, a failed statement is no bug."""
    try:
        with translate_damage(path, remedy):
            yield
    except (apsw.SQLError, apsw.ConstraintError, apsw.MismatchError) as e:
        raise Unreadable(path, str(e), remedy) from e


def validity(database: apsw.Connection, columns: Columns, last_index: int) -> str:
    """Return the SQL condition for a valid row of this database, whose log ends at `last_index`, apart from UTF-8."""
    database.create_scalar_function("are_answers", cast("apsw.ScalarProtocol", are_answers), 1, deterministic=True)
    ranges = {
        **dict.fromkeys(_POSITIONS, f"{{0}} BETWEEN 0 AND {end_of(last_index)}"),
        **dict.fromkeys(_LOG_INDEXES, f"{{0}} BETWEEN 0 AND {last_index}"),
        **dict.fromkeys(("first_entry", "last_entry"), f"{{0}} BETWEEN 0 AND {last_index}"),
        "until": f"(until = {FOREVER} OR until BETWEEN 0 AND {end_of(last_index)})",
        "level": f"level BETWEEN {levels.OLDEST} AND {levels.NEWEST}",
        **dict.fromkeys(("session", "swept_session"), "1"),  # any integer, because ids are random and have a sign
        "answers": "are_answers(CAST(answers AS BLOB))",
    }
    conditions = []
    for name, (kind, _) in columns.items():
        conditions.append(f"typeof({name}) = '{kind.lower()}'")
        if kind == "INTEGER" or name in ranges:
            conditions.append(ranges.get(name, "{0} >= 0").format(name))
    return " AND ".join(conditions)


def expected_tables() -> dict[str, Columns]:
    """Return the tables of this release, with meta first."""
    with closing(connect_empty()) as empty:
        tables = empty.execute("SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY rowid").get
        return {table: columns_of(empty, table) for table in tables}


def _flaw_of_schema(database: apsw.Connection) -> str:
    query = "SELECT name, sql, type FROM sqlite_master WHERE sql NOT NULL"
    found_words = {str(name).lower(): [name, *str(sql).split()] for name, sql, _ in database.execute(query)}
    with closing(connect_empty()) as empty:
        for name, sql, kind in empty.execute(query):
            is_expected = kind != "table" and (name in found_words or name == _FIRST_INDEX)
            definition = FOLLOWERS_WITHOUT_CHECKSUMS if name == _FIRST_INDEX and not has_checksums(database) else sql
            if is_expected and found_words.get(name) != [name, *definition.split()]:
                return f"the definition of {name} is wrong"
    for table, expected in expected_tables().items():
        found, wanted = [*columns_of(database, table).items()], [*expected.items()]
        required = _FIRST_COLUMNS.get(table, len(wanted) if found else 0)
        # SQLite ignores the case of a name, but `complete_schema` would try to add that column again.
        has_wrong_case = any(name not in expected and name.lower() in expected for name, _ in found)
        if table == "meta":  # releases have added further columns in different orders, and statements name them
            found = found[:required]
        if has_wrong_case or len(found) < required or found[: len(wanted)] != wanted[: len(found)]:
            return f"the table {table} has wrong columns"
        if table != "meta" and database.execute(_ADDED_REQUIRED_COLUMNS, (table, len(wanted))).fetchall():
            return f"the table {table} has an unknown column that each new row needs"
    return ""


def _flaw_of_trees(database: apsw.Connection, full: bool) -> str:
    database.execute("PRAGMA cache_size = -32768")  # KiB, for the look-ups in the indexes
    verdict = str(next(database.execute(f"PRAGMA {'integrity_check' if full else 'quick_check'}(1)"))[0])
    return "" if verdict == "ok" else WRONG_CHECKSUM if _OF_WRONG_CHECKSUM in verdict else verdict


def _flaw_of_values(database: apsw.Connection) -> str:
    if database.execute("SELECT count(*), min(typeof(applied_index)) FROM meta").fetchone() != (1, "integer"):
        return "the table meta has no log index"
    last_index = min(read_applied_index(database), entry_of(FOREVER) - 1)
    for table, expected in expected_tables().items():
        columns = {name: expected[name] for name in columns_of(database, table) if name in expected}
        if not columns:
            continue
        condition = validity(database, columns, last_index)
        if database.execute(f"SELECT 1 FROM {table} WHERE NOT ({condition}) LIMIT 1").fetchall():
            return f"a row of the table {table} has an invalid value"
        if texts := ", ".join(name for name, (kind, _) in columns.items() if kind == "TEXT"):
            deque(database.execute(f"SELECT {texts} FROM {table}"), maxlen=0)  # Python decodes them
    return ""
