"""Timelines whose queries are long take no slot and no turn from the others."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.service.test_deletions import next_message
from tests.service.test_hub import World
from tests.storage.test_pages import apply
from tests.waiting import until
from tinysns.domain.writes import Follow, Login, Post
from tinysns.service.reads import load, query_runner
from tinysns.service.reads.query_runner import Lane
from tinysns.service.timelines import read_queue
from tinysns.service.timelines.feed import Feed
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.service.timelines.opening import FIRST_PAGE_POSTS, read_opening, read_page
from tinysns.wire.v1.sns_pb2 import TimelineRequest

AUTHORS = [f"author{number}" for number in range(300)]
TIMELINES = 2 * load.MAX_RUNNING


@pytest.fixture
async def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[World]:
    """The queries of "ann" are long, and those of "bob" are short."""
    monkeypatch.setattr(query_runner, "MAX_SHORT_STEPS", 5000)
    world = World(tmp_path / "state")
    monkeypatch.setattr(world.reads._submitter, "is_state_free", False)
    apply(world.state, map(Login, ("ann", "bob", *AUTHORS)))
    apply(world.state, [Follow("bob", AUTHORS[0]), *(Follow("ann", author) for author in AUTHORS)])
    apply(world.state, [Post(author, (author,)) for author in AUTHORS])
    world.notify_of_snapshot()
    world.reads.gated.clear()
    yield world
    world.close()


def hold_long(world: World, held_query: object) -> asyncio.Event:
    """Let this query wait in the long lane until the returned event is set."""
    may_run, run_in = asyncio.Event(), world.reads.run_in

    async def held(lane: Lane, query: Callable[..., object], *arguments: object) -> object:
        if lane is Lane.LONG and query is held_query:
            await may_run.wait()
        return await run_in(lane, query, *arguments)

    world.reads.run_in = held
    return may_run


@pytest.mark.parametrize("query", [read_opening, read_page])
@pytest.mark.parametrize("streams", [1, TIMELINES])
async def test_a_usual_timeline_opens_while_long_queries_wait(world: World, query: object, streams: int) -> None:
    may_run = hold_long(world, query)
    counts = [0] * TIMELINES
    bob_has_read = asyncio.Event()

    async def read(feed: Feed) -> None:
        while True:
            number, news = await feed.next()
            if isinstance(news, Delivery) and number == TIMELINES:
                bob_has_read.set()
            elif isinstance(news, Delivery):
                counts[number] += sum(len(batch.posts) for batch in news.batches)

    with ExitStack() as stack:
        feeds = [stack.enter_context(world.timelines.feed(None)) for _ in range(streams)]
        for number in range(TIMELINES):
            feeds[number % streams].open(number, TimelineRequest(user="ann"), b"")
        for feed in feeds:
            stack.callback(asyncio.create_task(read(feed)).cancel)
        await until(lambda: len(world.timelines.queue.lanes[Lane.LONG]._limiter) == streams)
        feeds[0].open(TIMELINES, TimelineRequest(user="bob"), b"")
        await asyncio.wait_for(bob_has_read.wait(), 60)
        assert max(counts) <= FIRST_PAGE_POSTS
        may_run.set()
        await until(lambda: counts == [len(AUTHORS)] * TIMELINES)


async def test_a_full_long_lane_refuses_only_long_openings(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(read_queue, "MAX_WAITING", 0)
    hold_long(world, read_opening)
    with ExitStack() as stack:
        *admitted, last = (stack.enter_context(world.timelines.feed(None)) for _ in range(load.MAX_LONG_RUNNING + 1))
        for feed in admitted:
            feed.open(0, TimelineRequest(user="ann"), b"")
        await until(lambda: len(world.timelines.queue.lanes[Lane.LONG]._limiter) == len(admitted))
        last.open(0, TimelineRequest(user="ann"), b"")
        _, news = await asyncio.wait_for(last.next(), 60)
        assert isinstance(news, Ended)
        assert news.error.reason == "OVERLOADED"
        last.open(1, TimelineRequest(user="bob"), b"")
        assert len((await next_message(last)).posts) == 1
