"""Create backups of the state, and prepare one to be restored into a new cluster.

A backup is one SQLite file, complete in itself. From the preparation until the new cluster serves, each of its members
holds two files:

    <data>/restoring/sns.db      the backup, with the id of the new cluster
    <data>/restoring/plan.json   the id of the new cluster and the checksum of the backup; written last

The database in force is a hard link to sns.db. So an interrupted restore still finds that file, and can continue.
"""

import hashlib
import json
import os
import shutil
import sqlite3
import time
from contextlib import closing
from dataclasses import asdict, dataclass
from pathlib import Path

from tinysns.domain import levels
from tinysns.storage.damage import Unreadable, translate_damage
from tinysns.storage.disk import replace_durably, sync_file, sync_folder
from tinysns.storage.layout import DATABASE, INCOMING, database_in_force, put_in_force, remove_leftovers
from tinysns.storage.recovery import checked_log
from tinysns.storage.schema import (
    FOREVER,
    StateError,
    complete_schema,
    connect,
    read_applied_index,
    read_cluster_id,
    write_level,
)

_FOLDER, _PLAN = "restoring", "plan.json"
_POLL_SECONDS = 0.02
_OTHER_BACKUP = "use another backup"


@dataclass(frozen=True, slots=True)
class Contents:
    """A summary of a state."""

    cluster_id: str
    applied_index: int
    users: int
    follows: int
    posts: int


@dataclass(frozen=True, slots=True)
class RestorePlan:
    """A backup that is prepared for a new cluster."""

    cluster_id: str
    backup: str  # the SHA-256 of its file
    applied_index: int  # the index at which the new log begins


def make(folder: Path, target: Path, at_least_index: int, deadline_seconds: float) -> Contents:
    """Copy the state in `folder` to the new file `target`, and check the copy. Its master can keep running.

    Wait until the state has reached `at_least_index`. Raise StateError, OSError or sqlite3.Error.
    """
    deadline = time.monotonic() + deadline_seconds
    while (index := _applied_index(_in_force(folder))) < at_least_index:
        if time.monotonic() > deadline:
            raise StateError(f"the state in {folder} is at {index}, behind {at_least_index}; back up another host")
        time.sleep(_POLL_SECONDS)  # the master applies its log in another process
    if target.exists():
        raise FileExistsError(f"{target} exists already; copy the state to a new file")
    try:
        _copy_rows(folder, target)
    except BaseException:  # after any error, the file is incomplete and useless
        target.unlink(missing_ok=True)
        raise
    found = check(target)
    sync_file(target)
    sync_folder(target.parent)
    return found


def _copy_rows(folder: Path, target: Path) -> None:
    """Copy the rows in one read transaction. A copy of the pages would include the texts of deleted posts."""
    path = _in_force(folder)
    with translate_damage(path), closing(connect(path, read_only=True)) as database:
        database.execute("VACUUM INTO CAST(? AS TEXT)", (os.fsencode(target.absolute()),))
    if _in_force(folder) != path:  # a file that is being removed may have lost its write-ahead log
        raise StateError(f"a snapshot has replaced the state in {folder} during the copy; try again")


def _in_force(folder: Path) -> Path:
    database = database_in_force(folder)
    if database is None:
        raise StateError(f"there is no state in {folder}; back up another host")
    return database


def check(path: Path) -> Contents:
    """Read the whole file. Raise StateError if it is damaged, or not a state of Tiny SNS."""
    try:
        with translate_damage(path, _OTHER_BACKUP), closing(connect(path, read_only=False)) as database:
            database.execute("PRAGMA journal_mode = DELETE")  # WAL mode needs more files, and write access
            cluster_id = read_cluster_id(database)
            (verdict,) = database.execute("PRAGMA quick_check(1)").fetchone()
            if verdict != "ok":
                raise Unreadable(path, verdict, _OTHER_BACKUP)
            count = "SELECT (SELECT count(*) FROM users), (SELECT count(*) FROM follows WHERE until = ?),"
            users, follows, posts = database.execute(f"{count} (SELECT count(*) FROM posts)", (FOREVER,)).fetchone()
            return Contents(cluster_id, read_applied_index(database), users, follows, posts)
    except sqlite3.Error as e:
        raise StateError(f"{path} cannot be read as a state ({e}); {_OTHER_BACKUP}") from e


def prepare(data: Path, backup: Path, cluster_id: str, begin_index: int) -> Contents:
    """Move `backup`, a file on the same disk, into the data folder and assign it to the new cluster. Raise StateError.

    The new log begins at `begin_index`, or at the index of the backup if that is later. Clients may hold positions of
    the old cluster, and new posts must not get these again.
    """
    folder = data / _FOLDER
    sha256 = _sha256(backup)
    found = check(backup)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    with closing(connect(backup, read_only=False)) as database:
        # A log may begin only after an installed snapshot, so mark the state as one.
        index = max(begin_index, found.applied_index)
        database.execute(
            "UPDATE meta SET cluster_id = ?, applied_index = ?, installed_index = ?", (cluster_id, index, index)
        )
        complete_schema(database)
        write_level(database, levels.NEWEST)
    backup.rename(folder / DATABASE)
    sync_file(folder / DATABASE)
    replace_durably(folder / _PLAN, json.dumps(asdict(RestorePlan(cluster_id, sha256, index))))
    return found


def plan(data: Path) -> RestorePlan | None:
    """Return the prepared restore, or None."""
    try:
        return RestorePlan(**json.loads((data / _FOLDER / _PLAN).read_text()))
    except FileNotFoundError:
        return None


def begin(data: Path, folder: Path) -> None:
    """Put the prepared state in force in `folder`, which holds no other one. Continue after an interruption."""
    prepared = plan(data)
    assert prepared is not None
    folder.mkdir(exist_ok=True)
    remove_leftovers(folder)
    incoming = folder / INCOMING
    incoming.mkdir()
    os.link(data / _FOLDER / DATABASE, incoming / DATABASE)
    put_in_force(folder, incoming, prepared.applied_index)
    sync_folder(data)


def end(data: Path) -> None:
    """Remove the prepared backup. Call this when the new cluster serves."""
    shutil.rmtree(data / _FOLDER, ignore_errors=True)


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _applied_index(path: Path) -> int:
    with checked_log(path), translate_damage(path), closing(connect(path, read_only=True)) as database:
        return read_applied_index(database)
