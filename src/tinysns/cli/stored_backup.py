"""Verify and salvage a backup file. Unlike host_backup.py, this needs neither a host nor the native member."""

import os
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

import apsw
import click

from tinysns.storage import backups, wrong_data
from tinysns.storage.schema import StateError


def verify(file: Path, *, full: bool) -> dict[str, object]:
    """Return the summary of an intact backup. Raise click.ClickException."""
    try:
        return asdict(backups.check(file, full=full))
    except StateError as e:
        raise click.ClickException(str(e)) from None


def salvage(source: Path, file: Path) -> dict[str, object]:
    """Write a backup with the readable rows of `source`, and return its summary. Raise click.ClickException."""
    try:
        found, losses = backups.salvage(source, file)
        if (alarm := wrong_data.read_mark(source)) and alarm.host:
            click.echo(f"sns: {alarm.problem.sentence}; use it only if you know that it is right", err=True)
    except (StateError, OSError) as e:
        raise click.ClickException(str(e)) from None
    except apsw.Error as e:  # errors of reading only make the result incomplete
        raise click.ClickException(f"cannot write {file} ({e}); make room, or use a folder on another disk") from None
    if os.geteuid() == 0:  # as for a backup, the owner of the folder fetches the file
        with suppress(OSError):  # the file is complete, and some file systems refuse this even to root
            os.chown(file, file.parent.stat().st_uid, -1, follow_symlinks=False)
    summary = asdict(found) | asdict(losses)
    if losses.log_problem:
        sentence = f"the last acknowledged writes may be missing, which are only in the log beside {source}"
        click.echo(f"sns: {sentence}: {losses.log_problem}", err=True)
    if losses.incomplete_tables:
        if losses.wrong_pages:
            click.echo(f"sns: pages with a wrong checksum: {losses.wrong_pages:,}", err=True)
        for table, estimate in losses.estimated.items():
            if estimate is None:
                click.echo(f"sns: saved {summary[table]:,} {table}; no estimate of the loss is possible", err=True)
            else:
                click.echo(f"sns: saved {summary[table]:,} of about {estimate:,} {table}", err=True)
        if losses.rebuilt_users:
            click.echo(f"sns: rebuilt {losses.rebuilt_users:,} of the users from their posts and follows", err=True)
        lost = ", ".join(losses.incomplete_tables)
        click.echo(f"sns: rows of {lost} may be lost or changed; see 'Corrupt backups' in docs/recovery.md", err=True)
    return summary
