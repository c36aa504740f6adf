"""The mark of a database that differs from those of other masters (domain/comparison.py).

It holds the alarm as JSON. It lies next to the database, so it outlasts a restart, and goes when a snapshot or a
restore replaces that file. Earlier releases ignore it.
"""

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


def _mark_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-differs")
