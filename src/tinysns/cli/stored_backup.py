"""Verify and salvage a backup file. Unlike host_backup.py, this needs neither a host nor the native member."""

import sqlite3
from dataclasses import asdict
from pathlib import Path

import click

from tinysns.storage import backups
from tinysns.storage.schema import StateError


def verify(file: Path) -> dict[str, object]:
    """Return the summary of an intact backup. Raise click.ClickException."""
    try:
        return asdict(backups.check(file))
    except StateError as e:
        raise click.ClickException(str(e)) from None


def salvage(source: Path, file: Path) -> dict[str, object]:
    """Write a backup with the readable rows of `source`, and return its summary. Raise click.ClickException."""
    try:
        found, incomplete_tables = backups.salvage(source, file)
    except (StateError, OSError) as e:
        raise click.ClickException(str(e)) from None
    except sqlite3.Error as e:  # errors of reading only make the result incomplete
        raise click.ClickException(f"cannot write {file} ({e}); make room, or use a folder on another disk") from None
    if incomplete_tables:
        lost = ", ".join(incomplete_tables)
        click.echo(f"sns: rows of {lost} may be lost or changed; see 'Corrupt backups' in docs/operations.md", err=True)
    return asdict(found) | {"incomplete_tables": incomplete_tables}
