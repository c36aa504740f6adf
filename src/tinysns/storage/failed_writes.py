"""Write again what a failed fsync has left only in the page cache (ARCHITECTURE.md, rule 8).

The kernel marks such pages as written, so SQLite would take them for durable. They can be in two places:

- Anywhere in the write-ahead log.
- In the database. After a restart, SQLite copies the whole log again, which repairs old blocks. But ext4 loses that
  copy in new blocks (`write_again` in native/node/src/disk/file_system.rs). These are at the end of the file, which
  has grown by at most the size of the log.

The start compares these places with the disk, and writes only what differs. If the cache has already dropped the pages,
SQLite recovers as after a power cut.

SQLite neither recovers nor copies the log again while another process keeps the database open. A failed write outside
these places, or one that the cache has dropped, can then damage the database.
"""

import contextlib
import fcntl
import mmap
import os
import time
from pathlib import Path
from typing import BinaryIO

from tinysns.storage.disk import named_errors, other_lockers
from tinysns.storage.recovery import has_log, log_of
from tinysns.storage.schema import StateLocked

# ext4 caches a file in aligned units of up to this size, and keeps a unit that a dropped range only overlaps.
_MAX_UNIT_BYTES = 512 * mmap.PAGESIZE

# The bytes that SQLite locks (https://www.sqlite.org/walformat.html#locks). This module takes these locks itself: when
# it closes the database file, a connection of this process would lose its locks (disk.py).
_OPEN_LOCK = range(0x4000_0002, 0x4000_0200)  # in the database; keeps a closing connection from copying the log
_WRITE_LOCKS = range(120, 122)  # in the -shm file; prevent commits and checkpoints
_LOCK_WAIT_SECONDS = 5.0  # even a reader holds these locks briefly, while it recovers the log or closes
_LOCK_RETRY_SECONDS = 0.01


def repair_failed_writes(database: Path) -> None:
    """Call this before this process opens the database. Raise OSError or StateLocked."""
    with database.open("r+b") as file:
        _lock(database, file, fcntl.LOCK_SH, _OPEN_LOCK)
        if not has_log(database):
            return
        with Path(f"{database}-shm").open("ab") as index, log_of(database).open("r+b") as log:
            _lock(database, index, fcntl.LOCK_EX, _WRITE_LOCKS)
            log_bytes = log.seek(0, os.SEEK_END)
            _repair_end(log, log_bytes)
            _repair_end(file, log_bytes)


def _lock(database: Path, file: BinaryIO, kind: int, locked_bytes: range) -> None:
    deadline = time.monotonic() + _LOCK_WAIT_SECONDS
    while True:
        with contextlib.suppress(BlockingIOError):
            fcntl.lockf(file, kind | fcntl.LOCK_NB, len(locked_bytes), locked_bytes.start)
            return
        if time.monotonic() > deadline:
            raise StateLocked(database, other_lockers(database))
        time.sleep(_LOCK_RETRY_SECONDS)  # a blocking lockf has no timeout


def _repair_end(file: BinaryIO, end_bytes: int) -> None:
    with contextlib.suppress(OSError):  # fsync can report an earlier error; that data is written again below
        os.fsync(file.fileno())  # the kernel drops no page that it has yet to write
    size_bytes = file.seek(0, os.SEEK_END)
    first = max(0, size_bytes - end_bytes)
    with named_errors(Path(file.name)):
        for start in range(first - first % _MAX_UNIT_BYTES, size_bytes, _MAX_UNIT_BYTES):
            cached = os.pread(file.fileno(), _MAX_UNIT_BYTES, start)
            if cached != _read_from_disk(file, start):
                # Write whole pages. To write a part of one, the kernel reads it from the disk, which can fail.
                file.seek(start)
                file.write(cached + bytes(-len(cached) % mmap.PAGESIZE))
                file.truncate(size_bytes)
                os.fsync(file.fileno())


def _read_from_disk(file: BinaryIO, start: int) -> bytes | None:
    """Drop one unit from the cache, and read it again."""
    os.posix_fadvise(file.fileno(), start, _MAX_UNIT_BYTES, os.POSIX_FADV_DONTNEED)
    try:
        return os.pread(file.fileno(), _MAX_UNIT_BYTES, start)
    except OSError:  # some systems refuse to read a block whose last write has failed
        return None
