"""The calls of the library that a web site needs, on real masters."""

import asyncio
import math
import os
import pickle
import signal
from collections.abc import AsyncIterator
from dataclasses import replace

import pytest

from tests.waiting import until
from tinysns.client import Client, Definite, DeletedPost, Indefinite, Reason, SnsError, Timeline, User
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.service.timelines.opening import FIRST_PAGE_POSTS

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 3, "settings": {"slave": {"silence_seconds": 600.0}}}
SECONDS = 120.0


@pytest.fixture
async def client(service: LocalCluster) -> AsyncIterator[Client]:
    async with service.client() as client:
        yield client


@pytest.fixture
async def users(client: Client, tag: str) -> tuple[User, User]:
    """ann, and bob who follows her."""
    ann, bob = client.user(f"{tag}ann"), client.user(f"{tag}bob")
    await asyncio.gather(ann.login(), bob.login())
    await bob.follow(ann.name)
    return ann, bob


async def events(timeline: Timeline, count: int) -> list[tuple[int, bool]]:
    return [(post.position, post.deleted) for post in [await timeline.get(SECONDS) for _ in range(count)]]


@pytest.mark.parametrize("start", [{"from_now": True}, {"newest": 1}])
async def test_the_cursor_of_an_open_timeline_continues_it(users: tuple[User, User], start: dict) -> None:
    ann, bob = users
    await ann.post(["a", "b"])
    async with bob.timeline(**start) as first:
        last = await ann.post("c")
        async with bob.timeline(first.cursor) as second:
            for text in "bc" if "newest" in start else "c":
                assert (await anext(first)).text == (await anext(second)).text == text
            assert first.cursor == second.cursor == last


async def test_deletions_come_after_their_posts_and_only_to_timelines_that_ask(
    client: Client, users: tuple[User, User], tag: str
) -> None:
    (ann, bob), stranger = users, client.user(f"{tag}cem")
    await stranger.login()
    async with bob.timeline(deletions=True) as asking, bob.timeline() as plain:
        first = await ann.post(["a", "b"])
        assert await events(asking, 2) == await events(plain, 2) == [(first, False), (first + 1, False)]
        await stranger.delete_post(await stranger.post("not followed"))
        await ann.delete_post(first)
        assert await asking.get(SECONDS) == DeletedPost(first, ann.name, "", 0)
        assert asking.cursor == first + 1
        last = await ann.post("c")
        assert await events(asking, 1) == await events(plain, 1) == [(last, False)]


async def test_deletions_are_neither_lost_nor_repeated_when_a_timeline_moves(
    service: LocalCluster, client: Client, users: tuple[User, User]
) -> None:
    ann, bob = users
    first = await ann.post(["a", "b", "c"])
    await ann.delete_post(first)  # while no timeline is open
    host = next(name for name in service.names if name != "h1")
    async with client.timeline(bob.name, first + 2, deletions=True, only=[service.client_masters[host]]) as timeline:
        assert await events(timeline, 1) == [(first, True)]
        service.kill_host(host)
        await ann.delete_post(first + 1)
        service.revive_host(host)
        assert await events(timeline, 1) == [(first + 1, True)]
        last = await ann.post("d")
        assert await events(timeline, 1) == [(last, False)]


@pytest.mark.parametrize("earlier_posts", [0, 3 * FIRST_PAGE_POSTS])
async def test_a_cursor_does_not_pass_a_deletion_that_is_still_to_come(
    users: tuple[User, User], earlier_posts: int
) -> None:
    ann, bob = users
    shown = await ann.post("shown")
    await ann.post_all(["earlier"] * earlier_posts)
    await ann.delete_post(shown)
    await ann.post("later")
    last, has_deletion = await ann.post("last"), False
    async with bob.timeline(shown, deletions=True) as timeline:
        while timeline.cursor < last:
            has_deletion |= await events(timeline, 1) == [(shown, True)]
    assert has_deletion, "a timeline that continues from this cursor would not report it"


async def test_one_post_is_read_by_its_position(client: Client, users: tuple[User, User]) -> None:
    ann, bob = users
    first = await ann.post(["a", "b"])
    assert (await client.get_post(ann.name, first + 1)).text == (await ann.author_page()).posts[0].text == "b"
    await ann.delete_post(first)
    assert [await ann.get_post(position) for position in (0, 1, first, 2**64 - 1)] == [None] * 4
    assert await bob.get_post(first + 1) is None


async def test_a_post_with_a_key_takes_effect_once_after_a_timeout_in_any_client(
    service: LocalCluster, users: tuple[User, User]
) -> None:
    ann, bob = users
    async with service.client(replace(HOWEVER_SLOW, deadline_seconds=0.5)) as impatient:
        await until(lambda: impatient.connected)  # a post that was never sent fails with Definite
        pids = [service.master_pid(name) for name in service.names]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        try:
            with pytest.raises(Indefinite) as raised:
                await impatient.user(ann.name).post("once", key="k")
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)
    assert raised.value.reason is Reason.UNKNOWN_OUTCOME
    (position,) = set(await asyncio.gather(*(ann.post("once", key="k") for _ in range(3))))
    assert await ann.post("once", key="another") > position == await ann.post("once", key="k")
    assert [post.text for post in await bob.history()] == ["once", "once"]


async def test_a_new_name_goes_to_one_caller_who_can_repeat_the_call(
    client: Client, users: tuple[User, User], tag: str
) -> None:
    (ann, _), name, tokens = users, f"{tag}new", [f"token{n}" for n in range(8)]
    results = await asyncio.gather(*(client.user(name).register(t, new=True) for t in tokens), return_exceptions=True)
    (token,) = (token for token, result in zip(tokens, results, strict=True) if not isinstance(result, SnsError))
    assert {result.reason for result in results if isinstance(result, SnsError)} == {Reason.NAME_TAKEN}
    await client.user(name).register(token, new=True)
    await client.user(name, token=token).register(token, new=True)
    await client.user(name, token=token).post("mine")
    for taken in (name, ann.name):
        with pytest.raises(Definite) as raised:
            await client.user(taken).register("late", new=True)
        assert raised.value.reason is Reason.NAME_TAKEN
    await ann.post("still free for all")


async def test_followers_are_public_and_errors_have_reasons(client: Client, users: tuple[User, User]) -> None:
    ann, bob = users
    await ann.register("secret")
    assert (await client.followers_page(ann.name)).users == (bob.name,)
    assert (await client.following_page(ann.name, count=True)).total == 0
    assert bob.name in (await client.list(ann.name)).followers
    session = client.session()
    calls = {
        Reason.DENIED: [client.timeline_page(ann.name), client.history(ann.name), session.post(ann.name, "x")],
        Reason.UNKNOWN_USER: [client.followers_page("nobody"), client.list("nobody"), bob.follow("nobody")],
        Reason.ALREADY_FOLLOWING: [bob.follow(ann.name)],
        Reason.CURSOR_AHEAD: [bob.timeline(2**63).open()],
        Reason.INVALID: [
            *(bob.post(text) for text in ({"text": "hi"}, b"hi", 5, None, ["hi", 5], "", "x" * 70_000)),
            *(bob.post_all(texts) for texts in ({"text": "hi"}, [b"hi"], [{"text": "hi"}])),
            *(bob.follow(name) for name in (None, ["ann"], "a b")),
            *(bob.timeline(cursor).open() for cursor in (-1, "5", 1.5)),
            *(bob.post("hi", key=key) for key in (5, 0, b"")),
            bob.timeline().get(math.nan),
            bob.get_post("5"),
        ],
    }
    for reason, failing in calls.items():
        for call in failing:
            with pytest.raises(Definite) as raised:
                await call
            assert pickle.loads(pickle.dumps(raised.value)).reason is reason, raised.value
    assert (await bob.author_page()).posts == ()
