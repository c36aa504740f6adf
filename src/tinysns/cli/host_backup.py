"""Back up and restore the data of this host, for playbooks/backup.yml and playbooks/restore.yml."""

import contextlib
import os
import pwd
from dataclasses import asdict
from pathlib import Path

import apsw
import click

from tinysns.cli.client_config import host_settings
from tinysns.master import founding, restoring
from tinysns.replication.disk_space import reserve_bytes
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import MasterSettings
from tinysns.storage import backups
from tinysns.storage.schema import StateError

_CATCH_UP_SECONDS = 60.0  # time for a standby to apply the writes acknowledged before the backup


def back_up(config: Path, file: Path, at_least_index: int) -> dict[str, object]:
    """Write a backup and return its summary. Raise click.ClickException."""
    master = host_settings(config / "master.toml", MasterSettings)
    try:
        found = backups.make(master.data / "state", file, at_least_index, _CATCH_UP_SECONDS, reserve_bytes(master))
        if os.geteuid() == 0:  # the owner of the folder fetches the file
            os.chown(file, file.parent.stat().st_uid, -1, follow_symlinks=False)
    except (StateError, OSError, apsw.Error) as e:
        raise click.ClickException(str(e)) from None
    if isinstance(found, backups.ReplayedContents) and found.log_problem:
        sentence = "the last acknowledged writes may be missing, which are only in this master's log"
        click.echo(f"sns: {sentence}: {found.log_problem}", err=True)
    return asdict(found)


def restore(config: Path, phase: str, cluster_id: str, begin_index: int, file: Path | None) -> dict[str, object]:
    """Run a phase of master/restoring.py, and describe the data of this host. Raise click.ClickException.

    If the process runs as root, it switches to the owner of the data. Its folder can belong to another user.
    """
    master = host_settings(config / "master.toml", MasterSettings)
    identities = (master.data / name for name in ("cluster.json", "invitation.json"))
    owner = next(filter(os.path.exists, identities), master.data).stat()
    if os.geteuid() == 0:
        if file is not None:
            os.chown(file, owner.st_uid, owner.st_gid)
        with contextlib.suppress(KeyError):  # the owner has no name, and so no groups
            user = pwd.getpwuid(owner.st_uid)
            os.initgroups(user.pw_name, user.pw_gid)
        os.setgid(owner.st_gid)
        os.setuid(owner.st_uid)
    try:
        if phase == "prepare" and file is not None:
            restoring.prepare(master, file, cluster_id, begin_index)
        elif phase == "replace":
            restoring.replace(master, cluster_id)
        elif phase == "confirm":
            founding.confirm(master)
        elif phase == "end":
            backups.end(master.data)
        # Counting reads a whole index, which must not prolong the phases in which the service is down.
        counted: dict[str, object] = {}
        if phase in ("look", "prepare"):
            counted = {**restoring.count_posts(master), "tokens": restoring.compare_tokens(master)}
        return asdict(restoring.host_data(master)) | {"data": str(master.data)} | counted
    except (CannotStart, StateError, OSError, apsw.Error) as e:
        raise click.ClickException(str(e)) from None
