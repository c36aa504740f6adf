"""What the comparison of the masters (domain/comparison.py) notes about a database, as JSON.

    sns.db-differs   the *mark*: the alarm, if the database differs from those of other masters
    sns.db-sources   the members from whose data it was copied, until a comparison has confirmed that copy
    sns.db-progress  how far it has been compared, after a CRC

The notes lie next to the database, so they outlast a restart, and go when a snapshot or a restore replaces that file.
"""

import os
import zlib
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from msgspec import DecodeError, Struct, field, json

from tinysns.domain.comparison import Coverage, Cursor
from tinysns.domain.events import DataDiffers
from tinysns.storage.disk import replace_durably


class Progress(Struct, frozen=True):
    """What the reports of slices have shown about one database."""

    cursor: Cursor = {}  # where the leader's pass continues
    compared: Coverage = field(default_factory=Coverage)  # since the last whole pass
    compared_unix_seconds: float | None = None  # the end of that pass
    confirmed: Coverage = field(default_factory=Coverage)  # by a majority, since the last doubt about the database
    alarm: DataDiffers | None = None  # the only mark that `confirmed` can clear


def write_mark(database: Path, alarm: DataDiffers | None) -> None:
    """None removes the mark."""
    if alarm is None:
        _mark_of(database).unlink(missing_ok=True)
    else:
        replace_durably(_mark_of(database), f"{json.encode(alarm).decode()}\n")


def read_mark(database: Path) -> DataDiffers | None:
    try:
        return json.decode(_mark_of(database).read_bytes(), type=DataDiffers)
    except FileNotFoundError:
        return None
    except DecodeError:  # the next pass shows whether the data is right
        return DataDiffers(table="unknown", host="this host")


def write_sources(database: Path, sources: Collection[int]) -> None:
    if sources:
        replace_durably(_sources_of(database), f"{json.encode(sorted(sources)).decode()}\n")
    else:
        _sources_of(database).unlink(missing_ok=True)


def read_sources(database: Path) -> frozenset[int]:
    try:
        return json.decode(_sources_of(database).read_bytes(), type=frozenset[int])
    except (FileNotFoundError, DecodeError):  # a corrupt note must not keep the master from starting
        return frozenset()


def write_progress(database: Path, progress: Progress) -> None:
    """Overwrite the note in place, without a sync or an error: a lost or outdated one only means missed reports."""
    content = json.encode(progress)
    with suppress(OSError), open(os.open(_progress_of(database), os.O_WRONLY | os.O_CREAT, 0o644), "wb") as file:
        file.write(_crc(content) + b" " + content + b"\n")
        file.truncate()


def read_progress(database: Path) -> Progress:
    with suppress(OSError, DecodeError):
        crc, _, content = _progress_of(database).read_bytes().partition(b"\n")[0].partition(b" ")
        if crc == _crc(content):
            return json.decode(content, type=Progress)
    return Progress()


def _crc(content: bytes) -> bytes:
    return b"%08x" % zlib.crc32(content)


def _progress_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-progress")


def _sources_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-sources")


def _mark_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-differs")
