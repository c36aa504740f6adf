"""Real servers create only names that the playbooks know, and leave the files of others in their folders."""

import asyncio
import contextlib
import os
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from plugins.plugin_utils import own_names
from tests.integration.traffic import Traffic
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = pytest.mark.cluster

NEW_CLUSTER = "4e0c0483-416a-53e1-907a-ad9dd0d8e642"
OLD_CLUSTER = NEW_CLUSTER.replace("4", "5")
OTHERS = ("backup.db", "log/notes", "state/notes", "state/0/notes", "restoring/notes")
SHORT_LOG = {"keep_entries": 10, "compact_every_entries": 20}


@contextlib.contextmanager
def unknown_names(service: LocalCluster) -> Iterator[set[str]]:
    """Collect the names that the list lacks during the block. A kill can leave even one that exists for a moment."""
    found: set[str] = set()
    done = threading.Event()

    def look() -> None:
        for host in service.names:
            for kind, folder in (("data", "data"), ("runtime", "run")):
                found.update(own_names.entries(kind, service.folder / host / folder).others)

    def watch() -> None:
        while not done.wait(0.02):
            look()

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield found
    finally:
        done.set()
        watcher.join()
    look()


def sns(service: LocalCluster, host: str, *words: str | Path) -> None:
    environment = os.environ | {"SNS_CONFIG": str(service.folder / host / "client.toml")}
    subprocess.run((sys.executable, "-m", "tinysns.cli", *words), env=environment, check=True)


async def test_starts_kills_snapshots_backups_and_a_restore_leave_only_listed_names(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service(settings={"master": {"consensus": SHORT_LOG}})
    service.start()
    await service.ready()
    host = service.names[0]
    data = service.folder / host / "data"
    with unknown_names(service) as unknown:
        for name in OTHERS:
            (data / name).parent.mkdir(exist_ok=True)
            (data / name).write_text("mine")
        async with Traffic(service) as traffic:
            await traffic.leave_behind(host)
            service.revive_host(host)

            async def has_snapshot() -> bool:
                return (data / "state/current").read_text() != "0\n"

            await until(has_snapshot, "the host has installed a snapshot")
            service.kill_master(await service.leader())
            await traffic.goes_on()
        backup = service.folder / "saved.db"
        await asyncio.to_thread(sns, service, host, "backup", data / "saved.db")
        (data / "saved.db").rename(backup)
        for name in service.names:
            service.kill_host(name)
        identity = data / "cluster.json"
        identity.write_text(identity.read_text().replace('"local"', f'"{OLD_CLUSTER}"'))  # as a deploy names it
        upload = shutil.copyfile(backup, data / ".tinysns-upload")
        sns(service, host, "restore", "prepare", "--cluster", NEW_CLUSTER, upload)
        sns(service, host, "restore", "replace", "--cluster", OLD_CLUSTER)
        for phase in ("confirm", "end"):
            sns(service, host, "restore", phase)
    left = ["backup.db", "restoring/notes", *(f"replaced-{OLD_CLUSTER}/{name}" for name in OTHERS[1:4])]
    assert unknown - {"saved.db", *OTHERS} == set(left[2:])
    assert own_names.remove("data", data) == (True, sorted(data / name for name in left))
    assert {(data / name).read_text() for name in left} == {"mine"}
