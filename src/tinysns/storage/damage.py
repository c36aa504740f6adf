"""Explain a database file that SQLite cannot read.

Within a statement, SQLite reports EIO from a read as SQLITE_CORRUPT. After a fault of a cable or a controller,
the data can be intact. So each message names both causes, and the check of the disk comes before any other remedy.
"""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import apsw

from tinysns.domain.advice import DISK_FIRST
from tinysns.storage import checksums
from tinysns.storage.schema import StateError

REBUILD = "rebuild this member from the others"
WRONG_CHECKSUM = "a page has a wrong checksum"
QUERY_ERRORS = (apsw.Error, UnicodeDecodeError)  # a corrupt text, or a message that quotes one, is not UTF-8


class Unreadable(StateError):
    """A file is damaged, or its disk fails. playbooks/backup.yml recognizes this sentence, also of earlier releases."""

    def __init__(self, path: Path, found: str, remedy: str = REBUILD) -> None:
        problem = f"{path} is damaged or its disk cannot read it ({' '.join(found.split())})"
        super().__init__(problem, f"{DISK_FIRST} {remedy}")


def code_of(error: Exception) -> int:
    """Return SQLite's extended result code, whose lowest byte is the primary one; 0 for an error of apsw or Python."""
    return int(getattr(error, "extendedresult", 0))


def damage_of(error: Exception, path: Path, remedy: str = REBUILD) -> Unreadable | None:
    """Return an error for people if this error of a query shows damage or a failed read."""
    if isinstance(error, UnicodeDecodeError):
        return Unreadable(path, "a text is not UTF-8", remedy)
    if code_of(error) == apsw.SQLITE_IOERR_DATA:
        return Unreadable(path, WRONG_CHECKSUM, remedy)
    if isinstance(error, apsw.CorruptError | apsw.NotADBError):
        return Unreadable(path, str(error), remedy)
    return None


@contextlib.contextmanager
def translate_damage(path: Path, remedy: str = REBUILD) -> Iterator[None]:
    """Raise Unreadable instead of the errors of a query for damage or a failed read."""
    try:
        yield
    except QUERY_ERRORS as e:
        if damage := damage_of(e, path, remedy):
            raise damage from e
        raise


def require_verifying(database: apsw.Connection, path: Path, remedy: str = REBUILD) -> None:
    """Raise Unreadable if a corrupt header has turned off the checksums. Call this for a file that has them."""
    if not checksums.is_verifying(database):
        raise Unreadable(path, "its header does not announce its checksums", remedy)
