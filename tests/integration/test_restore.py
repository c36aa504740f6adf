"""Clients of an old cluster that was lost can go on with the restored one."""

import asyncio
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tinysns.client import ReloadNeeded
from tinysns.local.local_cluster import LocalCluster
from tinysns.master import founding, restoring
from tinysns.runtime.settings import MasterSettings, load
from tinysns.storage import backups

pytestmark = pytest.mark.cluster


async def restore_on_a_new_disk(service: LocalCluster, backup: Path, cluster_id: str) -> None:
    service.kill_host("h1")
    host = load(service.folder / "h1/master.toml", MasterSettings)
    shutil.rmtree(host.data)
    host.data.mkdir()
    restoring.prepare(host, Path(shutil.copy(backup, host.data)), cluster_id, 0)
    restoring.replace(host, "")
    founding.confirm(host)
    backups.end(host.data)
    service.revive_host("h1")
    await service.ready()


async def test_a_restore_reuses_no_position_and_forgets_no_key(make_service: Callable[..., LocalCluster]) -> None:
    service = make_service(hosts=1)
    state, young, nightly = (service.folder / name for name in ("h1/data/state", "young.db", "nightly.db"))
    later = service.folder / "later.db"
    service.start()
    await service.ready()
    await asyncio.to_thread(backups.make, state, young, 0, 0)
    await restore_on_a_new_disk(service, young, "aged")  # which gives it a long log
    async with service.client() as client:
        ann, bob = client.user("ann"), client.user("bob")
        await ann.login(), await bob.login(), await bob.follow("ann")
        saved = await ann.post("saved", key="once")
        await asyncio.to_thread(backups.make, state, nightly, saved >> 16, 60)
        lost = [await ann.post(f"lost {n}") for n in range(20)]
    await restore_on_a_new_disk(service, nightly, "restored")
    async with service.client() as client:
        ann, bob = client.user("ann"), client.user("bob")
        assert await ann.post("saved", key="once") == saved
        fresh = [await ann.post(f"new {n}") for n in range(30)]
        assert [post.position for post in await bob.history(lost[-1])] == fresh
        assert [await ann.delete_post(position) for position in lost] == [False] * len(lost)
        assert [post.position for post in await bob.history()] == [saved, *fresh]
        assert (await bob.timeline(saved, deletions=True).get(60)).position == fresh[0]
        assert (await bob.timeline(lost[0]).get(60)).position == fresh[0]
        await asyncio.to_thread(backups.make, state, later, fresh[-1] >> 16, 60)
        lost_again = await ann.post("lost again")
    await restore_on_a_new_disk(service, later, "restored-again")
    async with service.client() as client:
        bob = client.user("bob")
        for cursor in (lost[0], lost[-1], lost_again):
            with pytest.raises(ReloadNeeded, match="restored from a backup"):
                await bob.timeline(cursor, deletions=True).open()
        for cursor in (saved, fresh[-1], (await bob.timeline_page()).timeline_cursor):
            (await bob.timeline(cursor, deletions=True).open()).close()
