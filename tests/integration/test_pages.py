"""Pages through the library and through `sns`, on a real cluster and on servers that have no pages."""

import asyncio

import pytest

from tests.client.double import Cluster
from tinysns.client import BlockingClient, Client, CursorAhead, Definite, PostPage, UpgradeNeeded, UserPage
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster

CLUSTER = {"hosts": 2}


def texts(page: PostPage) -> list[str]:
    return [post.text for post in page.posts]


async def test_the_library_reads_all_kinds_of_pages(service: LocalCluster, tag: str) -> None:
    ann, bob, cid = (tag + name for name in ("ann", "bob", "cid"))

    def script(client: BlockingClient) -> None:
        for user in (ann, bob, cid):
            client.login(user)
        client.post(ann, ["early"])
        client.follow(bob, ann)
        client.follow(cid, ann)
        client.post(ann, ["1", "2", "3"])
        first = client.timeline_page(bob, limit=2)
        last = client.timeline_page(bob, first.cursor, limit=2)
        assert (texts(first), first.more, texts(last), last.more) == (["3", "2"], True, ["1"], False)
        assert client.timeline_page(bob, last.cursor) == PostPage((), last.cursor, more=False)
        assert list(client.timeline_page(bob, forwards=True).posts) == client.history(bob)
        assert texts(client.author_page(ann, limit=2, forwards=True)) == ["early", "1"]
        assert texts(client.author_page(ann, first.cursor)) == ["1", "early"]
        assert client.users_page(prefix=tag, limit=2, count=True) == UserPage((ann, bob), bob, more=True, total=3)
        assert client.users_page(bob, prefix=tag) == UserPage((cid,), cid, more=False)
        assert client.followers_page(ann, bob, count=True) == UserPage((cid,), cid, more=False, total=2)
        assert client.following_page(bob).users == (ann,)
        assert client.following_page(ann, count=True) == UserPage((), "", more=False, total=0)
        with pytest.raises(CursorAhead):
            client.timeline_page(bob, 1 << 60)
        for wrong, value in (({"limit": 0}, "0"), ({"limit": 1 << 40}, "1000"), ({"cursor": -1}, "-1")):
            with pytest.raises(Definite, match=value):
                client.author_page(ann, **wrong)

    def run() -> None:
        with BlockingClient([service.router], limits=HOWEVER_SLOW) as client:
            script(client)

    await asyncio.to_thread(run)


async def test_a_string_is_one_post(service: LocalCluster, tag: str) -> None:
    def blocking() -> int:
        with BlockingClient([service.router], limits=HOWEVER_SLOW) as client:
            client.post(tag, "three")
            return client.post_all(tag, "four")

    async with service.client() as client:
        session = client.session()
        await session.login(tag)
        await session.post(tag, "one")
        assert (await session.post_all(tag, "two"), await asyncio.to_thread(blocking)) == (1, 1)
        assert texts(await client.author_page(tag, forwards=True)) == ["one", "two", "three", "four"]


async def test_the_library_says_when_the_servers_have_no_pages() -> None:
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=HOWEVER_SLOW) as client:
        for call in (client.timeline_page("ann"), client.users_page()):
            with pytest.raises(UpgradeNeeded, match=r"0\.3\.0"):
                await call
