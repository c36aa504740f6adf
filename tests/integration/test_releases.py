"""A cluster goes on with the data that an earlier release left."""

from collections.abc import Callable

import pytest

from tests.integration.checks import digests_agree
from tests.storage import releases
from tinysns.client import Client, Definite
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster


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
    service = make_service(len(releases.HOSTS) - readers, readers=readers)
    releases.unpack(release, service.folder)
    service.start()
    await service.ready()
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
        if members := releases.members(release):
            for host in service.names:
                master = await service.master_status(host, 60.0)
                assert (list(master.voters), list(master.learners), master.next_node) == members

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
