"""The mark of a database that differs from those of the other masters (domain/comparison.py).

It lies next to the database, so it outlasts a restart, and goes when a snapshot or a restore replaces that file.
Earlier releases ignore it.
"""

from pathlib import Path

from tinysns.storage.disk import replace_durably

_UNKNOWN_PART = "unknown"


def mark(database: Path, part: str) -> None:
    """Note in which table or index the database differs."""
    replace_durably(_mark_of(database), f"{part}\n")


def unmark(database: Path) -> None:
    _mark_of(database).unlink(missing_ok=True)


def marked_part(database: Path) -> str:
    """Return the name of the table or index in the mark; empty if there is no mark."""
    try:
        return _mark_of(database).read_text(encoding="utf-8", errors="replace").strip() or _UNKNOWN_PART
    except FileNotFoundError:
        return ""


def _mark_of(database: Path) -> Path:
    return database.with_name(f"{database.name}-differs")
