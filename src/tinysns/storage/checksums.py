"""Page checksums, by SQLite's checksum VFS (https://www.sqlite.org/cksumvfs.html). Importing this module enables it.

In a file whose header reserves 8 bytes of each page, the VFS writes a checksum there, and verifies it at each read.
Other programs ignore these bytes, so they can read the file, but their writes count as corruption. The VFS has limits:

- It learns of the reserved bytes from the header, which SQLite writes last. So a large new file gets wrong checksums,
  unless it was begun with `create`, or is finished with `seal`.
- A corrupt header turns it off without an error, which `is_verifying` shows.
- Frames of the write-ahead log get their checksums only when a checkpoint copies them.
- It accepts a page of zeros, and a valid page that is outdated or at a wrong place. The comparison finds those.

The state uses the SQLite of apsw, because the module sqlite3 cannot load extensions in every Python, and because SQLite
3.45 and 3.46, as in Ubuntu 24.04 and Debian 13, read long texts past the VFS's check. Never open a file with both in
one process: they would not see each other's locks.
"""

import os
from contextlib import closing
from pathlib import Path

import apsw
import apsw.sqlite_extra

PAGE_BYTES = 4096  # SQLite's default, which every release has used
SCAN_PAGES = 128
_RESERVED_BYTES = 8
_COUNT_WRONG_PAGES = f"""
WITH RECURSIVE pages(start) AS (
  SELECT 0 UNION ALL SELECT start + {PAGE_BYTES} FROM pages WHERE start + {PAGE_BYTES} < length(?1)
)
SELECT count(*) FROM pages WHERE verify_checksum(substr(?1, start + 1, {PAGE_BYTES})) IS NOT 1
"""

with closing(apsw.Connection(":memory:")) as _loader:
    apsw.sqlite_extra.load(_loader, "cksumvfs")


def is_verifying(database: apsw.Connection) -> bool:
    return bool(database.execute("PRAGMA checksum_verification").get == "1")


def set_verifying(database: apsw.Connection, is_wanted: bool) -> None:
    """A file without checksums is never verified."""
    database.execute(f"PRAGMA checksum_verification = {int(is_wanted)}").fetchall()


def reserve(database: apsw.Connection) -> None:
    """Leave room for checksums in the files that this connection writes with VACUUM INTO."""
    database.reserve_bytes("main", _RESERVED_BYTES)


def create(path: Path, *, has_checksums: bool = True) -> apsw.Connection:
    """Create and open an empty database that has no journal and is not synced. After a crash, discard it."""
    database = _open_draft(path, "mode=rwc")
    if has_checksums:
        reserve(database)
        database.execute("PRAGMA user_version = 0")  # writes the header
    return database


def copy_pages(source: apsw.Connection, target: apsw.Connection) -> None:
    """Copy a database in one read transaction (https://www.sqlite.org/c3ref/backup_finish.html), without the GIL."""
    with target.backup("main", source, "main") as backup:
        backup.step()


def seal(path: Path) -> None:
    """Compute all checksums of a new file that nothing has open, by copying each page onto itself. The caller syncs."""
    with closing(_open_draft(path, "immutable=1")) as source, closing(_open_draft(path, "mode=rw")) as target:
        copy_pages(source, target)


def _open_draft(path: Path, mode: str) -> apsw.Connection:
    flags = apsw.SQLITE_OPEN_URI | apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE
    database = apsw.Connection(f"{path.absolute().as_uri()}?{mode}", flags)
    set_verifying(database, False)
    database.execute("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF").fetchall()
    return database


class PageFile:
    """The pages of a database file as they are on disk, without its write-ahead log. Use it in one thread at a time.

    Close it after the connections to that file, because closing any descriptor releases their locks (disk.py).
    """

    def __init__(self, path: Path) -> None:
        self._file = path.open("rb", buffering=0)
        self._verifier = apsw.Connection(":memory:")

    def close(self) -> None:
        self._file.close()
        self._verifier.close()

    def count(self) -> int:
        return os.fstat(self._file.fileno()).st_size // PAGE_BYTES

    def count_wrong(self, first: int, pages: int = SCAN_PAGES) -> int:
        """Verify so many pages from this one on. The first page of the file is 0. Raise OSError."""
        content = os.pread(self._file.fileno(), pages * PAGE_BYTES, first * PAGE_BYTES)
        return int(self._verifier.execute(_COUNT_WRONG_PAGES, (content,)).get) if content else 0
