"""An open timeline shows each post once and in order, however its queries and new writes interleave.

Terms:

- A master first *applies* a write to SQLite. Then it *notifies* the *hub*, which queues new posts for open timelines.
  In between, SQLite is ahead of the hub.
- The *opening* is the first query of a timeline. It reads the user's token, follows and first page from one *view*:
  the database at one moment.
- A timeline is *live* once it has read all stored posts, and takes new ones from the hub.
- A *snapshot* replaces the whole database. The hub receives none of the writes in it.

Invariant: a timeline shows exactly the posts whose author its user followed at their place in the log, each once.

Most tests take these steps, without gRPC. The user "follower" follows "ann" at the start.

1. Arrange a race: apply writes without notifying the hub, or hold back the result of a query while writes arrive.
2. End the race: notify the hub, or release the result.
3. Post a last text, wait for it, and compare all texts that the timeline has shown.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import TypeVar

import pytest
import pytest_asyncio

from tests.service.support import CLUSTER_ID
from tests.storage.logs import entry
from tests.waiting import until
from tinysns.domain.writes import Answer, Command, Effect, Follow, Login, Outcome, Post, Register, Unfollow, Write
from tinysns.runtime.tasks import Tasks
from tinysns.service.counters import Counters
from tinysns.service.reads.queries import Queries
from tinysns.service.reads.query_runner import Lane
from tinysns.service.timelines import audience
from tinysns.service.timelines.feed import Timelines
from tinysns.service.timelines.hub import Hub
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.service.timelines.opening import TimelinePage, read_opening, read_page
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine
from tinysns.wire.v1.sns_pb2 import TimelineRequest

T = TypeVar("T")


class NoWait:
    """Replaces consensus: the database is always up to date, so no query waits."""

    is_state_free = True

    async def read_barrier(self) -> None:
        return

    async def make_way_for_checkpoint(self) -> None:
        return


class GatedReads(Queries):
    """Queries whose results a test can hold back. They read SQLite at once, and return only while `gate` is set."""

    def __init__(self, lookups: Lookups) -> None:
        super().__init__(lookups, NoWait(), Counters())  # type: ignore[arg-type]
        self.gate = asyncio.Event()
        self.gate.set()
        self.held_back = 0  # results that wait at the gate
        self.under_way = 0  # gated queries that read or wait
        self.stale: list[TimelinePage] = []  # the next queries for pages return these, and do not read SQLite
        self.gated = {read_opening, read_page}
        self.asked: list[object] = []
        self.authors_read = 0  # openings that also read the user's follows

    async def run_in(self, lane: Lane, query: Callable[..., T], *arguments: object) -> T:
        self.asked.append(query)
        self.authors_read += query is read_opening and arguments[-1]
        if query is read_page and self.stale:
            return self.stale.pop(0)
        read = super().run_in(lane, query, *arguments)
        if query not in self.gated:
            return await read
        self.under_way += 1
        view = await read
        self.held_back += 1
        await self.gate.wait()
        self.held_back -= 1
        self.under_way -= 1
        return view


class World:
    """The database, hub and timelines of one master. Each write gets its own log entry."""

    def __init__(self, folder: Path) -> None:
        self.state = StateMachine.create(folder, CLUSTER_ID)
        self.lookups = Lookups(self.state)
        self.crashes: list[BaseException] = []
        self.hub = Hub(Tasks(self.crashes.append))
        self.reads = GatedReads(self.lookups)
        self.timelines = Timelines(self.hub, self.reads, Counters())
        self.number = 0
        self.unnotified: list[Effect] = []

    def apply(self, *writes: Write) -> None:
        """Apply the writes to SQLite, but do not notify the hub."""
        for write in writes:
            self.number += 1
            self.apply_command(Command(1, self.number, write))

    def apply_command(self, command: Command) -> None:
        index = self.state.applied_index + 1
        self.unnotified += self.state.apply([entry(index, command, time_unix_ns=index)], index)

    def notify(self) -> None:
        unnotified, self.unnotified = self.unnotified, []
        self.hub.applied(unnotified, self.state.applied_index, self.state.take_deletions())

    def apply_and_notify(self, *writes: Write) -> None:
        self.apply(*writes)
        self.notify()

    def notify_of_snapshot(self) -> None:
        """Notify the hub as if the applied writes had arrived in a snapshot."""
        self.unnotified.clear()
        self.state.take_deletions()
        self.hub.installed(self.state.applied_index)

    def close(self) -> None:
        self.reads.close()
        self.lookups.close()
        self.state.close()
        assert not self.crashes


@pytest.fixture(autouse=True, params=[0, audience.MAX_INDEXED], ids=["follows thousands", "follows few"])
def _both_ways_to_find_followers(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run each test with and without the index of followers, which omits users who follow thousands (audience.py)."""
    monkeypatch.setattr(audience, "MAX_INDEXED", request.param)


@pytest_asyncio.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    world = World(tmp_path / "state")
    world.apply_and_notify(*map(Login, ("ann", "bob", "follower")), Follow("follower", "ann"))
    yield world
    world.close()


class Shown:
    """A timeline of "follower". From `start` on, it collects the texts of its posts."""

    def __init__(self, world: World) -> None:
        self.texts: list[str] = []
        self._closing = ExitStack()
        self._feed = self._closing.enter_context(world.timelines.feed(60.0))

    def start(self) -> None:
        self._feed.open(1, TimelineRequest(user="follower"), b"")
        self._task = asyncio.create_task(self._read())

    async def _read(self) -> None:
        while not isinstance(news := (await self._feed.next())[1], Ended):
            if isinstance(news, Delivery):
                self.texts += [post.text for batch in news.batches for post in batch.posts]
        raise news.error

    async def ends_with(self, text: str) -> list[str]:
        """Wait for a post with this text, and return all texts."""
        await until(lambda: self._task.done() or text in self.texts)
        assert not self._task.done(), self._task.exception()
        return self.texts

    def ended(self) -> bool:
        return self._task.done() and self._task.exception() is not None

    async def stop(self) -> None:
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)
        self._closing.close()


@pytest_asyncio.fixture
async def shown(world: World) -> AsyncIterator[Shown]:
    shown = Shown(world)
    yield shown
    await shown.stop()


async def until_live(world: World) -> None:
    """Wait until the only timeline is live."""
    (subscription,) = world.hub.subscriptions_of("follower")
    await until(lambda: subscription.collecting and not world.reads.under_way)


async def test_a_post_from_before_a_follow_is_not_shown_despite_a_newer_view(world: World, shown: Shown) -> None:
    world.apply(Post("bob", ("before",)), Follow("follower", "bob"))
    shown.start()
    await until_live(world)
    world.notify()
    world.apply_and_notify(Post("bob", ("end",)))
    assert await shown.ends_with("end") == ["end"]


async def test_a_post_from_before_an_unfollow_is_shown_once_despite_a_newer_view(world: World, shown: Shown) -> None:
    world.apply(
        Post("ann", ("before",)), Unfollow("follower", "ann"), Post("ann", ("after",)), Follow("follower", "bob")
    )
    shown.start()
    await shown.ends_with("before")
    world.notify()
    world.apply_and_notify(Post("ann", ("not followed",)), Post("bob", ("end",)))
    assert await shown.ends_with("end") == ["before", "end"]


async def test_follows_that_change_during_the_opening_count(world: World, shown: Shown) -> None:
    world.reads.gate.clear()
    shown.start()
    await until(lambda: world.reads.held_back)
    world.apply_and_notify(Follow("follower", "bob"), Unfollow("follower", "ann"))
    world.reads.gate.set()
    await until_live(world)
    world.apply_and_notify(Post("ann", ("no",)), Post("bob", ("yes",)))
    assert await shown.ends_with("yes") == ["yes"]


async def test_an_opening_from_before_a_snapshot_is_discarded(world: World, shown: Shown) -> None:
    world.reads.gate.clear()
    shown.start()
    await until(lambda: world.reads.held_back)
    world.apply(Follow("follower", "bob"), Unfollow("follower", "ann"), Post("bob", ("in between",)))
    world.notify_of_snapshot()
    world.reads.gate.set()
    await until_live(world)
    world.apply_and_notify(Post("ann", ("no",)), Post("bob", ("yes",)))
    assert await shown.ends_with("yes") == ["in between", "yes"]


def register(world: World, by: str) -> None:
    """Give the name "follower" a token, which its open timelines lack."""
    world.apply(Register("follower", b"\1" * 32))
    if by == "the log":
        world.notify()
    else:
        world.notify_of_snapshot()


@pytest.mark.parametrize("by", ["the log", "a snapshot"])
async def test_all_timelines_of_a_name_end_when_it_is_registered(world: World, shown: Shown, by: str) -> None:
    both = shown, Shown(world)
    for one in both:
        one.start()
    world.apply_and_notify(Post("ann", ("hello",)))
    for one in both:
        await one.ends_with("hello")
    register(world, by)
    await until(lambda: all(one.ended() for one in both))


@pytest.mark.parametrize("by", ["the log", "a snapshot"])
async def test_a_timeline_opened_from_a_view_before_the_registration_ends(world: World, shown: Shown, by: str) -> None:
    world.reads.gate.clear()
    shown.start()
    await until(lambda: world.reads.held_back)
    register(world, by)
    world.reads.gate.set()
    await until(shown.ended)


async def test_a_page_that_is_older_than_the_queue_is_not_taken_for_the_end(world: World, shown: Shown) -> None:
    world.reads.gate.clear()
    shown.start()
    await until(lambda: world.reads.held_back)
    world.apply_and_notify(Post("ann", ("one",)))
    world.reads.stale = [TimelinePage(1), TimelinePage(2)]  # both end before the post "one"
    world.reads.gate.set()
    await shown.ends_with("one")
    world.apply_and_notify(Post("ann", ("two",)))
    assert await shown.ends_with("two") == ["one", "two"]


@pytest.mark.parametrize(
    ("concurrent", "queries", "texts"),
    [
        ([], 1, []),
        ([Post("bob", ("not followed",)), Follow("bob", "ann")], 1, []),
        ([Post("ann", ("followed",))], 2, ["followed"]),
        ([Follow("follower", "bob"), Post("bob", ("briefly",)), Unfollow("follower", "bob")], 2, ["briefly"]),
    ],
)
async def test_an_opening_queries_again_only_if_a_concurrent_write_affects_it(
    world: World, shown: Shown, concurrent: list[Write], queries: int, texts: list[str]
) -> None:
    world.apply_and_notify(Post("ann", ("old",)))
    world.reads.gate.clear()
    shown.start()
    await until(lambda: world.reads.held_back)
    world.apply_and_notify(*concurrent)
    world.reads.gate.set()
    await shown.ends_with("old")
    world.apply_and_notify(Post("ann", ("end",)))
    assert await shown.ends_with("end") == ["old", *texts, "end"]
    assert len(world.reads.asked) == queries


async def test_a_retried_follow_does_not_follow_again(world: World, shown: Shown) -> None:
    shown.start()
    await until_live(world)
    world.apply_and_notify(Follow("follower", "bob"))
    follow = Command(1, world.number, Follow("follower", "bob"))
    world.apply_and_notify(Unfollow("follower", "bob"))
    world.apply_command(follow)
    world.notify()
    world.apply_and_notify(Post("bob", ("no",)), Post("ann", ("end",)))
    assert await shown.ends_with("end") == ["end"]


async def test_a_retried_post_is_shown_once(world: World, shown: Shown) -> None:
    shown.start()
    await until_live(world)
    world.apply_and_notify(Post("ann", ("once",)))
    world.apply_command(Command(1, world.number, Post("ann", ("once",))))
    world.notify()
    world.apply_and_notify(Post("ann", ("end",)))
    assert await shown.ends_with("end") == ["once", "end"]


async def test_a_denied_post_is_not_shown(world: World, shown: Shown) -> None:
    world.apply_and_notify(Register("ann", b"\1" * 32), Follow("follower", "bob"), Post("bob", ("start",)))
    shown.start()
    await shown.ends_with("start")
    world.apply_and_notify(Post("ann", ("without the token",)), Post("bob", ("end",)))
    assert await shown.ends_with("end") == ["start", "end"]


async def test_no_post_is_lost_if_the_queue_overflows_while_history_is_read(
    world: World, shown: Shown, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tinysns.service.timelines.subscription.MAX_QUEUED_BYTES", 10_000)
    shown.start()
    await until_live(world)
    world.reads.gate.clear()
    expected = []
    for i in range(20):
        texts = tuple(f"{i}.{j}".ljust(100) for j in range(10))
        expected += texts
        world.apply_and_notify(Post("ann", texts))
        if i == 12:  # the queue has overflowed: hold back a page, so that it lacks the next posts
            await until(lambda: world.reads.held_back)
    world.reads.gate.set()
    assert await shown.ends_with(expected[-1]) == expected
    world.apply_and_notify(Post("ann", ("end",)))
    assert await shown.ends_with("end") == [*expected, "end"]


async def test_posts_without_followers_cost_nothing(world: World, shown: Shown) -> None:
    shown.start()
    await until_live(world)
    (subscription,) = world.hub.subscriptions_of("follower")
    world.apply_and_notify(Post("bob", ("x",)), Post("follower", ("y",)))
    assert subscription.queued_bytes == 0


async def test_timelines_of_one_user_share_the_follow_set_and_each_shows_all_posts(world: World, shown: Shown) -> None:
    shown.start()
    await until_live(world)
    other = Shown(world)
    other.start()
    world.apply_and_notify(Follow("follower", "bob"), Post("bob", ("to both",)))
    assert await other.ends_with("to both") == await shown.ends_with("to both") == ["to both"]
    await other.stop()
    assert world.reads.authors_read == 1
    world.apply_and_notify(Post("ann", ("to one",)))
    assert await shown.ends_with("to one") == ["to both", "to one"]


def test_a_large_follow_set_is_never_iterated_on_the_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    """To open or close a timeline, or to change one follow, the master must not visit each followed author."""

    class Many(set[str]):
        def __iter__(self) -> Iterator[str]:
            raise AssertionError("the set of followed authors was iterated")

    monkeypatch.setattr(audience, "MAX_INDEXED", 2_000)
    everyone, following = audience.Audience(), audience.Following(audience.Follower("follower", False))
    everyone.learn(following, 1, audience.Follows(Many(f"u{n}" for n in range(2_001))))
    assert everyone.of("u7") == [following]
    for kind in (Unfollow, Follow):
        everyone.apply_follow(following, Effect(2, Command(1, 1, kind("follower", "u7")), Answer(Outcome.DONE), True))
        assert everyone.of("u7") == ([following] if kind is Follow else None)
    everyone.forget(following)
    assert everyone.of("u7") is None


def test_a_user_whose_follow_set_grows_large_leaves_the_index(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(audience, "MAX_INDEXED", 3)
    everyone, following = audience.Audience(), audience.Following(audience.Follower("follower", False))
    everyone.learn(following, 1, audience.Follows({"u1", "u2"}))
    for n in range(3, 6):
        everyone.apply_follow(
            following, Effect(n, Command(1, n, Follow("follower", f"u{n}")), Answer(Outcome.DONE), True)
        )
        assert [everyone.of(f"u{i}") for i in range(1, 7)] == [[following]] * n + [None] * (6 - n)
    everyone.forget(following)
    assert not everyone._by_author
    assert not everyone._not_indexed
