"""A cluster goes on with the data that an earlier release left."""

import asyncio
import sqlite3
from collections.abc import Callable
from contextlib import closing

import pytest

from tests.integration.checks import digests_agree
from tests.integration.older_master import OLDER, OLDER_MASTER
from tests.storage import releases
from tinysns.client import Client, Definite, UpgradeNeeded
from tinysns.client._links import retrying
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster, until
from tinysns.operators import members
from tinysns.storage.layout import database_in_force

pytestmark = pytest.mark.cluster

# These releases did not store their limit. They can hold far more posts than it, if it was set late.
LIMITS = {"0.1.1": 100, "0.2.0": 100}


async def limit_is_stored(service: LocalCluster, limit: int) -> None:
    def stored(host: str) -> int:
        with closing(sqlite3.connect(database_in_force(service.folder / host / "data/state"))) as database:
            return database.execute("SELECT limit_posts FROM meta").fetchone()[0]

    async def on_all() -> bool:
        return all(stored(host) == limit for host in service.names)

    await until(on_all, f"all masters have stored the limit {limit}")


async def check_that_only_its_token_opens(name: str, user: releases.User, service: LocalCluster) -> None:
    def with_token(token: str) -> Client:
        return Client(service.client_routers, ca=service.ca, token=token, limits=HOWEVER_SLOW)

    async with with_token(user.token) as owner:
        assert (await owner.list(name), await owner.history(name)) == (user.listing, user.timeline)
    for token in ("", *user.former_tokens):
        async with with_token(token) as stranger:
            with pytest.raises(Definite, match=f"'{name}' is registered"):
                await stranger.history(name)


@pytest.mark.parametrize("release", releases.RELEASES)
async def test_data_of_an_earlier_release_is_served_whole(
    release: str, make_service: Callable[..., LocalCluster]
) -> None:
    readers = releases.READERS.get(release, 0)
    settings = {"master": {"retention_posts": LIMITS.get(release, 0)}}
    service = make_service(len(releases.HOSTS) - readers, readers=readers, settings=settings)
    releases.unpack(release, service.folder)
    service.start()
    await service.ready()
    if release in LIMITS:
        await limit_is_stored(service, LIMITS[release])
    users = releases.users(release)
    async with service.client() as client:
        for name, user in users.items():
            if user.token:
                await check_that_only_its_token_opens(name, user, service)
            else:
                assert (await client.list(name), await client.history(name)) == (user.listing, user.timeline)
        for author, posts in releases.posts_by_author(release).items():
            assert list((await client.author_page(author, limit=1000, forwards=True)).posts) == posts
        await digests_agree(service)
        if listed := releases.members(release):
            for host in service.names:
                master = await service.master_status(host, 60.0)
                assert (list(master.voters), list(master.learners), master.next_node) == listed

        session = client.session()
        await session.login("newcomer")
        await session.follow("newcomer", "u3")
        await session.post("u3", ["written by this release"])
        (new,) = await client.history("newcomer")
        assert (new.author, new.text) == ("u3", "written by this release")

        restarted = await service.leader()
        service.kill_master(restarted)
        await service.ready()
        timeline = users["u1"].timeline  # u1 follows u3
        assert await client.history("u1", only=(service.client_masters[restarted],)) == [*timeline, new]
        await digests_agree(service)

        if release >= "0.3.0":
            service.kill_host("h2")
        assert await client.delete_post("u3", new.position)


async def test_data_of_0_2_0_needs_all_voters_for_a_deletion_until_its_level_rises(
    make_service: Callable[..., LocalCluster], monkeypatch: pytest.MonkeyPatch
) -> None:
    service = make_service(len(releases.HOSTS), run_master=OLDER_MASTER)
    releases.unpack("0.2.0", service.folder)
    service.start()
    await service.ready()
    leader = await service.leader()
    standby = next(name for name in reversed(service.names) if name != leader)
    first, second, *_ = (post for post in releases.users("0.2.0")["u1"].timeline if post.author == "u3")

    async def raise_level() -> None:
        await members.raise_level([service.router], 120, service.to_master)

    async with service.client() as client:
        (service.folder / standby / OLDER).touch()
        with pytest.raises(UpgradeNeeded, match=standby):
            await client.delete_post(first.author, first.position)
        with pytest.raises(Definite, match=f"{standby} runs an older release"):
            await raise_level()
        (service.folder / standby / OLDER).unlink()

        service.stop_slave(standby)
        async with service.client() as hasty:
            monkeypatch.setattr(retrying, "_WAITING_SHARE", 0.0)
            with pytest.raises(Definite, match=f"{standby} does not answer"):
                await hasty.delete_post(first.author, first.position)
            with pytest.raises(Definite, match=f"{standby} does not answer"):
                await raise_level()
            monkeypatch.undo()
        assert first in await client.history("u1")
        deleting = asyncio.ensure_future(client.delete_post(first.author, first.position))
        service.revive(standby)
        assert await deleting

        await raise_level()
        service.stop_slave(standby)
        assert await client.delete_post(second.author, second.position)
