"""The memory that waits for streams, as Python's allocator measures it."""

import asyncio
import tracemalloc
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.service.support import Member
from tests.service.test_deletions import delete, next_message, post
from tests.service.test_hub import World
from tests.waiting import until
from tinysns.domain.writes import Follow, Login, Post, Register
from tinysns.service.course_backend import LocalService
from tinysns.service.timelines import budget
from tinysns.wire.v1.sns_pb2 import TimelineRequest

LIMIT_BYTES = 512 * 1024
TIMELINE_BYTES = 32 * 1024  # its objects, and the shortest page
TEXTS = {"tiny": ("ab",) * 400, "long": ("x" * 2000,) * 70, "wide": ("\N{OWL}".ljust(2000),) * 70}


@pytest.fixture
async def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[World]:
    monkeypatch.setattr(budget, "MAX_BYTES", LIMIT_BYTES)
    world = World(tmp_path / "state")
    world.apply_and_notify(Login("ann"), Login("bob"), Follow("bob", "ann"))
    yield world
    await until(lambda: world.hub.budget.free_bytes == LIMIT_BYTES)
    world.close()


@contextmanager
def measured() -> Iterator[Callable[[], int]]:
    """Return a function for the bytes that the block has allocated and not freed."""
    tracemalloc.start()
    try:
        yield lambda: tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()


async def until_read(world: World, queries: int) -> None:
    lanes = world.timelines.queue.lanes.values()
    await until(lambda: len(world.reads.asked) >= queries and not any(len(lane._limiter) for lane in lanes))


@pytest.mark.parametrize("kind", TEXTS)
async def test_all_queues_share_the_budget_and_only_the_longest_are_dropped(world: World, kind: str) -> None:
    authors = [f"author{number}" for number in range(12)]
    with world.timelines.feed(None) as paused, world.timelines.feed(None) as other:
        for number, author in enumerate(authors):
            world.apply_and_notify(Login(author), Login(f"fan{number}"), Follow(f"fan{number}", author))
            paused.open(number, TimelineRequest(user=f"fan{number}"), b"")
        other.open(0, TimelineRequest(user="bob"), b"")
        await until_read(world, len(authors) + 1)
        world.apply_and_notify(Post("ann", ("short queue",)))
        with measured() as used_bytes:
            for author in authors:
                world.apply_and_notify(Post(author, TEXTS[kind]))
            assert used_bytes() < LIMIT_BYTES
        await next_message(other)
        assert len(world.reads.asked) == len(authors) + 1
        texts = list[str]()
        while len(texts) < len(authors) * len(TEXTS[kind]):
            texts += [one.text for one in (await next_message(paused)).posts]
        assert texts == [*TEXTS[kind]] * len(authors)


@pytest.mark.parametrize("kind", ["long", "wide", "deletions", "denied"])
async def test_pages_for_paused_streams_stay_within_the_budget(world: World, kind: str) -> None:
    streams = 20
    if kind == "deletions":
        delete(world, *post(world, "ann", 2000))
    else:
        world.apply(Post("ann", TEXTS.get(kind, TEXTS["long"])))
    if kind == "denied":
        world.apply(Register("bob", b"\1" * 32))
    request = TimelineRequest(user="bob", after_position=1, deletions=kind == "deletions")
    with ExitStack() as feeds, measured() as used_bytes:
        for _ in range(streams):
            feeds.enter_context(world.timelines.feed(None)).open(0, request, b"")
        await until_read(world, streams)
        assert used_bytes() < world.hub.budget.held_bytes + streams * TIMELINE_BYTES // 2
        assert used_bytes() < LIMIT_BYTES + streams * TIMELINE_BYTES


async def test_an_idle_course_timeline_does_not_keep_its_backlog(master: Member) -> None:
    await master.login("ann", "bob")
    await master.follow("bob", "ann")
    await master.post("ann", *["x" * 60_000] * 20)
    service = LocalService(master.submitter, master.services.timelines, 60.0)
    timeline = service.timeline("bob", 20, lambda shown: shown.text.encode())
    with measured() as used_bytes:
        backlog = await anext(timeline)
        assert len(backlog) == 20
        waiting = asyncio.ensure_future(anext(timeline))
        await until(lambda: used_bytes() < LIMIT_BYTES)
    await master.post("ann", "live")
    assert [*await waiting] == [b"live"]
    await timeline.aclose()
