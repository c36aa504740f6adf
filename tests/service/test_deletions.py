"""Deletions reach a timeline through the hub or through pages, and no cursor passes one."""

import asyncio
import random
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.service.test_hub import World
from tests.storage.logs import item_entry
from tinysns.domain import levels
from tinysns.domain.positions import end_of, position_at
from tinysns.domain.writes import Deletion, Follow, Login, Post, Unfollow
from tinysns.service.timelines.feed import Feed
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.wire.v1.sns_pb2 import Posts, TimelineRequest


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    world = World(tmp_path / "state")
    world.apply_and_notify(*map(Login, ("ann", "bob", "cem")), Follow("bob", "ann"), Follow("bob", "cem"))
    yield world
    world.close()


def post(world: World, author: str, count: int = 1) -> range:
    """Apply posts, and return their positions."""
    world.apply(Post(author, ("text",) * count))
    first = position_at(world.state.applied_index, 0)
    return range(first, first + count)


def delete(world: World, *positions: int) -> None:
    """Apply one log entry that deletes these posts of "ann"."""
    index = world.state.applied_index + 1
    world.state.apply([(index, b"".join(item_entry(index, Deletion("ann", at))[1] for at in positions))], index)


async def next_message(feed: Feed) -> Posts:
    while not isinstance(news := (await asyncio.wait_for(feed.next(), 60))[1], Delivery):
        pass
    return Posts.FromString(news.serialised())


async def open_live(feed: Feed, **fields: int) -> list[Posts]:
    """Open a timeline of "bob", and return its messages until it has caught up."""
    feed.open(1, TimelineRequest(user="bob", deletions=True, quiet=True, **fields), b"")
    messages = [await next_message(feed)]
    while not messages[-1].caught_up:
        messages.append(await next_message(feed))
    return messages


async def events_until_now(world: World, feed: Feed) -> list[int]:
    """Return the positions of the next posts, and those of deletions as negative numbers."""
    (end,) = post(world, "cem")
    world.notify()
    events = list[int]()
    while end not in events:
        message = await next_message(feed)
        events += [-one.position for one in message.deleted] + [one.position for one in message.posts]
    return events[:-1]


@pytest.mark.parametrize("unfollows", ["before the opening", "while live"])
async def test_after_an_unfollow_a_deletion_comes_before_later_posts(world: World, unfollows: str) -> None:
    (seen,) = post(world, "ann")
    with world.timelines.feed(None) as feed:
        if unfollows == "while live":
            await open_live(feed)
        world.apply_and_notify(Unfollow("bob", "ann"))
        if unfollows == "before the opening":
            await open_live(feed)
        delete(world, seen, *post(world, "ann"))
        assert await events_until_now(world, feed) == [-seen]


async def test_live_deletions_keep_their_place_among_posts_and_need_no_query(world: World) -> None:
    with world.timelines.feed(None) as feed:
        await open_live(feed)
        world.reads.asked.clear()
        first, second = post(world, "ann", 2)
        delete(world, second)
        (third,) = post(world, "ann")
        delete(world, first)
        assert await events_until_now(world, feed) == [first, second, -second, third, -first]
        assert not world.reads.asked


@pytest.mark.parametrize("start", [{}, {"newest": 5}, {"newest": 5, "backlog": True}], ids=str)
async def test_stored_deletions_come_in_pages_even_from_one_entry(world: World, start: dict[str, int]) -> None:
    positions = post(world, "ann", 1500)
    delete(world, *reversed(positions))
    (last,) = post(world, "ann")
    with world.timelines.feed(None) as feed:
        messages = await open_live(feed, after_position=positions[-1], **start)
    assert [one.position for message in messages for one in message.deleted] == [*positions]
    assert [one.position for message in messages for one in message.posts] == [last]
    assert max(len(message.deleted) for message in messages) <= 512
    assert bool(messages[0].cursor) == bool(start), "with `newest`, the library takes its start from this message"


async def test_an_open_timeline_that_falls_behind_the_kept_deletions_ends(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tinysns.storage.database.MAX_KEPT_DELETIONS", 2)
    world.state._ledger.level = levels.ALL_NUMBERED
    positions = post(world, "ann", 3)
    with world.timelines.feed(None) as feed:
        await open_live(feed)
        for position in positions:
            delete(world, position)
        world.notify_of_snapshot()
        _, news = await asyncio.wait_for(feed.next(), 60)
    assert isinstance(news, Ended)
    assert news.error.reason == "RELOAD_NEEDED"


async def test_a_search_for_deletions_ends_after_a_limited_number_of_rows(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tinysns.service.timelines.opening._MAX_SEARCHED_DELETIONS", 10)
    (shown,) = post(world, "ann")
    world.apply(Unfollow("bob", "ann"))
    for position in (*post(world, "ann", 50), shown):
        delete(world, position)
    with world.timelines.feed(None) as feed:
        messages = await open_live(feed, after_position=shown)
    assert [one.position for message in messages for one in message.deleted] == [shown]
    assert len(world.reads.asked) == 5
    assert messages[-1].cursor == end_of(world.state.applied_index), "the next resumption does not search them again"


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.usefixtures("stretches_in_odd_seeds")
async def test_no_deletion_is_lost_through_overflows_snapshots_and_resumptions(
    world: World, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr("tinysns.service.timelines.subscription.MAX_QUEUED_BYTES", 60_000)
    monkeypatch.setattr("tinysns.service.timelines.opening._MAX_SEARCHED_DELETIONS", 300 if seed > 1 else 50_000)
    monkeypatch.setattr("tinysns.service.timelines.hub.DELETIONS_PER_CURSOR", 1)
    world.hub._prunes_deletions = lambda: seed % 3 == 0
    rng = random.Random(seed)
    request = TimelineRequest(user="bob", deletions=True, after_position=1)
    is_following = True
    stored, visible, shown, deleted = set[int](), set[int](), set[int](), set[int]()

    async def read_until(end: int, max_messages: int) -> None:
        while request.after_position < end and (max_messages := max_messages - 1) >= 0:
            message = await next_message(feed)
            deleted.update(one.position for one in message.deleted)
            request.deletions_cursor = message.deletions_cursor or request.deletions_cursor
            for one in message.posts:
                assert one.position > request.after_position
                assert one.position not in deleted
                request.after_position = one.position
                shown.update([one.position] if one.author == "ann" else [])
            request.after_position = message.cursor or request.after_position

    def resume() -> None:
        feed.close(1)
        feed.open(1, TimelineRequest.FromString(request.SerializeToString()), b"")

    with world.timelines.feed(None) as feed:
        resume()
        for step in rng.choices(["post", "delete", "follow", "read", "resume", "snapshot"], [6, 5, 2, 8, 2, 1], k=80):
            if step == "post":
                positions = post(world, "ann", rng.choice([1, 3, 700]))
                stored.update(positions)
                visible.update(positions if is_following else ())
            elif step == "delete" and stored:
                chosen = rng.sample(sorted(stored), min(len(stored), rng.choice([1, 200, 600])))
                stored.difference_update(chosen)
                delete(world, *chosen)
            elif step == "follow":
                world.apply((Unfollow if is_following else Follow)("bob", "ann"))
                is_following = not is_following
            elif step == "read":
                (end,) = post(world, "cem")
                world.notify()
                await read_until(end, rng.choice([1, 2, 30]))
            elif step == "resume":
                request.deletions_cursor = rng.choice([0, request.deletions_cursor])
                resume()
            elif step == "snapshot":
                world.notify_of_snapshot()
            await asyncio.sleep(0)
        (end,) = post(world, "cem")
        world.notify()
        await read_until(end, 10_000)
    assert shown - deleted == visible & stored
    assert deleted == visible - stored
