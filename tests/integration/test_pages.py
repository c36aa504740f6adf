"""Pages through the library and through `sns`, on a real cluster and on servers that have no pages."""

import asyncio
import json

import click
import pytest
from click.testing import CliRunner

from tests.client.double import Cluster
from tests.waiting import until
from tinysns.cli import client_config, completing, paging
from tinysns.cli.__main__ import main
from tinysns.cli.shell import name_cache
from tinysns.client import BlockingClient, Client, CursorAhead, Definite, PostPage, UpgradeNeeded, UserPage
from tinysns.domain.writes import Follow, Login
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster

pytestmark = pytest.mark.cluster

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


@pytest.fixture
def sns(monkeypatch: pytest.MonkeyPatch, tmp_path):
    """Runs a command line against a router, with pages of two posts or names."""
    monkeypatch.setattr(client_config, "CONFIG", tmp_path / "client.toml")
    monkeypatch.setattr("tinysns.client.client.Limits", lambda: HOWEVER_SLOW)
    monkeypatch.setattr(paging, "MAX_PAGE_POSTS", 2)
    monkeypatch.setattr(paging, "MAX_PAGE_USERS", 2)
    return lambda router, line, **more: asyncio.to_thread(CliRunner().invoke, main, f"{line} --router {router}", **more)


@pytest.fixture
async def fans(service: LocalCluster, tag: str) -> list[str]:
    """Five users who follow the user `tag`. It follows the first of them, and has posted 0 to 4."""
    fans = [f"{tag}{name}" for name in ("a", "b1", "b2", "b3", "c")]
    async with service.client() as client:
        session = client.session()
        await asyncio.gather(*map(session.login, (tag, *fans)))
        await asyncio.gather(session.follow(tag, fans[0]), *(session.follow(fan, tag) for fan in fans))
        await session.post(tag, list("01234"))
    return fans


async def test_sns_reads_posts_in_both_directions(service: LocalCluster, sns, tag: str, fans: list[str]) -> None:
    async def shown(line: str) -> tuple[str, str]:
        """The texts, and the option that continues after them."""
        result = await sns(service.router, line)
        assert result.exit_code == 0, result.output
        return "".join(line[-1] for line in result.stdout.splitlines()), result.stderr.rpartition(" ")[2].strip()

    for command in (f"posts {tag}", f"timeline {fans[0]}"):
        posts, option = await shown(f"{command} --newest-first --limit 3")
        assert (posts, await shown(f"{command} {option}")) == ("432", ("10", ""))
    posts, option = await shown(f"posts {tag} --limit 3")
    assert (posts, await shown(f"posts {tag} {option}")) == ("012", ("34", ""))
    assert await shown(f"posts {fans[0]}") == ("", "")
    as_json = [(await sns(service.router, f"{line} --json")).stdout for line in (f"posts {tag}", f"timeline {fans[0]}")]
    assert as_json[0] == as_json[1] != ""
    for wrong in (f"posts {tag} --after 1 --before 9", f"timeline {tag} --follow --newest-first"):
        assert (await sns(service.router, wrong)).exit_code == 2


async def test_sns_lists_names_from_several_pages(service: LocalCluster, sns, tag: str, fans: list[str]) -> None:
    async def printed(line: str) -> str:
        result = await sns(service.router, line)
        assert result.exit_code == 0, result.output
        return result.stdout

    assert (await printed(f"followers {tag}")).splitlines() == fans
    assert (await printed(f"following {tag}")).splitlines() == fans[:1]
    assert (await printed(f"users --prefix {tag}b --after {tag}b1")).splitlines() == fans[2:4]
    assert json.loads(await printed(f"followers {tag} --limit 3 --json")) == {"users": fans[:3], "more": True}
    assert (await printed(f"followers {tag} --count"), await printed("users --prefix none")) == ("5\n", "")
    assert json.loads(await printed(f"users --prefix {tag}b --count --json")) == {"total": 3}
    async with service.client() as client:
        assert await paging.listing(client, tag) == await client.list(tag)


async def test_completion_fetches_only_names_with_the_typed_prefix(
    service: LocalCluster, tag: str, fans: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(completing, "_ANSWER_SECONDS", 60.0)
    monkeypatch.setenv("SNS_ROUTERS", service.client_routers[0])
    monkeypatch.setenv("SNS_CA", str(service.ca))
    for typed, expected in ((f"{tag}b", fans[1:4]), ("no name\udcff", [])):
        assert await asyncio.to_thread(completing.users, click.Context(main), None, typed) == expected
    monkeypatch.setattr(completing, "_MAX_NAMES", 2)
    assert await asyncio.to_thread(completing.users, click.Context(main), None, f"{tag}b") == [], "too many names match"
    monkeypatch.setattr(name_cache, "_MAX_NAMES", 3)
    async with service.client() as client:
        names = name_cache.Names(client, tag)
        await until(lambda: names.after("UNFOLLOW", tag) == fans[:1])
        assert not names.after("FOLLOW", tag), "too many names match"
        await until(lambda: names.after("FOLLOW", f"{tag}b") == fans[1:4])
        assert names.after("FOLLOW", f"{tag}b2") == [fans[2]]
        await names.close()


async def test_commands_ask_for_an_upgrade_of_servers_without_pages(sns) -> None:
    async with Cluster() as cluster:
        cluster.write(Login("ann"), Login("bob"), Follow("bob", "ann"))
        cluster.is_older = True
        (router,) = cluster.router_addresses
        for line in ("list bob", "users", "posts ann", "timeline bob --newest-first"):
            result = await sns(router, line)
            assert (result.exit_code, "upgrade" in result.stderr) == (1, True)


async def test_the_library_says_when_the_servers_have_no_pages() -> None:
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=HOWEVER_SLOW) as client:
        cluster.is_older = True
        for call in (client.timeline_page("ann"), client.users_page()):
            with pytest.raises(UpgradeNeeded, match="too old"):
                await call
