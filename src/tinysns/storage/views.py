"""Read transactions for any thread. They also work while a snapshot replaces the database file."""

import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from queue import Empty, LifoQueue
from typing import Protocol

import apsw

from tinysns.storage.damage import QUERY_ERRORS, Unreadable, code_of, damage_of, require_verifying
from tinysns.storage.schema import connect, read_applied_index, read_meta, read_retention

_READ_ERRORS = (apsw.SQLITE_IOERR_READ, apsw.SQLITE_IOERR_CORRUPTFS)  # the second is EIO outside a statement


class Source(Protocol):
    """Knows which database file is current, as a StateMachine does."""

    def database(self) -> Path: ...

    def commit(self) -> None:
        """Make all applied entries visible in that file."""


@dataclass(frozen=True, slots=True)
class ReadView:
    """A read transaction. It sees the state as it was right after entry `applied_index`."""

    database: apsw.Connection
    applied_index: int

    def gone_position(self) -> int:
        """Return the position up to which posts have expired, even if their rows are still there."""
        return read_retention(self.database)[0]


@dataclass(frozen=True, slots=True)
class _Connection:
    path: Path
    database: apsw.Connection
    has_checksums: bool


class Views:
    """A thread-safe pool of read-only connections. It grows to as many as are used at once.

    `on_bad_disk`: called in the reading thread if the file is damaged, or if the operating system cannot read it.
    """

    def __init__(self, source: Source, on_bad_disk: Callable[[Exception], None] = lambda _: None) -> None:
        self._source, self._on_bad_disk = source, on_bad_disk
        self._idle: LifoQueue[_Connection] = LifoQueue()
        self._shared: dict[int, ReadView] = {}  # by thread

    @contextmanager
    def view(self, *, shared: bool = False) -> Iterator[ReadView]:
        """Open a read transaction. Raise apsw.Error or Unreadable.

        `shared`: until it ends, return it for all further views of this thread.
        """
        thread = threading.get_ident()
        if thread in self._shared:
            yield self._shared[thread]
            return
        try:
            self._source.commit()
        except Unreadable as e:
            self._on_bad_disk(e)
            raise
        connection, applied_index = self._begin()
        try:
            view = ReadView(connection.database, applied_index)
            if shared:
                self._shared[thread] = view
            yield view
            connection.database.execute("COMMIT")
        except BaseException as e:  # after any error: a connection in a transaction must not return to the pool
            connection.database.close()
            if isinstance(e, QUERY_ERRORS):
                self._check_disk(e, connection.path)
            raise
        finally:
            if shared:
                del self._shared[thread]
        if connection.path == self._source.database():
            self._idle.put(connection)
        else:  # in the pool it could stay open, and the replaced file would keep its disk space
            connection.database.close()

    def close(self) -> None:
        """Close the idle connections."""
        with suppress(Empty):
            while True:
                self._idle.get_nowait().database.close()

    def _begin(self) -> tuple[_Connection, int]:
        while True:
            path = self._source.database()
            connection: _Connection | None = None
            try:
                connection = self._take(path)
                connection.database.execute("BEGIN")
                applied_index = read_applied_index(connection.database)
                if connection.has_checksums:
                    require_verifying(connection.database, path)
                # A file that is being removed may have lost its write-ahead log, and then shows an old state. So use
                # this transaction only if the file is still current.
                if self._source.database() == path:
                    return connection, applied_index
                connection.database.close()
            except (*QUERY_ERRORS, Unreadable) as e:
                if connection is not None:  # the error would keep it open, while a repair replaces the file
                    connection.database.close()
                if self._source.database() == path:
                    self._check_disk(e, path)
                    raise

    def _check_disk(self, error: Exception, path: Path) -> None:
        """Report a bad disk. Other errors, such as a lack of descriptors, fail only their query."""
        if path != self._source.database():  # a snapshot has replaced the file
            return
        if damage := error if isinstance(error, Unreadable) else damage_of(error, path):
            self._on_bad_disk(damage)
        elif code_of(error) in _READ_ERRORS:
            self._on_bad_disk(OSError(f"cannot read {path} ({error}); check its disk"))

    def _take(self, path: Path) -> _Connection:
        with suppress(Empty):
            while True:
                connection = self._idle.get_nowait()
                if connection.path == path:
                    return connection
                connection.database.close()
        with ExitStack() as on_error:
            database = on_error.enter_context(closing(connect(path, read_only=True)))
            has_checksums = bool(read_meta(database, "has_checksums"))
            on_error.pop_all()
        return _Connection(path, database, has_checksums)
