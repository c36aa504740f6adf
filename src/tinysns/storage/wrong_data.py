"""What the comparison of the masters (domain/comparison.py) notes about a database, as JSON.

    sns.db-differs   the *mark*: the alarm, if the database differs from those of other masters
    sns.db-sources   the members from whose data it was copied, until a comparison has confirmed that copy

The notes lie next to the database, so they outlast a restart, and go when a snapshot or a restore replaces that file.
"""

from collections.abc import Collection
from pathlib import Path

from msgspec import DecodeError, json

from tinysns.domain.events import DataDiffers
from tinysns.storage.disk import replace_durably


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


def _sources_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-sources")


def _mark_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-differs")
