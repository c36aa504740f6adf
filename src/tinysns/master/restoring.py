"""Restore a backup into a new cluster, on hosts that may hold the data of another one.

A restore has phases, each on all hosts before the next begins. So an interrupted restore can continue:

    prepare   check the backup, and copy it to the disk of this host        the old masters may still serve
    replace   move the old data to replaced-<its id>/, and invite the host  no master runs
    confirm   create a log that starts after the backup (founding.py)       no master runs
    end       remove the prepared copy                                      the new cluster serves

The new cluster has its own id, so it rejects an old member that comes back later (ARCHITECTURE.md, rule 13). Old data
is moved, never deleted. Data with users is moved only if the operator names its cluster.
"""

import json
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

import apsw

from tinysns.master import founding
from tinysns.master.lock import hold_lock
from tinysns.master.member_data import ROLLED_BACK
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import MasterSettings
from tinysns.storage import backups
from tinysns.storage.disk import replace_durably, sync_folder
from tinysns.storage.layout import database_in_force
from tinysns.storage.recovery import checked_log
from tinysns.storage.schema import StateError, connect, connect_unchanging, read_applied_index, read_retention

_UNREADABLE = (StateError, apsw.Error, OSError, UnicodeDecodeError)  # SQLite's message can quote a corrupt schema


@dataclass(frozen=True, slots=True)
class HostData:
    """The content of a host's data folder."""

    state: str  # from founding.status, or "damaged"
    cluster_id: str
    users: int  # -1: the state cannot be read
    applied_index: int
    plan: backups.RestorePlan | None


def host_data(settings: MasterSettings) -> HostData:
    """Return the content of the data folder. The master may be running."""
    try:
        state, cluster_id = founding.status(settings)
    except CannotStart:  # not an error here: a restore replaces damaged files
        state, cluster_id = "damaged", "unknown"
    return HostData(state, cluster_id, *_extent(settings.data / "state"), backups.plan(settings.data))


def count_posts(settings: MasterSettings) -> dict[str, int]:
    """Return the number of stored `posts`, or -1 if they cannot be read, and their `limit_posts` if it can."""
    found = {"posts": -1}
    with suppress(*_UNREADABLE):
        if (path := database_in_force(settings.data / "state")) is None:
            return {"posts": 0}
        with checked_log(path), closing(connect(path, read_only=True)) as database:
            found["posts"] = database.execute("SELECT count(*) FROM posts").get
            found["limit_posts"] = read_retention(database)[-1]
    return found


def compare_tokens(settings: MasterSettings) -> dict[str, int] | None:
    """Count the names that the prepared backup gives an `older` token, and those whose registration is `lost`.

    Return None unless this host has readable old data with users. The master may be running.
    """
    now = host_data(settings)
    if now.plan is None or now.plan.cluster_id == now.cluster_id or now.users <= 0:
        return None
    with suppress(*_UNREADABLE):
        path = database_in_force(settings.data / "state")
        assert path is not None
        with (
            checked_log(path),
            closing(connect(path, read_only=True)) as current,
            closing(connect_unchanging(backups.prepared_database(settings.data))) as backup,
        ):
            older = kept = 0
            for name, token in backup.execute("SELECT name, token_sha256 FROM accounts"):
                newer = current.execute("SELECT token_sha256 FROM accounts WHERE name = ?", (name,)).get
                older, kept = older + (newer != token), kept + (newer is not None)
            return {"older": older, "lost": current.execute("SELECT count(*) FROM accounts").get - kept}
    return None


def prepare(settings: MasterSettings, backup: Path, cluster_id: str, begin_index: int) -> None:
    """Prepare the backup. Raise StateError, or CannotStart if `replace` could not move the old data."""
    for folder in (settings.data / "log", settings.data / "state"):
        if folder.is_mount():
            raise CannotStart(
                f"{folder} is a mount point, which a restore cannot move; stop this slave, and move its files to the"
                " disk of the data folder"
            )
    backups.prepare(settings.data, backup, cluster_id, begin_index)


def replace(settings: MasterSettings, named: str) -> None:
    """Move the old data away, and invite this host into the prepared cluster. Do nothing if this was done before.

    `named`: the id of the cluster that may be replaced. Raise CannotStart if no backup was prepared, or if the host has
    users of another cluster.
    """
    with hold_lock(settings.runtime / "master.lock"):
        now = host_data(settings)
        if now.plan is None:
            raise CannotStart(f"no backup was prepared in {settings.data}; run ansible-playbook playbooks/restore.yml")
        if now.cluster_id == now.plan.cluster_id:
            return
        if now.users and now.cluster_id != named:
            raise CannotStart(
                f"{settings.name} holds the data of cluster {now.cluster_id}; confirm with restore_replaces"
            )
        # Move the log first: without it, the old member can neither start nor vote. Move cluster.json last: without it,
        # the invitation takes effect.
        old = settings.data / f"replaced-{now.cluster_id or 'unknown'}"
        old.mkdir(exist_ok=True)
        _move(settings.data / "log", old)
        _move(settings.data / "state", old)
        _move(settings.data / ROLLED_BACK, old)
        replace_durably(settings.data / "invitation.json", json.dumps({"cluster_id": now.plan.cluster_id}))
        _move(settings.data / "cluster.json", old)


def _move(path: Path, folder: Path) -> None:
    if path.exists():
        path.rename(folder / path.name)
        sync_folder(folder)
        sync_folder(path.parent)


def _extent(folder: Path) -> tuple[int, int]:
    """Return the number of users and the applied index of the current state; (-1, 0) if it cannot be read."""
    try:
        path = database_in_force(folder)
        if path is None:
            return 0, 0
        with checked_log(path), closing(connect(path, read_only=True)) as database:
            return int(database.execute("SELECT count(*) FROM users").get), read_applied_index(database)
    except _UNREADABLE:
        return -1, 0
