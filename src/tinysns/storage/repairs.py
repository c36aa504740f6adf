"""Replace a corrupt database with a snapshot of another member, and keep the evidence for a day.

    <folder>/corrupt/repairs.json   the record of the recent repairs
    <folder>/corrupt/sns.db         the database that the last one has replaced, with its write-ahead log

An operator may delete that folder at any time.
"""

import os
from contextlib import closing, suppress
from pathlib import Path

from msgspec import DecodeError, Struct, json

from tinysns.storage.disk import replace_durably
from tinysns.storage.layout import (
    DATABASE,
    Step,
    database_files,
    database_in_force,
    no_step,
    put_in_force,
    remove_leftovers,
)
from tinysns.storage.schema import columns_of, connect_unchanging
from tinysns.storage.snapshots import Staged

FOLDER = "corrupt"
_RECORD = "repairs.json"


class Record(Struct, frozen=True):
    """The repairs without a quiet day between them. All fields but `count` describe the last one."""

    count: int
    tick: int  # of its snapshot (ticks.py)
    found: str  # what was wrong
    source: str  # the host that has supplied the snapshot


def read(folder: Path) -> Record | None:
    try:
        return json.decode((folder / FOLDER / _RECORD).read_bytes(), type=Record)
    except (FileNotFoundError, DecodeError):  # a corrupt record must not prevent a repair
        return None


def install(folder: Path, staged: Staged, found: str, source: str, keeps_file: bool, step: Step = no_step) -> None:
    """Make the snapshot the current state. Nothing may have the corrupt one open. After a crash, either is current."""
    kept, corrupt, earlier = folder / FOLDER, database_in_force(folder), read(folder)
    kept.mkdir(exist_ok=True)
    remove_file(folder)
    for path in database_files(corrupt.parent) if corrupt and keeps_file else ():
        with suppress(OSError):  # a file system without hard links must not prevent the repair
            os.link(path, kept / path.name)
    record = Record(earlier.count + 1 if earlier else 1, _last_tick(staged.folder / DATABASE), found, source)
    replace_durably(kept / _RECORD, f"{json.encode(record).decode()}\n")
    step("recorded")
    put_in_force(folder, staged.folder, staged.applied_index, step)
    remove_leftovers(folder)


def remove_file(folder: Path) -> None:
    """Remove the corrupt database that a repair has kept."""
    for path in database_files(folder / FOLDER):
        path.unlink(missing_ok=True)


def forget(folder: Path) -> None:
    """Remove that database and the record."""
    remove_file(folder)
    (folder / FOLDER / _RECORD).unlink(missing_ok=True)
    with suppress(OSError):  # it holds files of the operator
        (folder / FOLDER).rmdir()


def _last_tick(path: Path) -> int:
    with closing(connect_unchanging(path)) as database:
        return int((columns_of(database, "ticks") and database.execute("SELECT max(number) FROM ticks").get) or 0)
