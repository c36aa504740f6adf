"""The tables and indexes that masters compare, and the digests of their rows (domain/comparison.py).

A digest depends only on the rows: not on the release, the version of SQLite, the layout of the pages, or columns that
are not named here. Masters of different releases compare digests, so a part whose definition changes needs a new name.
A master leaves out the parts that it does not know.
"""

import hashlib
import json
import math
import time
from dataclasses import dataclass

import apsw

from tinysns.domain import levels
from tinysns.domain.comparison import MIN_SLICE_ROWS, Cursor, Digest
from tinysns.domain.positions import end_of
from tinysns.domain.posts import StoredPost
from tinysns.storage.schema import FOREVER, POST_KEY, POST_VALUES, lacks_post_keys
from tinysns.storage.session_rows import ALL_SESSIONS, EXPIRED_INDEX
from tinysns.storage.views import ReadView

# One statement joins the values of many rows, because a step for each row would wait for the GIL each time. If a joined
# column exceeds this size, the statement is repeated with fewer rows. It is above the longest text of any log entry.
_MAX_JOINED_BYTES = 3 * 1024 * 1024
_FIRST_STATEMENT_ROWS, _MAX_STATEMENT_ROWS = 20, 4096  # the first one shows how long the rows are
# At first, statements are short and have pauses between them, so that a write never waits long for a processor. A slice
# that takes longer than _GENTLE_SECONDS hurries, because its transaction keeps the write-ahead log from being reset.
_GENTLE_ROWS, _GENTLE_PAUSE_SECONDS, _GENTLE_SECONDS = 512, 0.001, 0.15
_MAX_CPU_SECONDS = 0.25  # a slice that reaches long posts is given up, and the leader asks for fewer rows
_ERRORS_OF_WRONG_DATA = (apsw.SQLError, apsw.CorruptError, apsw.NotADBError, apsw.TooBigError)
_UNREADABLE = Digest(b"", "")

_NAMES = frozenset(("name", "user", "target", "author"))
# How the value of a column is joined, unless it is a number. One flipped bit turns a text into a blob with the same
# bytes, which breaks reads; blobs sort after all texts. Texts are in hex, as in the digests of earlier releases.
_JOINED = {
    **dict.fromkeys(_NAMES, "iif({0} < x'', {0}, '?')"),
    **dict.fromkeys(("token_sha256", "answers", "owner"), "iif({0} >= x'', hex({0}), '?')"),
    "text": "iif({0} < x'', hex({0}), '?')",
}
# Masters delete the rows of expired posts and sessions at different times.
_KEPT_POST = "+position > (SELECT gone_position FROM meta)"
_LIVE_SESSION = f"used_index > {EXPIRED_INDEX}"


@dataclass(frozen=True, slots=True)
class Part:
    """A table, or one of its indexes. `key` has the columns by which it is sorted."""

    table: str
    key: tuple[str, ...]
    values: tuple[str, ...] = ()
    where: str = "1"
    index: str = ""
    added: tuple[str, ...] = ()  # the values that it did not have at first
    source: str = ""  # a query that stands for the table

    @property
    def name(self) -> str:
        return "+".join((self.index or self.table, *self.added))

    def query(self, *, is_resumed: bool) -> str:
        """Return the query for the number of rows and each joined column. Its parameters are the key and a limit."""
        columns, key = (*self.key, *self.values), ", ".join(self.key)
        after = f"AND ({key}) > ({', '.join('?' * len(self.key))})" if is_resumed else ""
        joined = (f"CAST(group_concat({_JOINED.get(name, name).format(name)}) AS BLOB)" for name in columns)
        return f"""
        SELECT count(*), {", ".join(joined)} FROM (
          SELECT {", ".join(columns)} FROM {self.source or self.table} {self.index and f"INDEXED BY {self.index}"}
          WHERE {self.where} {after} ORDER BY {key} LIMIT ?
        )"""


PARTS = {
    part.name: part
    for part in (
        Part("meta", ("id",), ("applied_index", "gone_position", "user_count")),  # no read uses its other columns
        Part("users", ("name",), ("since",)),
        Part("accounts", ("name",), ("token_sha256",)),
        Part("follows", ("user", "target", "since"), ("until",)),
        Part("posts", POST_KEY, POST_VALUES, _KEPT_POST, added=tuple(StoredPost._field_defaults)),
        Part("deletions", ("number",), ("entry", "author", "position")),
        Part("lost_entries", ("last_entry",), ("first_entry",)),
        Part("sessions", ("session",), ("last", "used_index", "answers", "owner"), _LIVE_SESSION, source=ALL_SESSIONS),
        Part("ticks", ("number",), ("entry",)),
        Part("follows", ("target", "user", "since"), where=f"until = {FOREVER}", index="followers"),
        Part("follows", ("user", "until", "target", "since"), index="followed"),
        Part("posts", POST_KEY, where=_KEPT_POST, index="post_keys"),
        Part("deletions", ("entry", "number"), index="deleted_by_entry"),
        Part("deletions", ("author", "entry", "position", "number"), index="deleted_by_author"),
    )
}
"""By name, and in the order in which a difference is reported: a table comes before what follows from it."""


class TooSlow(Exception):
    """The slice would keep its read transaction for too long."""


class _Pace:
    """The pace of one slice, in the thread that reads it."""

    def __init__(self, *, may_give_up: bool) -> None:
        self._gentle_until = time.monotonic() + _GENTLE_SECONDS
        self._max_thread_time = time.thread_time() + (_MAX_CPU_SECONDS if may_give_up else math.inf)
        self._paused_at = time.monotonic()

    def next_rows(self) -> int:
        """Wait for the next statement, and return its rows. Raise TooSlow."""
        if time.thread_time() > self._max_thread_time:
            raise TooSlow
        if (now := time.monotonic()) > self._gentle_until:
            return _MAX_STATEMENT_ROWS
        if now - self._paused_at > _GENTLE_PAUSE_SECONDS / 5:  # a small database needs no pause for each part
            time.sleep(_GENTLE_PAUSE_SECONDS)
            self._paused_at = time.monotonic()
        return _GENTLE_ROWS


def digests(view: ReadView, cursor: Cursor, rows: int) -> dict[str, Digest]:
    """Return the digest of the next `rows` rows of each part in `cursor` that this database can be compared by.

    Raise TooSlow, or apsw.Error for a wrong checksum or a failure that says nothing about the data.
    """
    database, found = view.database, dict[str, Digest]()
    database.limit(apsw.SQLITE_LIMIT_LENGTH, _MAX_JOINED_BYTES)
    database.execute("PRAGMA cache_size = -256")  # KiB; a scan reads each page once
    pace = _Pace(may_give_up=rows > MIN_SLICE_ROWS)
    left_out = _left_out(database)
    for name, part in PARTS.items():
        # An error can end the transaction, and a further statement would then see a later log index.
        if name in cursor and name not in left_out and database.in_transaction:
            found[name] = _digest_or_unreadable(database, part, cursor[name], rows, pace)
    database.execute("PRAGMA shrink_memory")  # cached pages would hide a change of the file from the next pass
    return found


def past_new_posts(cursor: Cursor, index: int) -> Cursor:
    """Move a cursor that has reached the posts after this log entry on to the next author.

    Otherwise, a pass would never end while one author posts faster than it reads.
    """
    keys = {name: json.loads(key) for name, key in cursor.items() if PARTS[name].table == "posts"}
    return {**cursor} | {name: json.dumps([key[0], FOREVER]) for name, key in keys.items() if key[1] > end_of(index)}


def has_skipped_posts(cursor: Cursor) -> bool:
    """Return whether `past_new_posts` has moved this cursor."""
    keys = (key for name, key in cursor.items() if name in PARTS and PARTS[name].table == "posts")
    return any(json.loads(key)[1] == FOREVER for key in keys)


def _left_out(database: apsw.Connection) -> set[str]:
    """Return the parts in which intact masters can differ."""
    names = {"post_keys"} if lacks_post_keys(database) else set[str]()  # its disk had no room for the index
    # Release 0.3.0 stores no deletions, and 0.4.0 skips those whose post it has swept. The default of the column shows
    # the release that has created the data, and no earlier one can open it.
    query = "SELECT 1 FROM pragma_table_info('meta') WHERE name = 'level' AND CAST(dflt_value AS INTEGER) < ?"
    if database.execute(query, (levels.ALL_NUMBERED,)).fetchall():
        names |= {name for name, part in PARTS.items() if part.table == "deletions"}
    return names


def _digest_or_unreadable(database: apsw.Connection, part: Part, after: str, rows: int, pace: _Pace) -> Digest:
    try:
        return _digest(database, part, json.loads(after or "[]"), rows, pace)
    except (ValueError, TypeError, OverflowError):  # a key has a wrong type, or is not UTF-8
        return _UNREADABLE
    except _ERRORS_OF_WRONG_DATA:
        return _UNREADABLE


def _digest(database: apsw.Connection, part: Part, key: list[str | int], rows: int, pace: _Pace) -> Digest:
    """Hash each column by itself, so that the number of rows in a statement does not matter."""
    hashes = [hashlib.sha256() for _ in (*part.key, *part.values)]
    queries, fitting_rows = (part.query(is_resumed=False), part.query(is_resumed=True)), _FIRST_STATEMENT_ROWS
    while rows:
        limit = min(pace.next_rows(), fitting_rows, rows)
        try:
            ((count, *columns),) = database.execute(queries[bool(key)], (*key, limit))
        except apsw.TooBigError:
            if limit == 1:
                raise
            fitting_rows = max(1, limit // 16)
            continue
        for sha256, joined in zip(hashes, columns if count else (), strict=False):
            sha256.update(joined or b"")  # for one empty value, versions of SQLite return either NULL or ""
            sha256.update(b",")
        if count < limit:
            key = []
            break
        before, key = key, [_last_value(name, joined) for name, joined in zip(part.key, columns, strict=False)]
        if key <= before:  # the pass would never end
            return _UNREADABLE
        rows -= count
        fitting_rows = max(1, count * _MAX_JOINED_BYTES // 3 // max(len(joined or b",") for joined in columns))
    return Digest(hashlib.sha256(b"".join(one.digest() for one in hashes)).digest(), json.dumps(key) if key else "")


def _last_value(column: str, joined: bytes | None) -> str | int:
    value = (joined or b"").rpartition(b",")[2]
    return value.decode() if column in _NAMES else int(value)
