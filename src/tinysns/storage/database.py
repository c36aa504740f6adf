"""One open database file of the state: its connections, and the SQL with which the ledger reads and writes."""

import contextlib
import logging
import shutil
import time
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path

import apsw
from msgspec import structs

from tinysns.domain import levels
from tinysns.domain.posts import StoredPost
from tinysns.storage.checksums import PageFile
from tinysns.storage.damage import Unreadable, require_verifying, translate_damage
from tinysns.storage.disk import other_lockers, sync_folder
from tinysns.storage.failed_writes import repair_failed_writes
from tinysns.storage.ledger import Changes, Ledger
from tinysns.storage.recovery import checked_log, has_log, log_of, note_copy_finished
from tinysns.storage.retention import Retention, Sweeper
from tinysns.storage.schema import (
    FOREVER,
    POST_COLUMNS,
    StateLocked,
    add_post_keys,
    check_belongs,
    complete_schema,
    connect,
    has_checksums,
    lacks_post_keys,
    read_applied_index,
    read_meta,
    read_retention,
    room_for_post_keys,
    write_level,
)
from tinysns.storage.session_limit import SessionLimit
from tinysns.storage.session_rows import SessionSweeper, read_session, read_used_indexes, write_sessions
from tinysns.storage.sessions import SessionRecord
from tinysns.storage.ticks import KEPT_TICKS, Ticks

log = logging.getLogger(__name__)

# How long the reset of the write-ahead log may wait for queries. Writes wait as well, so this is short; the next
# checkpoint tries again.
_TRUNCATE_WAIT_SECONDS = 0.02
# How long a write waits for the lock of another process before it raises StateLocked.
_LOCKED_WAIT_MS = 20
_SPARE_BYTES = 64 * 1024 * 1024  # stay free beside the reserve while an index is added: the log can grow meanwhile

# Each transaction lets the sweeper look at _SWEPT_ROWS rows, and at _SWEPT_ROWS_PER_POST more for each post that it
# writes. The table holds up to twice the limit, so a round ends long before the next mark.
_SWEPT_ROWS = 16
_SWEPT_ROWS_PER_POST = 8
# A transaction that only sweeps takes steps of so many rows, for so long. Writes wait for it.
_SWEEP_STEP_ROWS = 128
_SWEEP_SECONDS = 0.02

_TOKEN = "SELECT coalesce(accounts.token_sha256, x'') FROM users LEFT JOIN accounts USING (name) WHERE name = ?"
_LAST_FOLLOW = "SELECT since, until FROM follows WHERE user = ? AND target = ? ORDER BY since DESC LIMIT 1"

MAX_KEPT_DELETIONS = 10_000  # below the level WHOLE_DAY; a timeline that needs older ones ends with an error

_POST_VALUES = f"({', '.join('?' * len(StoredPost._fields))})"
# By the number of posts. Without OR FAIL, SQLite copies each page that the statement changes to a temporary file, to be
# able to undo it. A failed commit ends the process anyway.
_INSERT_POSTS = {
    count: f"INSERT OR FAIL INTO posts({POST_COLUMNS}) VALUES {', '.join([_POST_VALUES] * count)}"
    for count in (128, 64, 32, 16, 8, 4, 2, 1)
}


class Database:
    """The connections to one database file. Each serves one thread at a time. Implements facts.Stored."""

    def __init__(self, path: Path, cluster_id: str, reserve_bytes: int) -> None:
        self.path = path
        self.write_ahead_log = log_of(path)
        self.writer = connect(path, read_only=False)
        try:
            with translate_locks(path):
                check_belongs(self.writer, cluster_id)
                self.writer.execute("PRAGMA wal_autocheckpoint = 0")  # such a checkpoint hides its errors
                self.has_checksums = has_checksums(self.writer)
                self._require_verifying()
                complete_schema(self.writer)
                _index_post_keys(self.writer, path, reserve_bytes)
                self.writer.execute("PRAGMA journal_mode = WAL").fetchall()  # apsw commits after the last row
            self.writer.execute("PRAGMA synchronous = NORMAL")
            self.writer.execute("PRAGMA secure_delete = ON")  # overwrites deleted texts with zeros
            self.writer.execute("PRAGMA cache_size = -16384")  # KiB
            self._sweeper = Sweeper(read_meta(self.writer, "swept_position"))
            self._session_sweeper = SessionSweeper(
                read_meta(self.writer, "swept_index"), read_meta(self.writer, "swept_session")
            )
            self.checkpointer = connect(path, read_only=False, busy_seconds=_TRUNCATE_WAIT_SECONDS)
            self.copied_index = read_applied_index(self.checkpointer)  # creates the write-ahead log
            sync_folder(path.parent)
            # From here on, the event loop can wait for this connection.
            self.writer.set_busy_timeout(_LOCKED_WAIT_MS)
            self.pages = PageFile(path)
        except BaseException:  # after any error, close the file
            self.writer.close()
            raise

    def close(self) -> None:
        self.checkpointer.close()
        self.writer.close()
        self.pages.close()

    def _require_verifying(self) -> None:
        if self.has_checksums:
            require_verifying(self.writer, self.path)

    def load_ledger(self) -> Ledger:
        """Load the few numbers that the ledger keeps in memory. It looks everything else up when it needs it."""
        ledger = Ledger(self, read_meta(self.writer, "user_count"))
        ledger.sessions.forgotten_index = read_meta(self.writer, "forgotten_index")
        ledger.refused_index = read_meta(self.writer, "refused_index")
        ledger.ticks = Ticks(self.writer.execute("SELECT number, entry FROM ticks ORDER BY number"))
        ledger.retention = Retention(*read_retention(self.writer))
        ledger.level = read_meta(self.writer, "level")
        if ledger.level < levels.WHOLE_DAY:
            ledger.sessions.limit = SessionLimit(read_used_indexes(self.writer))
        return ledger

    def token_of(self, user: str) -> bytes | None:
        found = self.writer.execute(_TOKEN, (user,)).fetchone()
        return bytes(found[0]) if found else None

    def follow_since(self, follow: tuple[str, str]) -> int | None:
        found = self.writer.execute(_LAST_FOLLOW, follow).fetchone()
        return int(found[0]) if found and found[1] == FOREVER else None

    def has_post(self, author: str, position: int) -> bool:
        query = "SELECT 1 FROM posts WHERE author = ? AND position = ?"
        return self.writer.execute(query, (author, position)).fetchone() is not None

    def session(self, session: int) -> SessionRecord | None:
        return read_session(self.writer, session)

    def begin(self) -> None:
        """Begin a transaction, and take its lock at once. Raise StateLocked or Unreadable."""
        with translate_locks(self.path), translate_damage(self.path):
            self.writer.execute("BEGIN IMMEDIATE")
        try:
            self._require_verifying()
        except Unreadable:  # the next call must find the same, and no open transaction
            self.writer.execute("ROLLBACK")
            raise

    def commit(self, ledger: Ledger, changes: Changes, applied_index: int) -> None:
        """Write the changes of the ledger, and commit the transaction."""
        database = self.writer
        for statement, rows in (
            ("INSERT INTO users(name, since) VALUES (?, ?)", changes.users),
            (f"INSERT INTO follows(user, target, since, until) VALUES (?, ?, ?, {FOREVER})", changes.begun),
            ("UPDATE follows SET until = ? WHERE user = ? AND target = ? AND since = ?", changes.ended),
            ("INSERT INTO ticks(number, entry) VALUES (?, ?)", changes.ticks),
            (f"DELETE FROM ticks WHERE number <= ? - {KEPT_TICKS}", [tick[:1] for tick in changes.ticks]),
        ):
            if rows:  # most transactions have only posts
                database.executemany(statement, rows)
        _insert_posts(database, changes.posts)
        _delete_posts(database, changes)
        if changes.tokens:
            _write_tokens(database, changes.tokens)
        sessions = ledger.sessions
        write_sessions(database, sessions.changed)
        swept_rows = _SWEPT_ROWS + _SWEPT_ROWS_PER_POST * len(changes.posts)
        self._sweeper.sweep(database, ledger.retention.gone_position, swept_rows)
        if not sessions.limit:
            self._session_sweeper.keep_up(database, sessions.forgotten_index, sessions.begun)
        database.execute(
            "UPDATE meta SET applied_index = ?, forgotten_index = ?, refused_index = ?,"
            " swept_position = ?, swept_index = ?, swept_session = ?,"
            " gone_position = ?, mark_position = ?, marked_posts = ?, limit_posts = ?",
            (
                *(applied_index, sessions.forgotten_index, ledger.refused_index),
                *(self._sweeper.swept_position, self._session_sweeper.swept_index, self._session_sweeper.swept_session),
                *structs.astuple(ledger.retention),
            ),
        )
        if changes.has_level_risen:
            write_level(database, ledger.level)
        database.execute("COMMIT")
        ledger.committed()

    def has_dropped_rows(self, ledger: Ledger) -> bool:
        """Return whether rows of expired posts or sessions may be left."""
        return self._sweeper.swept_position < ledger.retention.gone_position or self._has_expired_sessions(ledger)

    def sweep(self, ledger: Ledger) -> None:
        """Delete rows of expired posts and sessions for a short time, inside the open transaction."""
        end = time.monotonic() + _SWEEP_SECONDS
        while self.has_dropped_rows(ledger):
            self._sweeper.sweep(self.writer, ledger.retention.gone_position, _SWEEP_STEP_ROWS)
            if self._has_expired_sessions(ledger):
                self._session_sweeper.step(self.writer, ledger.sessions.forgotten_index)
            if time.monotonic() > end:
                return

    def _has_expired_sessions(self, ledger: Ledger) -> bool:
        sessions = ledger.sessions  # their limit deletes its rows at once
        return not sessions.limit and self._session_sweeper.swept_index < sessions.forgotten_index

    def copy_to_database(self, mode: str) -> None:
        """Copy the write-ahead log to the database, with this mode of `PRAGMA wal_checkpoint`."""
        _, frames, copied_frames = self.checkpointer.execute(f"PRAGMA wal_checkpoint({mode})").get
        if copied_frames == frames >= 0:  # both are -1 if another checkpoint runs
            note_copy_finished(self.path)
        # Commits go on, so this can be a little more than was copied. The next commit causes a copy of the rest.
        self.copied_index = read_applied_index(self.checkpointer)

    def wal_bytes(self) -> int:
        return self.write_ahead_log.stat().st_size

    def reusable_bytes(self) -> int:
        """Return the size of the free pages. SQLite fills them before the file grows."""
        query = "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size"
        return int(self.checkpointer.execute(query).get)


def _index_post_keys(database: apsw.Connection, path: Path, reserve_bytes: int) -> None:
    """Add the index to a state of an earlier release. A nearly full disk must not keep the master from starting."""
    if not lacks_post_keys(database):
        return
    log_bytes = log_of(path).stat().st_size if has_log(path) else 0  # the checkpoint below also copies this log
    free_bytes, kept_bytes = shutil.disk_usage(path).free, log_bytes + reserve_bytes + _SPARE_BYTES
    needed_bytes = room_for_post_keys(database, free_bytes - kept_bytes) + kept_bytes
    if needed_bytes > free_bytes:
        advice = f"free {needed_bytes >> 20} MiB on its disk, and restart this master"
        log.warning("%s has no room for an index of the posts, so pages cost more; %s", path, advice)
        return
    log.info("adding an index of the posts to %s; this takes some seconds for each million", path)
    add_post_keys(database)
    _copy_or_close(database, path, "PASSIVE")  # in a serving master, this copy would delay writes


def _copy_or_close(database: apsw.Connection, path: Path, mode: str) -> None:
    """Copy the write-ahead log to the database. If that fails, close the connection, and keep the log.

    The last connection that closes would repeat the failed fsync and delete the log. A read-only one does neither.
    """
    with contextlib.closing(connect(path, read_only=True)) as last:
        read_applied_index(last)  # a connection counts from its first read
        try:
            database.execute(f"PRAGMA wal_checkpoint({mode})").fetchone()
        except apsw.Error:
            database.close()
            raise


def remove_write_ahead_log(path: Path, free_bytes: int) -> None:
    """Move the write-ahead log of a closed database into it, if `free_bytes` suffice.

    Raise apsw.Error, OSError, StateLocked or Unreadable.
    """
    repair_failed_writes(path)
    # The last connection moves the log when it closes, unless it is read-only.
    with checked_log(path), contextlib.closing(connect(path, read_only=True)) as database:
        ((size_bytes,),) = database.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
    if size_bytes - path.stat().st_size < free_bytes:
        with contextlib.closing(connect(path, read_only=False, busy_seconds=_TRUNCATE_WAIT_SECONDS)) as database:
            _copy_or_close(database, path, "TRUNCATE")


@contextlib.contextmanager
def translate_locks(path: Path) -> Iterator[None]:
    """Raise StateLocked instead of SQLite's error for a locked file."""
    try:
        yield
    except apsw.BusyError as e:
        raise StateLocked(path, other_lockers(path)) from e


def _delete_posts(database: apsw.Connection, changes: Changes) -> None:
    for at, (entry_index, author, position) in enumerate(changes.deleted):
        database.execute("DELETE FROM posts WHERE author = ? AND position = ?", (author, position))
        if database.changes():
            database.execute(
                "INSERT INTO deletions(entry, author, position) VALUES (?, ?, ?)", (entry_index, author, position)
            )
            if at < changes.pruning_deletions:
                last_pruned = database.last_insert_rowid() - MAX_KEPT_DELETIONS
                database.execute("DELETE FROM deletions WHERE number <= ?", (last_pruned,))


def _insert_posts(database: apsw.Connection, posts: Sequence[StoredPost]) -> None:
    """Insert posts, many with each statement, which costs a quarter less. json_each would damage texts with a NUL."""
    first = 0
    for count, statement in _INSERT_POSTS.items():
        while len(posts) - first >= count:
            database.execute(statement, tuple(chain.from_iterable(posts[first : first + count])))
            first += count


def _write_tokens(database: apsw.Connection, tokens: Mapping[str, bytes]) -> None:
    """Store the hash of each name's token. An empty hash ends the registration."""
    registered = [(name, sha256) for name, sha256 in tokens.items() if sha256]
    released = [(name,) for name, sha256 in tokens.items() if not sha256]
    database.executemany("INSERT OR REPLACE INTO accounts(name, token_sha256) VALUES (?, ?)", registered)
    database.executemany("DELETE FROM accounts WHERE name = ?", released)
