"""The format of a backup file: an SQLite database, followed by a checksum.

    pages of the database | "tinysns-sha256:" | their SHA-256

SQLite ignores what follows its last page. Backups of releases up to 0.7.0 have no checksum.

The control machine runs this module through scripts/check_backup, so it and its imports must work with Python 3.9,
and without apsw.
"""

from __future__ import annotations

import hashlib
import os
import shlex
import sqlite3
import struct
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO

from tinysns.domain import levels
from tinysns.storage.portable import APPLICATION_ID, StateError

_MARK = b"tinysns-sha256:"
_TRAILER_BYTES = len(_MARK) + hashlib.sha256().digest_size
_CHUNK_BYTES = 1 << 20
_SQLITE = b"SQLite format 3\0"
# https://www.sqlite.org/fileformat2.html#the_database_header: the page size, the format, the change counter, the number
# of pages, the schema version, the application id, and the change counter at which that number of pages was written
_HEADER = struct.Struct(">16xHB5xII28xI4xI20xI4x")
_NEWEST_FORMAT = 2
_VAULT = b"$ANSIBLE_VAULT"
_COPY_AGAIN = "copy it again, or use another backup"
_USE_A_BACKUP = "use a file that playbooks/backup.yml has made"


@dataclass(frozen=True)
class Summary:
    """What a backup holds. None: it cannot be read."""

    cluster_id: str | None
    users: int | None
    posts: int | None
    limit_posts: int | None  # its retention limit, as in schema.py


def seal(path: Path) -> None:
    """Append the checksum to a database that nothing has open. The caller must sync the file."""
    with path.open("r+b") as file:
        file.write(_MARK + _sha256(file, path.stat().st_size))


def unseal(path: Path) -> None:
    """Remove the checksum of a verified backup, if it has one."""
    with path.open("r+b") as file:
        database_bytes = file.seek(-_TRAILER_BYTES, os.SEEK_END)
        if file.read(len(_MARK)) == _MARK:
            file.truncate(database_bytes)


def verify(path: Path) -> bool:
    """Verify the format and the checksum, without changing the file. integrity.py checks the database inside.

    Return whether the file has a checksum. Raise StateError with a sentence about `path`.
    """
    try:
        with path.open("rb") as file:
            return _verify_bytes(path, file)
    except OSError as e:
        raise StateError(f"{path} cannot be read ({e.strerror})", "check its path, permissions and disk") from e


def read_index(path: Path) -> int:
    """Return the log index of a verified backup. Raise StateError."""
    try:
        with closing(_connect(path)) as database:
            ((applied_index,),) = database.execute("SELECT applied_index FROM meta WHERE applied_index >= 0")
            return int(applied_index)
    except (sqlite3.Error, ValueError) as e:
        raise StateError(f"{path} is corrupt: its log index cannot be read", other_backup(path)) from e


def read_summary(path: Path) -> Summary:
    """Describe a verified backup. A corrupt table raises nothing, because the hosts check the integrity later."""

    def read(query: str) -> Any:
        with suppress(sqlite3.Error, ValueError), closing(_connect(path)) as database:
            return database.execute(query).fetchone()[0]
        return None

    return Summary(
        read("SELECT CAST(max(cluster_id) AS TEXT) FROM meta"),
        read("SELECT count(*) FROM users"),
        read("SELECT count(*) FROM posts"),
        read("SELECT CAST(limit_posts AS INTEGER) FROM meta"),
    )


def may_be_intact(path: Path) -> bool:
    """Return whether a file that cannot be restored has a right checksum, or one that cannot be read."""
    try:
        with path.open("rb") as file:
            return _MARK + _sha256(file, path.stat().st_size - _TRAILER_BYTES) == file.read()
    except OSError:
        return True


def other_backup(path: Path) -> str:
    """Return the advice for a corrupt backup."""
    return f"use another backup, or {salvage_advice(path)}"


def salvage_advice(path: Path) -> str:
    return f"save what is readable with `sns backup --salvage {shlex.quote(str(path))} salvaged.db`"


def _connect(path: Path) -> sqlite3.Connection:
    return sqlite3.connect(f"{path.absolute().as_uri()}?immutable=1", uri=True)


def _verify_bytes(path: Path, file: BinaryIO) -> bool:
    size_bytes = path.stat().st_size
    require_plain(path)
    start = file.read(_HEADER.size)
    is_sqlite = _SQLITE.startswith(start[: len(_SQLITE)])
    if is_sqlite and len(start) < _HEADER.size:
        raise StateError(f"{path} is truncated: it has only {size_bytes} bytes", _COPY_AGAIN)
    header = start.ljust(_HEADER.size)
    page_bytes, file_format, change, pages, version, application, counted_at = _HEADER.unpack_from(header)
    declared_bytes = pages * (65536 if page_bytes == 1 else page_bytes) if change == counted_at else size_bytes
    # Corruption can destroy the mark or the header, but hardly both.
    file.seek(max(0, size_bytes - _TRAILER_BYTES))
    trailer = file.read()
    if has_checksum := trailer.startswith(_MARK) or (is_sqlite and size_bytes == declared_bytes + _TRAILER_BYTES):
        declared_bytes = size_bytes - _TRAILER_BYTES
        file.seek(0)
        if trailer != _MARK + _sha256(file, declared_bytes):
            raise StateError(f"{path} has a wrong checksum, so it is corrupt or was edited", other_backup(path))
    elif is_sqlite and size_bytes > declared_bytes:
        file.seek(declared_bytes)
        if _MARK.startswith(file.read(len(_MARK))):
            problem = f"{path} does not end with its checksum, so it was truncated or extended"
            raise StateError(problem, f"copy it again, {other_backup(path)}")
    if not is_sqlite:
        problem = f"{path} is not a backup of Tiny SNS: it is no SQLite database"
        raise StateError(problem, f"unpack it if it is compressed or an archive, or {_USE_A_BACKUP}")
    if application != APPLICATION_ID:
        problem = f"{path} is not a backup of Tiny SNS: it is the SQLite database of another program"
        raise StateError(problem, _USE_A_BACKUP)
    if size_bytes < declared_bytes:
        problem = f"{path} is truncated: it has {size_bytes:,} of {declared_bytes:,} bytes"
        raise StateError(problem, f"copy it again, {other_backup(path)}")
    if file_format > _NEWEST_FORMAT:  # SQLite would read the file, but refuse to change it
        raise StateError(f"{path} has a corrupt header", other_backup(path))
    if version > levels.NEWEST:
        problem = f"{path} has schema version {version}, but this release supports at most {levels.NEWEST}"
        raise StateError(problem, "use the release that made it")
    return has_checksum


def require_plain(path: Path) -> None:
    """Raise StateError for an empty or encrypted file, or OSError."""
    with path.open("rb") as file:
        start = file.read(len(_VAULT))
    if not start:
        raise StateError(f"{path} is empty", _COPY_AGAIN)
    if start == _VAULT:
        raise StateError(
            f"{path} is encrypted with ansible-vault",
            "give restore.yml the right password with --ask-vault-pass or --vault-password-file, or run"
            f" `ansible-vault decrypt --output decrypted.db {shlex.quote(str(path))}`, and use the result",
        )


def _sha256(file: BinaryIO, size_bytes: int) -> bytes:
    digest = hashlib.sha256()
    for offset in range(0, size_bytes, _CHUNK_BYTES):
        digest.update(file.read(min(_CHUNK_BYTES, size_bytes - offset)))
    return digest.digest()
