"""The durable state machine: apply the log to SQLite, write checkpoints, and install snapshots of other members.

Commits do not wait for the disk (WAL, synchronous=NORMAL). A kill loses nothing that was committed. A power cut takes
the file back to an earlier transaction. In both cases, the log is replayed from `applied_index`, which is part of every
transaction. So the log may be compacted only up to the index that `checkpoint` returned.

Because the log is durable, clients can get their answers before SQLite commits. Many small batches then share one
transaction. Readers and checkpoints commit it first, so they see every entry that was applied.
"""

import contextlib
import errno
import logging
import shutil
import sqlite3
import threading
from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import Self

from msgspec import structs

from tinysns.domain.writes import Effect
from tinysns.runtime.log_limit import LogLimit
from tinysns.storage.disk import check_access, other_lockers, sync_file, sync_folder
from tinysns.storage.entries import decode_entry
from tinysns.storage.layout import (
    DATABASE,
    INCOMING,
    Step,
    database_in_force,
    no_step,
    put_in_force,
    remove_leftovers,
)
from tinysns.storage.ledger import Changes, Ledger
from tinysns.storage.retention import Retention, Sweeper
from tinysns.storage.schema import (
    FOREVER,
    StateError,
    StateLocked,
    check_belongs,
    complete_schema,
    connect,
    read_applied_index,
    read_forgotten_index,
    read_installed_index,
    read_retention,
    signed,
    unsigned,
    write_empty,
)
from tinysns.storage.sessions import SessionRecord
from tinysns.storage.snapshots import Staged, Staging, copy_state

log = logging.getLogger(__name__)

# A longer write-ahead log is reset, which makes writers wait for some milliseconds.
WAL_LIMIT_BYTES = 64 * 1024 * 1024
# How long the reset may wait for readers. Writers wait as well, so this is short; the next checkpoint tries again.
_TRUNCATE_WAIT_SECONDS = 0.02

# How long a write waits for the lock of another process before it raises StateLocked.
_LOCKED_WAIT_MS = 20

# SQLite's codes for what the operating system refuses.
_REFUSED = {
    sqlite3.SQLITE_IOERR: errno.EIO,
    sqlite3.SQLITE_CANTOPEN: errno.EIO,
    sqlite3.SQLITE_FULL: errno.ENOSPC,
    sqlite3.SQLITE_READONLY: errno.EROFS,
}

_POSTS_PER_STATEMENT = 128
_MAX_TIME = (1 << 63) - 1


class StateMachine:
    """The state of one master.

    Call `apply` and `install` from one thread at a time. `commit`, `checkpoint`, `copy_to` and the properties are
    thread-safe. After an sqlite3.Error or OSError from any of them, the disk cannot be trusted: stop the process
    (ARCHITECTURE.md, rule 8).
    """

    def __init__(self, folder: Path, cluster_id: str) -> None:
        """Use `open` or `create` instead."""
        self._folder = folder
        self._cluster_id = cluster_id
        self._applied_index = self._committed_index = self._installed_index = 0
        self._changes: Changes | None = None  # of the open transaction
        self._failure: BaseException | None = None  # set if the ledger is ahead of the file for good
        self._writing = threading.Lock()  # guards the ledger and the open transaction
        self._unreadable_logged = False
        self._long_log = LogLimit(log)
        # Held during a checkpoint, and while `install` replaces the connections.
        self._switching = threading.Lock()
        database = database_in_force(folder)
        if database is None:
            raise StateError(f"there is no state in {folder}; deploy this master first, or restore its data folder")
        remove_leftovers(folder)
        with _translate_damage(database):
            self._use(_Opened(database, cluster_id))

    @classmethod
    def create(cls, folder: Path, cluster_id: str, step: Step = no_step) -> Self:
        """Create an empty state and open it. Raise StateError if there is one already."""
        folder.mkdir(parents=True, exist_ok=True)
        if database_in_force(folder) is not None:
            raise StateError(f"there is a state in {folder} already; it is not replaced by an empty one")
        remove_leftovers(folder)
        draft = folder / INCOMING
        draft.mkdir()
        write_empty(draft / DATABASE, cluster_id)
        sync_file(draft / DATABASE)
        put_in_force(folder, draft, 0, step)
        sync_folder(folder.parent)
        return cls(folder, cluster_id)

    @classmethod
    def open(cls, folder: Path, cluster_id: str) -> Self:
        """Open the state in force. Raise StateError, StateLocked, ForeignState or UnknownSchema.

        Raise OSError if the operating system refuses access to a file; its content can be good. SQLite alone would open
        a file that it cannot change, fail at the first write, and hide the system's reason.
        """
        with contextlib.suppress(FileNotFoundError):  # reported below
            check_access(folder)
        if (database := database_in_force(folder)) is not None:
            check_access(database.parent)
        try:
            return cls(folder, cluster_id)
        except sqlite3.OperationalError as e:
            code = getattr(e, "sqlite_errorcode", None)
            if code is None:  # raised by Python: a text is not UTF-8
                raise StateError(f"{database} is damaged ({e})") from e
            if code & 0xFF not in _REFUSED:
                raise
            raise OSError(_REFUSED[code & 0xFF], str(e), str(database)) from e

    def check(self) -> None:
        """Read the whole file. Raise StateError if it is damaged."""
        database = self._opened.path
        with _translate_damage(database):
            (verdict,) = self._opened.writer.execute("PRAGMA quick_check(1)").fetchone()
        if verdict != "ok":
            raise StateError(f"{database} is damaged ({' '.join(verdict.split())})")

    def close(self) -> None:
        if self._failure is None:
            self.commit()
        with self._switching:
            self._opened.close()

    def database(self) -> Path:
        """Return the file in force. It changes with `install`, and readers follow it."""
        return self._opened.path

    @property
    def applied_index(self) -> int:
        """The log index up to which all entries are applied. Readers see them all."""
        return self._applied_index

    @property
    def users(self) -> int:
        """The number of users."""
        return len(self._ledger.users)

    @property
    def installed_index(self) -> int:
        """The log index of the snapshot that this state began with; 0 if it began empty."""
        return self._installed_index

    def apply(self, entries: Sequence[tuple[int, bytes]], applied_index: int, *, commit: bool = True) -> list[Effect]:
        """Apply entries (index, bytes) in log order, in one transaction. Return the effects of their commands.

        Skip entries that are in the state already. Afterwards the state is at the argument `applied_index`. This can be
        after the last entry, because raft has entries of its own. Without `commit`, the transaction stays open.

        Raise StateLocked if another process holds a lock. Then nothing has changed, and you can try again.
        """
        with self._writing:
            if self._failure is not None:
                raise self._failure
            if applied_index <= self._applied_index:
                return []
            if self._changes is None:
                with _translate_locks(self._opened.path):
                    self._opened.writer.execute("BEGIN IMMEDIATE")  # takes the lock, so that `commit` finds none
                self._changes = Changes()
            effects = self._execute(entries, self._changes)
            if commit:
                self._commit(applied_index)
            self._applied_index = applied_index
            return effects

    def commit(self) -> None:
        """Commit the transaction that `apply` has left open, if there is one."""
        if self._committed_index < self._applied_index:  # otherwise, do not wait for a large batch in another thread
            with self._writing:
                self._commit(self._applied_index)

    def checkpoint(self) -> int:
        """Make the state durable. Return the log index up to which it survives a power cut.

        This syncs the write-ahead log first. A passive checkpoint does not always do so: if readers are in the way of
        every page, it syncs nothing, and still reports success (walCheckpoint in SQLite's wal.c). Readers must not
        prevent the compaction of the replicated log.

        SQLite finds everything that was committed before this sync, in one file or the other. It recovers all complete
        commits from the beginning of the write-ahead log (https://www.sqlite.org/fileformat2.html#walformat). It
        overwrites that log only after all of it was copied to the database and synced there
        (https://www.sqlite.org/wal.html#ckpt).
        """
        with self._switching:
            self.commit()
            durable_index = self._committed_index
            opened = self._opened
            sync_file(opened.write_ahead_log)
            if self._committed_index > opened.copied_index:
                # If writers and readers never pause, only TRUNCATE resets the file.
                is_long = opened.write_ahead_log.stat().st_size > WAL_LIMIT_BYTES
                opened.copy_to_database("TRUNCATE" if is_long else "PASSIVE")
                if is_long:
                    self._log_readers(opened)
            return durable_index

    def copy_to(self, target: Path) -> int:
        """Write a synced snapshot to a new file, while entries are still applied. Return its applied index."""
        return copy_state(self, target)

    def stage(self) -> Staging:
        """Start to receive a snapshot of another member. Remove an unfinished earlier one."""
        return Staging(self._folder, self._cluster_id)

    def install(self, file: Staged, step: Step = no_step) -> None:
        """Replace the state with a staged snapshot. This is atomic, also across a crash, and durable on return."""
        self.commit()
        old = self._opened
        database = put_in_force(self._folder, file.folder, file.applied_index, step)
        new = _Opened(database, self._cluster_id)
        step("opened")
        with self._switching, self._writing:
            self._use(new)
            old.close()
        # Remove the old file last: a reader that opens it during the removal must find that another file is in force.
        shutil.rmtree(old.path.parent)
        step("removed")

    def _use(self, opened: "_Opened") -> None:
        self._ledger = opened.load_ledger()
        self._applied_index = self._committed_index = read_applied_index(opened.writer)
        self._installed_index = read_installed_index(opened.writer)
        self._opened = opened

    def _log_readers(self, opened: "_Opened") -> None:
        """Log which other processes prevent the reset of the write-ahead log."""
        size_bytes = opened.write_ahead_log.stat().st_size
        if size_bytes > WAL_LIMIT_BYTES and (who := other_lockers(opened.path)):
            self._long_log.warn(
                f"{opened.write_ahead_log} has {size_bytes >> 20} MiB and grows while {who} reads the state; close it"
            )

    def _log_unreadable(self, index: int) -> None:
        if not self._unreadable_logged:  # once per process: a peer that causes one such entry can cause a million
            self._unreadable_logged = True
            log.warning(
                "log entry %d is not a valid write; all masters skip such entries."
                " Check which hosts can reach the peer port",
                index,
            )

    def _execute(self, entries: Sequence[tuple[int, bytes]], changes: Changes) -> list[Effect]:
        effects: list[Effect] = []
        try:
            for index, data in entries:
                if index > self._applied_index:
                    entry = decode_entry(data)
                    effects += self._ledger.execute(index, min(entry.time_unix_ns, _MAX_TIME), entry.commands, changes)
                    if entry.unreadable:
                        self._log_unreadable(index)
        except BaseException as e:  # no reader may commit a part of an entry
            self._failure = e
            raise
        return effects

    def _commit(self, applied_index: int) -> None:
        if self._failure is not None:
            raise self._failure
        if self._changes is None:
            return
        try:
            self._ledger.forget_expired(applied_index, self._changes)
            with _translate_damage(self._opened.path):
                self._write(self._changes, applied_index)
        except BaseException as e:  # if a reader gets this error, the applier must get it as well
            self._failure = e
            raise
        self._changes, self._committed_index = None, applied_index

    def _write(self, changes: Changes, applied_index: int) -> None:
        database = self._opened.writer
        database.executemany("INSERT INTO users VALUES (?, ?)", changes.users)
        database.executemany(f"INSERT INTO follows VALUES (?, ?, ?, {FOREVER})", changes.begun)
        database.executemany("UPDATE follows SET until = ? WHERE user = ? AND target = ? AND since = ?", changes.ended)
        _insert_posts(database, changes.posts)
        retention = self._ledger.retention
        self._opened.sweeper.sweep(database, retention.gone_position, len(changes.posts))
        if changes.tokens:
            database.executemany("INSERT OR REPLACE INTO accounts VALUES (?, ?)", changes.tokens.items())
            database.execute("DELETE FROM accounts WHERE token_sha256 = x''")
        sessions = self._ledger.sessions
        database.executemany(
            "INSERT OR REPLACE INTO sessions VALUES (?, ?, ?, ?, ?)",
            [
                (signed(session), record.last, record.used_index, record.answers, record.owner)
                for session in changes.sessions
                for record in (sessions[session],)
            ],
        )
        database.executemany(
            "DELETE FROM sessions WHERE session = ?", [(signed(session),) for session in changes.forgotten]
        )
        database.execute(
            "UPDATE meta SET applied_index = ?, forgotten_index = ?,"
            " gone_position = ?, mark_position = ?, marked_posts = ?",
            (applied_index, sessions.forgotten_index, *structs.astuple(retention)),
        )
        database.execute("COMMIT")


class _Opened:
    """The connections to one database file."""

    def __init__(self, path: Path, cluster_id: str) -> None:
        self.path = path
        self.sweeper = Sweeper()
        self.write_ahead_log = path.with_name(path.name + "-wal")
        self.writer = connect(path, read_only=False)
        try:
            with _translate_locks(path):
                check_belongs(self.writer, cluster_id)
                complete_schema(self.writer)
                self.writer.execute("PRAGMA journal_mode = WAL")
            self.writer.execute("PRAGMA synchronous = NORMAL")
            self.writer.execute("PRAGMA wal_autocheckpoint = 0")
            self.writer.execute("PRAGMA secure_delete = OFF")  # some builds overwrite deleted data, which takes time
            self.writer.execute("PRAGMA cache_size = -32768")  # KiB
            self.checkpointer = connect(path, read_only=False, busy_seconds=_TRUNCATE_WAIT_SECONDS)
            self.copied_index = read_applied_index(self.checkpointer)  # creates the write-ahead log
            sync_folder(path.parent)
            # From here on, the event loop can wait for this connection.
            self.writer.execute(f"PRAGMA busy_timeout = {_LOCKED_WAIT_MS}")
        except BaseException:  # after any error, close the file
            self.writer.close()
            raise

    def copy_to_database(self, mode: str) -> None:
        """Copy the write-ahead log to the database. Call this only if there was a commit after `copied_index`.

        Otherwise, SQLite before 3.51.3 can lose commits (https://www.sqlite.org/wal.html#walresetbug). If the whole log
        is copied already, the next commit resets it. A checkpoint that starts at that moment takes the new frames for
        copied ones. While some frames are not copied, no commit resets the log.
        """
        self.checkpointer.execute(f"PRAGMA wal_checkpoint({mode})").fetchone()
        # Commits go on, so this can be a little more than was copied. The next commit causes a copy of the rest.
        self.copied_index = read_applied_index(self.checkpointer)

    def load_ledger(self) -> Ledger:
        """Load the part of the state that the rules need."""
        ledger = Ledger()
        ledger.users = {name for (name,) in self.writer.execute("SELECT name FROM users")}
        ledger.follows = {
            (user, target): since
            for user, target, since in self.writer.execute(
                # with a parameter, SQLite would not use the index
                f"SELECT user, target, since FROM follows WHERE until = {FOREVER}"
            )
        }
        ledger.tokens = dict(self.writer.execute("SELECT name, token_sha256 FROM accounts"))
        for session, *record in self.writer.execute(
            "SELECT session, last, used_index, answers, owner FROM sessions ORDER BY used_index"
        ):
            ledger.sessions.load(unsigned(session), SessionRecord(*record))
        ledger.sessions.forgotten_index = read_forgotten_index(self.writer)
        ledger.retention = Retention(*read_retention(self.writer))
        return ledger

    def close(self) -> None:
        self.checkpointer.close()
        self.writer.close()


@contextlib.contextmanager
def _translate_locks(path: Path) -> Iterator[None]:
    """Raise StateLocked instead of SQLite's error for a locked file."""
    try:
        yield
    except sqlite3.OperationalError as e:
        if e.sqlite_errorcode & 0xFF != sqlite3.SQLITE_BUSY:  # the other bits are details
            raise
        raise StateLocked(path, other_lockers(path)) from e


@contextlib.contextmanager
def _translate_damage(path: Path) -> Iterator[None]:
    """Raise StateError instead of SQLite's errors for a damaged file."""
    try:
        yield
    except sqlite3.DatabaseError as e:
        if getattr(e, "sqlite_errorcode", 0) & 0xFF not in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
            raise
        raise StateError(f"{path} is damaged ({e}); rebuild this member from the others") from e


def _insert_posts(database: sqlite3.Connection, posts: Sequence[tuple[str, int, int, str]]) -> None:
    """Insert posts, many with each statement, which costs a quarter less. json_each would damage texts with a NUL."""
    whole = len(posts) - len(posts) % _POSTS_PER_STATEMENT
    for first in range(0, whole, _POSTS_PER_STATEMENT):
        rows = posts[first : first + _POSTS_PER_STATEMENT]
        database.execute(_INSERT_MANY, tuple(chain.from_iterable(rows)))
    database.executemany("INSERT INTO posts VALUES (?, ?, ?, ?)", posts[whole:])


_INSERT_MANY = "INSERT INTO posts VALUES " + ", ".join(["(?, ?, ?, ?)"] * _POSTS_PER_STATEMENT)
