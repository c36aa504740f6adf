"""Copy the valid rows of a corrupt or edited database into a new one, as a last resort before a restore.

A scan ends at the first corrupt page, so each table is then also read backwards, and posts and follows user by user.
Rows between two corrupt pages of one user, or of another table, are lost. Invalid bytes in a post become U+FFFD.
A page with a wrong checksum is read like any other, because it can hide a whole table, and its table is reported.
A corrupt inner page hides all rows below it, so the loss is estimated from the indexes, which have pages of their own.

Rejected: `.recover` of the sqlite3 shell, which not every build has, and which keeps invalid values.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

import apsw

from tinysns.domain import levels
from tinysns.domain.positions import MAX_EXACT_INDEX, entry_of
from tinysns.storage import checksums
from tinysns.storage.damage import QUERY_ERRORS
from tinysns.storage.integrity import expected_tables, validity
from tinysns.storage.recovery import has_log
from tinysns.storage.schema import (
    ADDED_COLUMNS,
    FIRST_VERSIONS,
    FOREVER,
    UNKNOWN_LIMIT,
    Columns,
    StateError,
    columns_of,
    connect,
    connect_unchanging,
    write_empty,
    write_lost_entries,
)

_Row = tuple[int | str | bytes, ...]
_BY_USER = {"posts": "author", "follows": "user"}
_WITH_POSITIONS = ("users", "follows", "posts")
_NOT_COPIED_META = {"id", "applied_index", "user_count", "level", "has_checksums"}
_LAST_POSITION = f"""
SELECT max(coalesce((SELECT max(since) FROM users), 0), coalesce((SELECT max(position) FROM posts), 0),
  coalesce((SELECT max(CASE until WHEN {FOREVER} THEN since ELSE max(since, until) END) FROM follows), 0))
"""
_REBUILD_USERS = """
INSERT OR IGNORE INTO users(name, since) SELECT name, min(position) FROM (
  SELECT author AS name, position FROM posts
  UNION ALL SELECT user, since FROM follows UNION ALL SELECT target, since FROM follows
) WHERE name NOT IN (SELECT name FROM users) GROUP BY name
"""
# The first count reads the table itself, and each further one reads other pages.
_COUNTS = {
    "users": ("SELECT count(since) FROM users", "SELECT user_count FROM meta"),
    "follows": tuple(
        f"SELECT count(until) FROM follows {pages} WHERE until = {FOREVER}"
        for pages in ("NOT INDEXED", "INDEXED BY followers", "INDEXED BY followed")
    ),
    "posts": (
        "SELECT count(time_unix_ns) FROM posts NOT INDEXED",
        "SELECT count(position) FROM posts INDEXED BY post_keys",
    ),
}


@dataclass(frozen=True, slots=True)
class Losses:
    """What a salvage could not copy."""

    incomplete_tables: list[str]  # they may have lost or changed rows
    estimated: dict[str, int | None]  # the users, active follows and posts of the source; None: nothing tells
    rebuilt_users: int  # known only from their posts and follows
    wrong_pages: int  # those of the source with a wrong checksum
    replayed_entries: int = 0  # from the log beside a master's own file (replay.py)
    log_term: int = 0  # of its last entry
    log_problem: str = ""  # why writes of that log may be missing


def copy_valid_rows(source: Path, target: Path) -> tuple[Losses, int]:
    """Write the new database `target`. Return the losses, and the level of `source`. Raise StateError."""
    write_empty(target, "unknown")
    with (
        closing(connect(source, read_only=True) if has_log(source) else connect_unchanging(source)) as old,
        closing(connect(target, read_only=False)) as new,
    ):
        reader, tables = _Reader(old), expected_tables()
        if not any(reader.columns(table, tables[table]) for table in _WITH_POSITIONS):
            remedy = "unpack it if it is compressed or an archive, or use another backup"
            raise StateError(f"{source} has no readable table of Tiny SNS", remedy)
        new.execute("BEGIN")
        for table in _WITH_POSITIONS:
            _copy_table(reader, new, table, tables[table], MAX_EXACT_INDEX)
        rebuilt_users = 0
        for table in sorted(reader.incomplete_tables & _BY_USER.keys()):
            rebuilt_users += _rebuild_users(new)
            for (user,) in new.execute("SELECT name FROM users"):
                _copy_rows(reader, new, table, tables[table], MAX_EXACT_INDEX, user)
        rebuilt_users += _rebuild_users(new)
        if rebuilt_users:
            reader.incomplete_tables.add("users")
        last_index = _copy_meta(reader, new, tables.pop("meta"))
        for table, columns in tables.items():
            if table not in _WITH_POSITIONS:
                _copy_table(reader, new, table, columns, last_index)
        if reader.incomplete_tables & {"posts", "follows", "deletions", "lost_entries"}:
            write_lost_entries(new, 0, last_index)
        new.execute("COMMIT")
        estimated = {table: reader.estimate(table, new) for table in _COUNTS}
        level = reader.number("level", range(levels.OLDEST, levels.NEWEST + 1), levels.NEWEST)
        has_checksums = reader.number("has_checksums", range(2), 0)
    wrong_pages = _count_wrong_pages(source) if has_checksums else 0
    return Losses(sorted(reader.incomplete_tables), estimated, rebuilt_users, wrong_pages), level


def _count_wrong_pages(source: Path) -> int:
    def count(first: int) -> int:
        batch = min(checksums.SCAN_PAGES, pages.count() - first)  # the checksum at the end of a backup is no page
        try:
            return pages.count_wrong(first, batch)
        except OSError:
            return batch

    with closing(checksums.PageFile(source)) as pages:
        return sum(map(count, range(0, pages.count(), checksums.SCAN_PAGES)))


def _rebuild_users(new: apsw.Connection) -> int:
    new.execute(_REBUILD_USERS)
    return new.changes()


class _Reader:
    """Reads what it can, and notes the tables in which it could not read everything."""

    def __init__(self, database: apsw.Connection) -> None:
        self.incomplete_tables = set[str]()
        self._database = database
        checksums.set_verifying(database, False)
        with suppress(*QUERY_ERRORS):
            database.execute("PRAGMA writable_schema = ON")  # tolerates a truncated file, and a corrupt definition

    def columns(self, table: str, expected: Columns) -> Columns:
        """Return the expected columns that the table has. Those of earlier releases have fewer."""
        try:
            return {name: expected[name] for name in columns_of(self._database, table) if name in expected}
        except QUERY_ERRORS:
            self.incomplete_tables.add(table)
            return {}

    def number(self, column: str, valid: range, default: int) -> int:
        """Return a value of the table meta."""
        with suppress(*QUERY_ERRORS):
            if (found := self._database.execute(f"SELECT {column} FROM meta").get) in valid:
                return int(found)
        return default

    def check(self, table: str) -> None:
        """Note a table that is missing or has a corrupt page, because a scan can skip rows there without an error."""
        try:
            ((version,),) = self._database.execute("PRAGMA user_version")
            is_expected = version >= FIRST_VERSIONS.get(table, 0) or columns_of(self._database, table)
            self._database.execute("PRAGMA shrink_memory")  # only a page that is read from the file is verified
            checksums.set_verifying(self._database, True)
            if not is_expected or self._database.execute(f"PRAGMA integrity_check({table})").fetchone() == ("ok",):
                return
        except QUERY_ERRORS:
            pass
        finally:
            checksums.set_verifying(self._database, False)
        self.incomplete_tables.add(table)

    def estimate(self, table: str, new: apsw.Connection) -> int | None:
        """Return about how many rows the table had, or None if no count is readable that covers the saved rows."""
        ((saved,),) = new.execute(_COUNTS[table][0])
        if table not in self.incomplete_tables:
            return int(saved)
        counts = []
        for query in _COUNTS[table]:
            with suppress(*QUERY_ERRORS):
                counts += [count for (count,) in self._database.execute(query) if isinstance(count, int)]
        return max((count for count in counts if count >= saved), default=None)

    def rows(self, table: str, columns: Columns, last_index: int, of_user: str = "") -> Iterator[_Row]:
        """Yield the valid rows, some of them twice."""
        keys = sorted((name for name, (_, place) in columns.items() if place), key=lambda name: columns[name][1])
        where, parameters = (f"WHERE {_BY_USER[table]} = ?", [of_user]) if of_user else ("", [])
        values = ", ".join(f"CAST({name} AS BLOB)" if kind == "TEXT" else name for name, (kind, _) in columns.items())
        select = f"SELECT {validity(self._database, columns, last_index)}, {values} FROM {table} {where}"
        for direction in ("ASC", "DESC"):
            order = ", ".join(f"{key} {direction}" for key in keys or [*columns])
            try:
                yield from self._valid(table, f"{select} ORDER BY {order}", parameters, columns)
                return
            except QUERY_ERRORS:
                self.incomplete_tables.add(table)

    def _valid(self, table: str, query: str, parameters: Sequence[str], columns: Columns) -> Iterator[_Row]:
        texts = [(at, name) for at, (name, (kind, _)) in enumerate(columns.items()) if kind == "TEXT"]
        for is_valid, *values in self._database.execute(query, parameters):
            changed = set[str]()
            for at, name in texts if is_valid else ():
                data, values[at] = values[at], values[at].decode(errors="replace")
                if "\ufffd" in values[at] and values[at].encode() != data:
                    changed.add(name)
            if changed or not is_valid:
                self.incomplete_tables.add(table)
            if is_valid and changed <= {"text"}:
                yield tuple(values)


def _copy_table(reader: _Reader, new: apsw.Connection, table: str, expected: Columns, last_index: int) -> None:
    reader.check(table)
    _copy_rows(reader, new, table, expected, last_index)


def _copy_rows(
    reader: _Reader, new: apsw.Connection, table: str, expected: Columns, last_index: int, of_user: str = ""
) -> None:
    if not (columns := reader.columns(table, expected)):
        return
    if expected.keys() - columns.keys() - {added.split()[0] for added in ADDED_COLUMNS.get(table, ())}:
        reader.incomplete_tables.add(table)
        return
    insert = f"INSERT OR IGNORE INTO {table}({', '.join(columns)}) VALUES ({', '.join('?' * len(columns))})"
    new.executemany(insert, reader.rows(table, columns, last_index, of_user))


def _copy_meta(reader: _Reader, new: apsw.Connection, expected: Columns) -> int:
    """Copy each valid value that a restore does not set. Return the log index, which covers all copied positions."""

    def read(name: str, last_index: int) -> list[_Row]:
        return [*reader.rows("meta", {name: expected[name]}, last_index)][:1]

    reader.check("meta")
    stored = [index for (index,) in read("applied_index", MAX_EXACT_INDEX) if isinstance(index, int)]
    last_index = max([entry_of(new.execute(_LAST_POSITION).get), *stored])
    if stored != [last_index]:
        reader.incomplete_tables.add("meta")
    new.execute("UPDATE meta SET applied_index = ?, limit_posts = ?", (last_index, UNKNOWN_LIMIT))
    for name in reader.columns("meta", expected).keys() - _NOT_COPIED_META:
        new.executemany(f"UPDATE meta SET {name} = ?", read(name, last_index))
    return last_index
