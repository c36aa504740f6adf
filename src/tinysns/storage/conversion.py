"""Convert the database of an earlier release to one with page checksums, while its master keeps applying the log.

Checksums need room in each page, so the conversion is a copy of all rows. That copy is a state of its own in
<folder>/converting, which applies the entries that it has missed, and then replaces the current state as a snapshot
would (layout.py). Until then, a kill or an error leaves the current state as it is.
"""

import math
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import apsw

from tinysns.storage import checksums, row_copies, wrong_data
from tinysns.storage.damage import Unreadable
from tinysns.storage.disk import sync_file
from tinysns.storage.integrity import check_integrity, translate_corruption
from tinysns.storage.layout import CONVERTING, DATABASE, INCOMING, put_in_force
from tinysns.storage.schema import StateError, connect, note_checksums, read_applied_index
from tinysns.storage.snapshots import Staged
from tinysns.storage.state import StateMachine


class Conversion:
    """One attempt for the current database of `state`, whose folder is `folder`. Each method blocks."""

    def __init__(self, state: StateMachine, folder: Path, cluster_id: str) -> None:
        self._state, self._folder, self._cluster_id = state, folder / CONVERTING, cluster_id
        self._source = state.database()
        self._copy: StateMachine | None = None

    def copy(self, kept_bytes: int, on_check: Callable[[], None]) -> StateMachine:
        """Make the copy, check it in full, and open it. An exception of `on_check` stops that.

        Raise DiskFills unless `kept_bytes` stay free, Unreadable for corrupt data, StateError, apsw.Error or OSError.
        """
        self.discard()
        draft = self._folder / INCOMING / DATABASE
        self._state.commit()
        with self._connect(self._source, kept_bytes, on_check) as source:
            self._require_room(row_copies.used_bytes(source) + kept_bytes)
            draft.parent.mkdir(parents=True)
            checksums.reserve(source)
            row_copies.copy_rows(source, self._source, draft)
        try:
            with self._connect(draft, kept_bytes, on_check) as converted:
                converted.execute("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF").fetchall()
                note_checksums(converted)
                check_integrity(converted, draft, full=True)  # later checks trust the checksums
                index = read_applied_index(converted)
        except Unreadable as e:  # only the source itself can show that it is to blame
            with self._connect(self._source, kept_bytes, on_check) as source:
                check_integrity(source, self._source, full=True)
            raise StateError(e.problem) from e
        sync_file(draft)
        put_in_force(self._folder, draft.parent, index)
        self._copy = StateMachine(self._folder, self._cluster_id)
        return self._copy

    def finish(self) -> Staged:
        """Close the copy, which has applied the same entries as the state, and make it durable."""
        assert self._copy is not None
        assert self._copy.applied_index == self._state.applied_index
        self._copy.tidy()
        copy, self._copy = self._copy, None
        copy.close()
        wrong_data.write_mark(copy.database(), wrong_data.read_mark(self._source))
        wrong_data.write_sources(copy.database(), wrong_data.read_sources(self._source))
        wrong_data.write_progress(copy.database(), wrong_data.read_progress(self._source))
        return Staged(copy.database().parent, copy.applied_index)

    def discard(self) -> None:
        copy, self._copy = self._copy, None
        try:
            if copy is not None:
                copy.close()
        finally:
            shutil.rmtree(self._folder, ignore_errors=True)

    @contextmanager
    def _connect(self, path: Path, kept_bytes: int, on_check: Callable[[], None]) -> Iterator[apsw.Connection]:
        with (
            translate_corruption(path, ""),
            closing(connect(path, read_only=path == self._source)) as database,
            row_copies.watching_disk(database, self._folder.parent, kept_bytes, on_check),
        ):
            yield database

    def _require_room(self, needed_bytes: int) -> None:
        if needed_bytes > shutil.disk_usage(self._folder.parent).free:
            needed_mib = math.ceil(needed_bytes / 2**20)
            raise row_copies.DiskFills(f"the disk of {self._folder.parent} has less than {needed_mib} MiB free")
