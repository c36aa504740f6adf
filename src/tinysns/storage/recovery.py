"""Detect a damaged write-ahead log, from which SQLite would recover a wrong state.

SQLite ignores the first frame with a wrong checksum, and all after it. That is right for the end that a crash leaves.
But a checkpoint may have copied the ignored frames to the database. Its pages then mix with those of an earlier commit.

A checkpoint copies only durable frames, which no crash takes back. So the log is damaged if SQLite recovers less than a
checkpoint has begun to copy:

    the checkpoint   how far it has copied
    has finished     the applied index in the database file, read without the log
    is unfinished    the note in sns.db-copying

A crash or a query can leave a checkpoint unfinished. The file then has some new pages, with or without the new index.
The note is not synced: an outdated one detects less, and never rejects a healthy state.

A flipped bit goes unnoticed if the running master reads or copies its frame, or if an unfinished checkpoint has copied
that frame without a note. After a kill, this affects only the last moments before the copy. After a power cut, it can
affect the whole log.

The format of the log is in https://www.sqlite.org/fileformat2.html#walformat.
"""

import contextlib
import os
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

import apsw

from tinysns.storage import checksums
from tinysns.storage.damage import QUERY_ERRORS, Unreadable, damage_of, translate_damage
from tinysns.storage.schema import connect, connect_unchanging, read_applied_index

_HEADER_BYTES, _FRAME_HEADER_BYTES = 32, 24
_SALT, _CHECKSUM = slice(16, 24), slice(24, 32)  # in the header
_NOTE = struct.Struct(f">Q{_HEADER_BYTES}s")  # an applied index and the header of the log; their CRC follows


def log_of(database: Path) -> Path:
    return database.with_name(database.name + "-wal")


def note_copy(database: Path, durable_index: int) -> None:
    """Note that a checkpoint begins. The log must have a durable commit with this index, which is not copied yet."""
    with log_of(database).open("rb") as log:
        _write_note(database, durable_index, log.read(_HEADER_BYTES))


def note_copy_finished(database: Path) -> None:
    _write_note(database, 0, b"")


@contextlib.contextmanager
def checked_log(database: Path) -> Iterator[None]:
    """Raise Unreadable if SQLite cannot recover the state from its log. Change no file except SQLite's index (-shm).

    A connection that opens in the block uses that index, and does not read the log again.
    """
    if not has_log(database):
        yield
        return
    # A connection that can write would copy the log when it closes, and delete it.
    with contextlib.closing(connect(database, read_only=True)) as reader:
        with translate_damage(database):
            # A running master can change the files during one look.
            found = _find_damage(database, reader) and _find_damage(database, reader)
        if found:
            raise Unreadable(log_of(database), found)
        yield


def has_log(database: Path) -> bool:
    try:
        return log_of(database).stat().st_size > 0
    except FileNotFoundError:
        return False


def _find_damage(database: Path, reader: apsw.Connection) -> str:
    """Return what is wrong with the log, or an empty string. Read it last, because a running master extends it."""
    noted_index, noted_header = _read_note(database)
    copied_index = max(noted_index, _index_without_log(database))
    if noted_index:  # without its first commit, SQLite reads the index from the file, where it can be the new one
        with log_of(database).open("rb") as log:
            if _has_lost_first_commit(log, noted_header):
                return "its first commit has a wrong checksum, and a checkpoint has begun to copy it"
    if copied_index and (recovered_index := read_applied_index(reader)) < copied_index:
        return f"it ends at entry {recovered_index}, but a checkpoint has reached entry {copied_index}"
    return ""


def _index_without_log(database: Path) -> int:
    """Return the applied index in the file itself, or 0 if an unfinished checkpoint has left it unreadable."""
    with contextlib.closing(connect_unchanging(database)) as alone:
        checksums.set_verifying(alone, False)  # a checkpoint may be writing the page
        try:
            # A power cut can tear the page. The text before the index shows that the row is where the page says.
            row = alone.execute("SELECT applied_index FROM meta WHERE typeof(cluster_id) = 'text'").fetchone()
        except QUERY_ERRORS as e:
            if damage_of(e, database) is None and not isinstance(e, apsw.SQLError):
                raise
            return 0
    return row[0] if row and isinstance(row[0], int) else 0


def _has_lost_first_commit(log: BinaryIO, noted_header: bytes) -> bool:
    header = log.read(_HEADER_BYTES)
    if header != noted_header:  # a reset changes the salt and the checksum; damage to one leaves the other
        return header[_SALT] == noted_header[_SALT] or header[_CHECKSUM] == noted_header[_CHECKSUM]
    magic, _, page_bytes = struct.unpack_from(">3I", header)
    pairs = struct.Struct(">2I" if magic & 1 else "<2I")
    first, second = struct.unpack(">2I", header[_CHECKSUM])
    while len(frame := log.read(_FRAME_HEADER_BYTES + page_bytes)) == _FRAME_HEADER_BYTES + page_bytes:
        for one, other in pairs.iter_unpack(frame[:8] + frame[_FRAME_HEADER_BYTES:]):
            first = (first + one + second) & 0xFFFFFFFF
            second = (second + other + first) & 0xFFFFFFFF
        if frame[8:_FRAME_HEADER_BYTES] != header[_SALT] + struct.pack(">2I", first, second):
            return True
        if any(frame[4:8]):  # only the last frame of a commit has the size of the database
            break
    return False


def _note_of(database: Path) -> Path:
    return database.with_name(database.name + "-copying")


def _write_note(database: Path, index: int, header: bytes) -> None:
    """Overwrite the note in place, which needs no space on a full disk."""
    note = _NOTE.pack(index, header)
    with open(os.open(_note_of(database), os.O_WRONLY | os.O_CREAT, 0o644), "wb") as file:
        file.write(note + zlib.crc32(note).to_bytes(4))


def _read_note(database: Path) -> tuple[int, bytes]:
    """Return the index and the header of an unfinished checkpoint. The index is 0 without a whole note of one."""
    with contextlib.suppress(FileNotFoundError):
        content = _note_of(database).read_bytes()
        note = content[: _NOTE.size]
        if len(note) == _NOTE.size and content[_NOTE.size :] == zlib.crc32(note).to_bytes(4):
            return _NOTE.unpack(note)
    return 0, b""
