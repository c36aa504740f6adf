"""Create snapshots of the state, and receive those of other members.

A snapshot is an SQLite file. Raft's messages hold only its log index, so it can come from any master that is new
enough.
"""

import shutil
from collections.abc import Collection
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import apsw

from tinysns.storage import checksums, wrong_data
from tinysns.storage.damage import WRONG_CHECKSUM, Unreadable, translate_damage
from tinysns.storage.disk import sync_file, sync_folder
from tinysns.storage.integrity import check_integrity, translate_corruption
from tinysns.storage.layout import DATABASE, INCOMING
from tinysns.storage.schema import StateError, check_belongs, connect, read_applied_index
from tinysns.storage.views import Source, Views

_OTHER_SNAPSHOT = (
    "the data of its sender may be corrupt, so wait for the next snapshot. If those of all masters are rejected,"
    " see 'Corrupt backups' in docs/recovery.md"
)


class BadCopy(StateError):
    """A received snapshot was damaged or not the announced one, and was removed. Request another one."""


@dataclass(frozen=True, slots=True)
class Staged:
    """A complete, checked and durable snapshot that is not installed yet."""

    folder: Path
    applied_index: int


def copy_state(source: Source, target: Path) -> int:
    """Write a snapshot of the current database to a new file. Return its applied index.

    Call this from any thread, while others write. Until it ends, the write-ahead log of the source cannot be reset.
    Raise Unreadable if a page has a wrong checksum.

    This copies pages, because a master waits for it. A backup copies rows (backups.py), which is slower.

    The file is not synced, because it is only sent. It grows until this returns, which shows the sender the progress.
    """
    if target.exists():
        raise FileExistsError(f"{target} exists already; copy the state to a new file")
    try:
        with (
            translate_damage(source.database()),
            closing(Views(source)) as views,
            views.view() as view,
            closing(checksums.create(target, has_checksums=checksums.is_verifying(view.database))) as copy,
        ):
            checksums.copy_pages(view.database, copy)
    except BaseException:  # after any error, the file is incomplete and useless
        target.unlink(missing_ok=True)
        raise
    return view.applied_index


class Staging:
    """Receives a snapshot in chunks. Each folder holds one at a time: a new Staging removes an unfinished snapshot."""

    def __init__(self, folder: Path, cluster_id: str) -> None:
        self._cluster_id = cluster_id
        self._folder = folder / INCOMING
        shutil.rmtree(self._folder, ignore_errors=True)
        self._folder.mkdir(parents=True)
        self._path = self._folder / DATABASE
        self._file = self._path.open("xb")

    def write(self, data: bytes) -> None:
        self._file.write(data)

    def finish(self, applied_index: int, sources: Collection[int] = ()) -> Staged:
        """Check the snapshot, mark it as installed at its index, and sync it. Raise BadCopy.

        `sources`: the node ids of the members whose rows it copies (wrong_data.py).
        """
        self._file.close()
        try:
            self._check_and_mark(applied_index)
        except (StateError, apsw.Error) as error:
            self.discard()
            raise BadCopy(f"cannot use the received snapshot: {error}") from error
        wrong_data.write_sources(self._path, sources)
        sync_file(self._path)
        sync_folder(self._folder)
        return Staged(self._folder, applied_index)

    def discard(self) -> None:
        """Remove the received files."""
        self._file.close()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _check_and_mark(self, applied_index: int) -> None:
        with (
            translate_corruption(self._path, _OTHER_SNAPSHOT),
            closing(connect(self._path, read_only=False)) as database,
        ):
            # Without a write-ahead log beside it, the file can be renamed before it is opened for use.
            database.execute("PRAGMA journal_mode = DELETE").fetchall()
            check_belongs(database, self._cluster_id)
            check_integrity(database, self._path, _OTHER_SNAPSHOT)
            found = read_applied_index(database)
            if found != applied_index:
                raise BadCopy(f"it is at log index {found}, not {applied_index}")
            database.execute("UPDATE meta SET installed_index = ?", (applied_index,))
            has_checksums = checksums.is_verifying(database)
        with closing(checksums.PageFile(self._path)) as pages:  # the check above skips free pages
            if has_checksums and any(map(pages.count_wrong, range(0, pages.count(), checksums.SCAN_PAGES))):
                raise Unreadable(self._path, WRONG_CHECKSUM, _OTHER_SNAPSHOT)
