"""The feed of a stream, pulled by the test: it decides when the stream is slow."""

import asyncio

import pytest

from tests.service.support import Member
from tests.waiting import until
from tinysns.service.timelines.feed import Feed
from tinysns.service.timelines.news import Delivery
from tinysns.wire.v1.sns_pb2 import TimelineRequest


@pytest.fixture
async def master(master: Member) -> Member:
    await master.login("ann", "follower")
    await master.follow("follower", "ann")
    return master


async def next_texts(feed: Feed) -> list[str]:
    """Return the texts of the next news; none for other news than posts."""
    _, news = await asyncio.wait_for(feed.next(), 60)
    return [post.text for batch in news.batches for post in batch.posts] if isinstance(news, Delivery) else []


def has_caught_up(feed: Feed) -> bool:
    return not any(opened.timeline.is_behind for opened in feed._open.values())


@pytest.mark.parametrize("cause", ["overflow", "snapshot"])
async def test_a_timeline_continues_if_its_queue_is_dropped_before_its_opening_is_sent(
    master: Member, monkeypatch: pytest.MonkeyPatch, cause: str
) -> None:
    with master.services.timelines.feed(None) as feed:
        feed.open(1, TimelineRequest(user="follower", quiet=True), b"")
        await until(lambda: has_caught_up(feed))
        if cause == "overflow":
            monkeypatch.setattr("tinysns.service.timelines.subscription.MAX_QUEUED_BYTES", 0)
        else:
            master.hub.installed(master.hub.index)
        await master.post("ann", "hello")
        while not (texts := await next_texts(feed)):
            pass
        assert texts == ["hello"]


async def test_heartbeats_that_fill_a_stream_take_turns_with_posts(master: Member) -> None:
    idle = range(1, 4)
    with master.services.timelines.feed(None) as feed:
        feed.open(0, TimelineRequest(user="follower"), b"")
        for number in idle:
            feed.open(number, TimelineRequest(user="ann", heartbeat_ms=1), b"")
        await until(lambda: has_caught_up(feed))
        for _ in range(3 * len(idle)):  # the openings, and heartbeats
            await feed.next()
        await asyncio.sleep(0.05)
        await master.post("ann", "hello")
        texts: list[str] = []
        for _ in range(len(idle) + 1):
            texts += await next_texts(feed)
            await asyncio.sleep(0.05)  # the stream is so slow that the next heartbeat is always due
        assert texts == ["hello"]


async def open_live(feed: Feed, *users: str) -> None:
    for number, user in enumerate(users):
        feed.open(number, TimelineRequest(user=user), b"")
    await until(lambda: has_caught_up(feed))
    for _ in users:
        await feed.next()


async def test_a_short_post_does_not_share_its_message_with_a_long_one(master: Member) -> None:
    await master.follow("ann", "follower")
    with master.services.timelines.feed(None) as feed:
        await open_live(feed, "follower", "ann")
        await master.post("ann", "short")
        await master.post("follower", "x" * 10_000)
        assert await next_texts(feed) == ["short"]
        assert feed.more() == []
        await master.post("ann", "later")
        assert await next_texts(feed) == ["x" * 10_000]
        assert feed.more() == []


async def test_the_budget_counts_all_of_a_shared_message(master: Member) -> None:
    budget = master.hub.budget
    with master.services.timelines.feed(None) as feed:
        await open_live(feed, *["follower"] * 3)
        await master.post("ann", "hello")
        await feed.next()
        first_bytes = budget.held_bytes
        assert len(feed.more()) == 2
        assert budget.held_bytes == 3 * first_bytes > 0
    assert budget.held_bytes == budget.queued_bytes == 0
