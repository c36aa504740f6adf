"""Track which folder holds the current state, and replace that state atomically.

    <folder>/current          a small file with the name of the current folder
    <folder>/<index>/sns.db   a database, with sns.db-wal and sns.db-shm beside it while it is open, and the notes of
                              recovery.py and wrong_data.py
    <folder>/incoming/sns.db  a new state that is not current yet
    <folder>/outgoing-*/      a snapshot that is being made for another member
    <folder>/converting/      a copy of the current state that is getting checksums (conversion.py)
    <folder>/corrupt/         what the last repair has replaced (repairs.py)

A database is never renamed over another one: SQLite would apply the old write-ahead log to the new file
(https://www.sqlite.org/howtocorrupt.html, 2.4). The new folder is complete and durable before `current` names it. A
single rename replaces `current`. So after a crash at any point, either the old state or the new one is current. The
next start removes the other states. Files with other names are the operator's, and stay.
"""

import os
import re
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from tinysns.storage.disk import replace_durably, sync_folder
from tinysns.storage.schema import StateError

DATABASE = "sns.db"
INCOMING, CONVERTING = "incoming", "converting"
_POINTER, _POINTER_DRAFT = "current", "current.new"
_PLACED = re.compile(r"\d+b*")
_TEMPORARY = re.compile(rf"{INCOMING}|{CONVERTING}|outgoing-\w{{8}}")
_MAX_NAME_CHARACTERS = 21  # the greatest index, and a "b"
_SHOWN_CHARACTERS = 12  # of a damaged name

Step = Callable[[str], None]
"""Called after each step with its name. Tests simulate a crash there."""


def no_step(_name: str) -> None:
    """Ignore a step."""


def database_in_force(folder: Path) -> Path | None:
    """Return the current database, or None if there is none. Raise StateError if `current` names no database."""
    try:
        name = (folder / _POINTER).read_text(encoding="utf-8", errors="replace").strip()
    except FileNotFoundError:
        return None
    database = folder / name / DATABASE
    if not name or "/" in name or len(name) > _MAX_NAME_CHARACTERS or not database.is_file():
        shown = repr(name[:_SHOWN_CHARACTERS]) + ("..." if len(name) > _SHOWN_CHARACTERS else "")
        raise StateError(
            f"{folder / _POINTER} names {shown}, which holds no state", "rebuild this member from the others"
        )
    return database


def put_in_force(folder: Path, complete: Path, index: int, step: Step = no_step) -> Path:
    """Make a new state current, and return its database.

    `complete` is the folder of the new state, inside `folder`. Its file must be synced. The previous state stays on
    disk: remove it when no connection uses it.
    """
    placed = folder / _free_name(folder, index)
    complete.rename(placed)
    step("placed")
    sync_folder(placed)
    sync_folder(folder)
    step("placed durably")
    replace_durably(folder / _POINTER, placed.name + "\n")
    step("pointed")
    return placed / DATABASE


def remove_leftovers(folder: Path) -> None:
    """Remove all states except the current one, and all unfinished ones."""
    database = database_in_force(folder)
    for path in own_entries(folder):
        if _TEMPORARY.fullmatch(path.name):
            shutil.rmtree(path)
        elif path.is_dir() and path / DATABASE != database:
            remove_database(path)
        elif path.name == _POINTER_DRAFT:
            path.unlink()
    sync_folder(folder)


def own_entries(folder: Path) -> list[Path]:
    """Return the entries of the folder that have one of the names above."""

    def is_own(path: Path) -> bool:
        if path.is_dir():
            return not path.is_symlink() and bool(_TEMPORARY.fullmatch(path.name) or _PLACED.fullmatch(path.name))
        return path.name in (_POINTER, _POINTER_DRAFT)

    return [path for path in folder.iterdir() if is_own(path)]


def database_files(folder: Path) -> list[Path]:
    """Return the files of the database in this folder that exist. The database itself is the last one."""
    notes = ("-copying", "-differs", "-differs.new", "-sources", "-sources.new", "-progress")
    names = (DATABASE + suffix for suffix in ("-wal", "-shm", "-journal", *notes, ""))
    return [folder / name for name in names if os.path.lexists(folder / name)]


def remove_database(folder: Path) -> None:
    """Remove the database in this folder, and the folder unless it holds other files."""
    for path in database_files(folder):
        path.unlink()
    with suppress(OSError):
        folder.rmdir()


def _free_name(folder: Path, index: int) -> str:
    """Return the name of a new folder: the index, with a "b" for each such name that is taken."""
    name = str(index)
    while os.path.lexists(folder / name):
        name += "b"
    return name
