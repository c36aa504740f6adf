"""Authors and operators delete posts, on all masters. test_releases.py has deletions after an upgrade."""

import asyncio
import os
import sys

import pytest

from tests.integration.checks import digests_agree
from tinysns.client import Client, Definite
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 3}


async def posted(client: Client, author: str, follower: str) -> int:
    """Let the follower get the posts a, b and c. Return the position of b."""
    session = client.session()
    for user in (author, follower):
        await session.login(user)
    await session.follow(follower, author)
    return await session.post(author, ["a", "b", "c"]) + 1


async def texts(client: Client, follower: str, master: str = "") -> list[str]:
    return [post.text for post in await client.history(follower, only=[master] if master else ())]


async def test_a_deleted_post_is_gone_on_all_masters_even_after_a_restart(service: LocalCluster, tag: str) -> None:
    ann, bob = tag + "ann", tag + "bob"
    async with service.client() as client:
        position = await posted(client, ann, bob)
        assert not await client.user(bob).delete_post(position), "it is the post of another author"
        assert await client.user(ann).delete_post(position)
        assert [post.text for post in (await client.author_page(ann)).posts] == ["c", "a"]
        service.kill_master(await service.leader())
        for master in service.client_masters.values():
            assert await texts(client, bob, master) == ["a", "c"]
        for missing in (position, 0, (1 << 64) - 1):
            assert not await client.user(ann).delete_post(missing)
        with pytest.raises(Definite, match="nobody"):
            await client.user("nobody").delete_post(position)
    await digests_agree(service)


async def test_each_deletion_is_reported_through_a_kill_of_the_leader(service: LocalCluster, tag: str) -> None:
    leader = await service.leader()
    async with service.client() as client:
        ann = client.user(tag + "ann")
        await ann.login()
        first = await ann.post(["x"] * 200)
        positions = iter(range(first, first + 200))

        async def delete() -> None:
            for position in positions:
                assert await ann.delete_post(position)
                if position == first + 70:
                    service.kill_master(leader)

        await asyncio.gather(*(delete() for _ in range(20)))
        assert (await ann.author_page()).posts == ()
    await service.ready()
    await digests_agree(service)


async def test_a_registered_author_needs_the_token_and_an_operator_does_not(service: LocalCluster, tag: str) -> None:
    ann, bob = tag + "ann", tag + "bob"
    routers, options = service.client_routers, {"ca": service.ca, "limits": HOWEVER_SLOW}
    async with service.client() as anyone:
        position = await posted(anyone, ann, bob)
        await anyone.session().register(ann, "secret")
        with pytest.raises(Definite, match="registered"):
            await anyone.user(ann).delete_post(position)
        async with Client(routers, token="secret", **options) as author:
            assert await author.user(ann).delete_post(position)
        async with Client([service.router], to_master=service.to_master, limits=HOWEVER_SLOW) as operator:
            assert await operator.user(ann).delete_post(position + 1)
        assert await texts(anyone, bob) == ["a"]


async def test_a_post_is_deleted_while_a_voter_is_down(service: LocalCluster, tag: str) -> None:
    ann, bob = tag + "ann", tag + "bob"
    service.kill_host("h3")
    async with service.client() as client:
        assert await client.user(ann).delete_post(await posted(client, ann, bob))
        service.revive("h3")
        await service.ready()
        assert await texts(client, bob, service.client_masters["h3"]) == ["a", "c"]


async def test_the_command_deletes_a_post_once(service: LocalCluster, tag: str) -> None:
    async with service.client() as client:
        position = await posted(client, tag + "ann", tag + "bob")
    for status in (0, 1):
        command = (sys.executable, "-m", "tinysns.cli", "delete", tag + "ann", str(position))
        sns = await asyncio.create_subprocess_exec(*command, env=os.environ | {"SNS_ROUTERS": service.router})
        assert await sns.wait() == status
