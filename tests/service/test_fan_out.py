"""A fan-out takes turns with other work, and all timelines stay exact while it is under way."""

import asyncio
import random
import sys
from collections.abc import AsyncIterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.service.test_deletions import next_message
from tests.service.test_feed import has_caught_up
from tests.service.test_hub import World
from tests.storage.logs import item_entry
from tests.waiting import until
from tinysns.domain.positions import position_at
from tinysns.domain.writes import Deletion, Follow, Login, Post, Register, Unfollow
from tinysns.service.timelines import audience, budget, fan_out
from tinysns.service.timelines.feed import Feed
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.wire.v1.sns_pb2 import TimelineRequest

AUTHORS = ("ann", "bob")
FANS = tuple(f"fan{number}" for number in range(6))


@pytest.fixture
async def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[World]:
    """All fans follow both authors, and "end". A turn makes one offer."""
    monkeypatch.setattr(fan_out, "OFFERS_PER_TURN", 1)
    world = World(tmp_path / "state")
    world.apply(*map(Login, (*AUTHORS, *FANS, "end")))
    world.apply_and_notify(*(Follow(fan, author) for fan in FANS for author in (*AUTHORS, "end")))
    yield world
    await until(lambda: world.hub.budget.queued_bytes == world.hub.budget.held_bytes == 0)
    world.close()


async def open_all(feed: Feed, users: tuple[str, ...] = FANS) -> None:
    for number, user in enumerate(users):
        feed.open(number, TimelineRequest(user=user, quiet=True), b"")
    for _ in users:
        await next_message(feed)
    await until(lambda: has_caught_up(feed))


def filled_queues(world: World) -> int:
    return sum(bool(subscription.queue) for fan in FANS for subscription in world.hub.subscriptions_of(fan))


@pytest.mark.parametrize("users", [FANS, FANS[:1] * 6], ids=["many users", "one user"])
async def test_other_work_runs_between_the_offers_of_one_post(world: World, users: tuple[str, ...]) -> None:
    with world.timelines.feed(None) as feed:
        await open_all(feed, users)
        world.apply_and_notify(Post("ann", ("hello",)))
        for turn in range(1, len(users) + 1):
            assert filled_queues(world) == turn
            await asyncio.sleep(0)


async def test_turns_grow_with_the_waiting_offers(world: World) -> None:
    with world.timelines.feed(None) as feed:
        await open_all(feed)
        world.apply_and_notify(*(Post(author, ("text",)) for author in AUTHORS * 20))
        assert filled_queues(world) == len(FANS)


async def test_waiting_posts_of_one_author_are_serialised_and_offered_once(world: World) -> None:
    with world.timelines.feed(None) as feed:
        await open_all(feed)
        for text in "abc":
            world.apply_and_notify(Post("ann", (text,)))
        await until(lambda: sum(len(one.queue) for one in world.hub._all()) == 2 * len(FANS))
        queues = {tuple(subscription.queue) for subscription in world.hub._all()}
        assert [[delivery.post_count for delivery in queue] for queue in queues] == [[1, 2]]


@pytest.mark.parametrize("last", [Follow, Unfollow])
async def test_waiting_posts_stay_apart_at_a_follow_that_an_opening_has_already_read(
    world: World, last: type[Follow | Unfollow]
) -> None:
    """SQLite is ahead of the hub when the timeline opens. The first post then still waits when the second one comes."""
    if last is Follow:
        world.apply_and_notify(Unfollow("fan0", "ann"))
    with world.timelines.feed(None) as others, world.timelines.feed(None) as feed:
        await open_all(others, FANS[1:])
        world.apply(Post("bob", ("keeps the hub busy",)), Post("ann", ("before",)), last("fan0", "ann"))
        feed.open(0, TimelineRequest(user="fan0", deletions=True, quiet=True), b"")
        assert (await next_message(feed)).caught_up
        world.apply_and_notify(Post("ann", ("after",)), Post("end", ("end",)))
        texts: list[str] = []
        while "end" not in texts:
            texts += [post.text for post in (await next_message(feed)).posts]
        assert texts == (["after", "end"] if last is Follow else ["end"])


async def test_a_delivery_of_a_live_post_is_made_once_for_all_timelines(world: World) -> None:
    with world.timelines.feed(None) as feed:
        await open_all(feed)
        world.apply_and_notify(Post("ann", ("hello",)))
        first, *others = [(await feed.next())[1] for _ in FANS]
        assert all(other.serialised() is first.serialised() for other in others)
        assert all(other is first for other in others)


async def test_no_post_after_a_new_token_reaches_a_timeline(world: World) -> None:
    with world.timelines.feed(None) as feed:
        await open_all(feed)
        world.apply_and_notify(Post("ann", ("before",)))
        world.apply_and_notify(*(Register(fan, b"\1" * 32) for fan in FANS), Post("ann", ("after",)))
        assert [type((await feed.next())[1]) for _ in FANS] == [Ended] * len(FANS)


async def test_waiting_posts_stay_within_the_budget(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(budget, "MAX_BYTES", 100_000)
    monkeypatch.setattr(fan_out, "_TURN_SHARE", 0)
    with world.timelines.feed(None) as feed:
        await open_all(feed)
        for author in AUTHORS * 30:
            world.apply_and_notify(Post(author, ("x" * 1000,)))
            waiting_bytes = sum(sys.getsizeof(one.batches[0].posts[0].text) for one in world.hub._fan_out.waiting)
            assert 3 * waiting_bytes < world.hub.budget.queued_bytes + 1 <= budget.MAX_BYTES
        posts = 0
        while posts < 60 * len(FANS):
            posts += len((await next_message(feed)).posts)


@dataclass
class Reader:
    """A client that reads all the time, and can resume. It also holds what the model expects of it."""

    feed: Feed
    request: TimelineRequest
    follows: set[str] = field(default_factory=lambda: {*AUTHORS, "end"})
    visible: list[int] = field(default_factory=list)
    shown: list[int] = field(default_factory=list)
    deleted: set[int] = field(default_factory=set)
    resumes_after_deletion: bool = False

    def resume(self) -> None:
        self.feed.close(1)
        self.feed.open(1, TimelineRequest.FromString(self.request.SerializeToString()), b"")

    async def read(self) -> None:
        self.resume()
        while True:
            _, news = await self.feed.next()
            assert not isinstance(news, Ended)
            if not isinstance(news, Delivery):
                continue
            self.deleted.update(one.position for one in news.deleted)
            self.request.deletions_cursor = news.deletions_cursor or self.request.deletions_cursor
            for position in (post.position for batch in news.batches for post in batch.posts):
                assert position not in self.deleted
                self.shown.append(position)
                self.request.after_position = position
            if news.deleted and self.resumes_after_deletion:
                self.resumes_after_deletion = False
                self.resume()


@pytest.mark.parametrize("seed", range(12))
async def test_timelines_match_the_model_whatever_happens_during_a_fan_out(
    world: World, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    """A timeline shows the posts whose author its user followed, in order, and then each of their deletions."""
    rng = random.Random(seed)
    monkeypatch.setattr(audience, "MAX_INDEXED", rng.choice([2, 2_000]))
    monkeypatch.setattr(budget, "MAX_BYTES", rng.choice([60_000, budget.MAX_BYTES]))
    stored = dict[int, str]()  # the author at each position
    gone = set[int]()
    steps_during_fan_out = 0

    def post(author: str) -> int:
        count = rng.choice([1, 1, 3, 20])
        world.apply(Post(author, ("text",) * count))
        first = position_at(world.state.applied_index, 0)
        for reader in readers:
            reader.visible += range(first, first + count) if author in reader.follows else ()
        stored.update(dict.fromkeys(range(first, first + count), author))
        return first + count - 1

    def delete() -> None:
        chosen = rng.sample(sorted(stored), min(len(stored), rng.choice([1, 3])))
        gone.update(chosen)
        index = world.state.applied_index + 1
        items = [item_entry(index, Deletion(stored.pop(position), position))[1] for position in chosen]
        world.state.apply([(index, b"".join(items))], index)

    def change_follow(user: str, author: str) -> None:
        for reader in (own := [reader for reader in readers if reader.request.user == user]):
            reader.follows ^= {author}
        world.apply((Follow if author in own[0].follows else Unfollow)(user, author))

    with ExitStack() as feeds:
        requests = [
            TimelineRequest(user=user, after_position=1, deletions=rng.random() < 0.6) for user in (*FANS, *FANS[:2])
        ]
        readers = [Reader(feeds.enter_context(world.timelines.feed(None)), request) for request in requests]
        tasks = [asyncio.create_task(reader.read()) for reader in readers]
        try:
            await until(lambda: world.hub.subscriptions and all(has_caught_up(reader.feed) for reader in readers))
            kinds = ["post", "delete", "follow", "resume", "resume after deletion", "snapshot", "wait"]
            for step in rng.choices(kinds, [40, 15, 12, 8, 12, 1, 12], k=150):
                steps_during_fan_out += world.hub._fan_out.waiting_offers > 0
                if step == "post":
                    post(rng.choice(AUTHORS))
                elif step == "delete" and stored:
                    delete()
                elif step == "follow":
                    change_follow(rng.choice(FANS), rng.choice(AUTHORS))
                elif step == "resume":
                    rng.choice(readers).resume()
                elif step == "resume after deletion":
                    rng.choice(readers).resumes_after_deletion = True
                elif step == "snapshot":
                    world.notify_of_snapshot()
                if rng.random() < 0.8:
                    world.notify()
                for _ in range(60 if step == "wait" else rng.choice([0, 1, 3])):
                    await asyncio.sleep(0)
            end = post("end")
            world.notify()
            await until(lambda: any(task.done() for task in tasks) or all(end in one.shown for one in readers))
        finally:
            for task in tasks:
                task.cancel()
            outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    assert all(isinstance(outcome, asyncio.CancelledError) for outcome in outcomes), outcomes
    assert steps_during_fan_out
    for reader in readers:
        shown = {*reader.shown}
        assert reader.shown == [position for position in reader.visible if position in shown or position not in gone]
        assert reader.deleted == (gone.intersection(reader.visible) if reader.request.deletions else set())
