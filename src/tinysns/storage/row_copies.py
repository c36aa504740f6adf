"""Copy the rows of a running master's database to a new file, without filling its disk: for backups and conversions."""

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import apsw

from tinysns.storage import checksums
from tinysns.storage.damage import REBUILD, require_verifying
from tinysns.storage.integrity import check_integrity
from tinysns.storage.schema import has_checksums

_MIB = 1 << 20
# A disk that has less free space at the start may lose this much during the copy. Its master still writes.
_GROWTH_BYTES = 4 * _MIB
# So many steps of SQLite's virtual machine copy about 25 rows, so at most 2 MiB. Each check of the disk is a system
# call and needs the GIL, so there are fewer with each _SPARE_BYTES that the disk has.
_STEPS_PER_CHECK, _MAX_STEPS_PER_CHECK = 100, 50_000
_SPARE_BYTES = 16 * _MIB


class DiskFills(Exception):
    """The copy has stopped, so that the master keeps its room. str() is the reason."""


def used_bytes(database: apsw.Connection) -> int:
    """Return about how large a copy will be."""
    pragmas = "pragma_page_count, pragma_freelist_count, pragma_page_size"
    return int(database.execute(f"SELECT (page_count - freelist_count) * page_size FROM {pragmas}").get)


def copy_rows(database: apsw.Connection, path: Path, target: Path, remedy: str = REBUILD) -> None:
    """Copy the database at `path` in one read transaction. If its pages have room for checksums, the copy's are right.

    Raise Unreadable or apsw.Error.
    """
    is_verified = has_checksums(database)
    needs_seal = database.reserve_bytes("main") > 0  # VACUUM forgets what `checksums.reserve` has requested
    try:
        database.execute("VACUUM INTO CAST(? AS TEXT)", (os.fsencode(target.absolute()),))
    except (apsw.FullError, apsw.IOError):  # also its answers to some corrupt rows, and to a wrong checksum
        check_integrity(database, path, remedy)
        raise
    if is_verified:
        require_verifying(database, path, remedy)
    if needs_seal:
        checksums.seal(target)


@contextmanager
def watching_disk(
    database: apsw.Connection, folder: Path, kept_bytes: int, on_check: Callable[[], None] = lambda: None
) -> Iterator[None]:
    """Let statements raise DiskFills before the disk of `folder` has less than `kept_bytes` free.

    A copy to another disk also needs this: the write-ahead log grows until the read transaction ends. An exception of
    `on_check` stops the statement as well.
    """
    free_bytes = shutil.disk_usage(folder).free
    floor_bytes = min(kept_bytes, free_bytes - _GROWTH_BYTES)
    steps = _STEPS_PER_CHECK * max(1, (free_bytes - floor_bytes) // _SPARE_BYTES)

    def check() -> bool:
        on_check()
        if (left_bytes := shutil.disk_usage(folder).free) < floor_bytes:
            raise DiskFills(f"the disk of {folder} fills up ({left_bytes >> 20} MiB free)")
        return False

    database.set_progress_handler(check, min(steps, _MAX_STEPS_PER_CHECK))
    try:
        yield
    finally:
        database.set_progress_handler(None)
