"""Explain a database file that SQLite cannot read.

Within a statement, SQLite reports EIO from a read as SQLITE_CORRUPT. After a fault of a cable or a controller,
the data can be intact. So each message names both causes, and the check of the disk comes before any other remedy.
"""

import contextlib
import sqlite3
from collections.abc import Iterator
from pathlib import Path

from tinysns.domain.advice import DISK_FIRST
from tinysns.storage.schema import StateError

REBUILD = "rebuild this member from the others"


class Unreadable(StateError):
    """A file is damaged, or its disk fails. playbooks/backup.yml recognizes this sentence, also of earlier releases."""

    def __init__(self, path: Path, found: str, remedy: str = REBUILD) -> None:
        problem = f"{path} is damaged or its disk cannot read it ({' '.join(found.split())})"
        super().__init__(problem, f"{DISK_FIRST} {remedy}")


def damage_of(error: sqlite3.Error, path: Path, remedy: str = REBUILD) -> Unreadable | None:
    """Return an error for people if this error of SQLite shows damage or a failed read."""
    if str(error).startswith("Could not decode to UTF-8"):  # it comes from Python, has no code, and quotes the text
        return Unreadable(path, "a text is not UTF-8", remedy)
    code = getattr(error, "sqlite_errorcode", 0)
    if code & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
        return Unreadable(path, str(error), remedy)
    return None


@contextlib.contextmanager
def translate_damage(path: Path, remedy: str = REBUILD) -> Iterator[None]:
    """Raise Unreadable instead of SQLite's errors for damage or a failed read."""
    try:
        yield
    except sqlite3.DatabaseError as e:
        if damage := damage_of(e, path, remedy):
            raise damage from e
        raise
