"""Pages from stretches are exact, cost follows plus posts, and count their memory."""

import random
from collections.abc import AsyncIterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.service.support import CLUSTER_ID
from tests.service.test_budget import measured
from tests.service.test_deletions import next_message
from tests.service.test_hub import World
from tests.storage.logs import item_entry, stage
from tests.storage.steps import Steps
from tests.storage.test_pages import apply
from tests.waiting import until
from tinysns.domain.positions import end_of
from tinysns.domain.writes import Deletion, Follow, Login, Post, Unfollow
from tinysns.service.timelines import framing, opening, read_queue, timeline
from tinysns.service.timelines.batches import size_of
from tinysns.service.timelines.opening import Limits, read_page
from tinysns.service.timelines.progress import Progress
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine
from tinysns.wire.v1.sns_pb2 import TimelineRequest

AUTHORS = ("a", "b.c", "0", "z" * 64)


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    world = World(tmp_path / "state")
    yield world
    world.close()


class Model:
    """Random log entries, and what they show to "bob"."""

    def __init__(self, state: StateMachine, rng: random.Random) -> None:
        self._state, self._rng = state, rng
        self._followed = set(AUTHORS)
        self._stored = dict[int, str]()
        self.visible = set[int]()
        self.deleted_at = dict[int, int]()  # the entry, by the position of a visible post
        apply(state, [*map(Login, ("bob", *AUTHORS)), *(Follow("bob", author) for author in AUTHORS)])

    def write(self) -> None:
        rng, index = self._rng, self._state.applied_index + 1
        author = rng.choice(AUTHORS)
        if rng.random() < 0.15:
            apply(self._state, [(Unfollow if author in self._followed else Follow)("bob", author)])
            self._followed ^= {author}
        elif rng.random() < 0.3 and self._stored:
            chosen = rng.sample(sorted(self._stored), min(len(self._stored), rng.choice((1, 2, 15))))
            items = (item_entry(index, Deletion(self._stored.pop(at), at))[1] for at in chosen)
            self._state.apply([(index, b"".join(items))], index)
            self.deleted_at |= dict.fromkeys(self.visible.intersection(chosen), index)
        else:
            authors = rng.choices(AUTHORS, k=rng.choice((1, 3, 40)))
            posts = [Post(author, ("x" * rng.choice((1, 1, 500)),)) for author in authors]
            for position, author in zip(apply(self._state, posts), authors, strict=True):
                self._stored[position] = author
                self.visible.update([position] if author in self._followed else [])


@pytest.mark.parametrize("deletions", [False, True])
@pytest.mark.parametrize("seed", range(4))
def test_pages_agree_with_the_model_while_the_log_grows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int, deletions: bool
) -> None:
    monkeypatch.setattr(opening, "_MANY_FOLLOWS", 2)
    monkeypatch.setattr(opening, "_POSTS_PER_FOLLOW", 8)
    rng = random.Random(seed)
    progress = Progress(0, (1, 0) if deletions else None)
    rest, pages_from_rest = None, 0
    shown, removed = list[int](), list[tuple[int, int]]()
    with closing(StateMachine.create(tmp_path / "state", CLUSTER_ID)) as state, closing(Lookups(state)) as lookups:
        model = Model(state, rng)
        for _ in range(80):
            model.write()
        for _ in range(2000):
            limits = Limits(
                rng.choice((1, 5, 40)), rng.choice((1500, 5000, 99_000)), rng.choice((0, 1500, 5000, 99_000))
            )
            page = read_page(lookups, "bob", progress, rest, limits)
            assert not model.deleted_at.keys() & {post.position for post in page.posts}
            assert rest or not page.rest or page.rest.memory_bytes <= limits.stretch_bytes
            pages_from_rest += bool(rest)
            rest = page.rest
            shown += [post.position for post in page.posts]
            removed += [(deletion.entry_index, deletion.position) for deletion in page.deletions]
            framing.of_page(page, progress, 1000)

            due = {at for at in model.visible - model.deleted_at.keys() if at <= progress.position}
            assert due <= set(shown), "a gap"
            if deletions:
                expected = sorted((index, at) for at, index in model.deleted_at.items())
                assert removed == expected[: len(removed)]
                assert all(end_of(index) >= progress.position for index, _ in expected[len(removed) :])
            if page.whole_index == state.applied_index:
                break
            if rng.random() < 0.2:
                model.write()
        assert progress.has_passed(state.applied_index)
    assert shown == sorted(model.visible.intersection(shown))
    assert len(removed) == (len(model.deleted_at) if deletions else 0)
    assert pages_from_rest


def follow_and_post(world: World, user: str, follows: int, posts: int, authors: int) -> int:
    """Let the first `authors` of the user's follows post in turns, and delete a post after every 50. Return the end."""
    names = [f"{user}{number}" for number in range(follows)]
    apply(world.state, [*map(Login, (user, *names)), *(Follow(user, name) for name in names)])
    for first in range(0, posts, 50):
        writes = [Post(names[number % authors], ("text",)) for number in range(first, first + 51)]
        positions = apply(world.state, writes)
        index = world.state.applied_index + 1
        world.state.apply([item_entry(index, Deletion(writes[0].author, positions[0]))], index)
    world.notify_of_snapshot()
    return positions[-1]


@pytest.mark.parametrize("authors", [1, 300])
async def test_catching_up_costs_follows_plus_posts(
    world: World, monkeypatch: pytest.MonkeyPatch, authors: int
) -> None:
    monkeypatch.setattr(timeline, "_MAX_PAGE_POSTS", 16)  # many pages from few posts

    async def run_here(query, *_):
        return query()

    monkeypatch.setattr(world.reads._runner, "run", run_here)  # the runner would replace the counter of steps
    ends = {
        user: follow_and_post(world, user, follows, 1500, authors) for user, follows in (("few", 300), ("many", 1500))
    }
    steps = Steps(world.lookups)
    for options in ({}, {"deletions": True}, {"until_now": True}):
        costs = []
        for user, end in ends.items():
            with world.timelines.feed(None) as feed:
                feed.open(0, TimelineRequest(user=user, after_position=1, **options), b"")
                positions = list[int]()
                while end not in positions[-1:]:
                    positions += [post.position for post in (await next_message(feed)).posts]
            assert len(positions) == 1500
            costs.append(steps.taken())
        assert costs[1] - costs[0] < 2 * 1200, f"200 steps for each further follow, and not for each page: {options}"


async def test_long_names_shorten_a_stretch_and_leave_no_gap(world: World) -> None:
    user = "z" * 60
    follow_and_post(world, user, 300, 500, 300)
    page = read_page(world.lookups, user, Progress(), None, Limits(512, 1_000_000, 25_000))
    first = world.lookups.timeline(user, 0, 512).posts[: len(page.posts) + 1]
    assert page.posts == first[:-1]
    assert end_of(page.whole_index) < first[-1].position


async def test_deletions_that_fill_a_page_leave_the_rest_of_their_stretch(world: World) -> None:
    end = follow_and_post(world, "bob", 300, 500, 300)
    page = read_page(world.lookups, "bob", Progress(end, (1, 0)), None, Limits(8, 2000, 1_000_000))
    assert (len(page.deletions), len(page.rest.deletions)) == (3, 7)


async def test_a_stretch_outlasts_a_snapshot(world: World, tmp_path: Path) -> None:
    follow_and_post(world, "bob", 300, 500, 300)
    expected = [post.position for post in world.lookups.timeline("bob", 0, 1000).posts]
    with world.timelines.feed(None) as feed:
        feed.open(0, TimelineRequest(user="bob"), b"")
        positions = [post.position for _ in range(2) for post in (await next_message(feed)).posts]
        assert world.timelines.queue._kept_bytes
        with closing(StateMachine.create(tmp_path / "other", CLUSTER_ID)) as other:
            other.install(stage(other, tmp_path / "first", world.state.copy_to(tmp_path / "first")))
            expected += apply(other, [Post("bob0", ("from the snapshot",))])
            world.state.install(stage(world.state, tmp_path / "second", other.copy_to(tmp_path / "second")))
        world.notify_of_snapshot()
        while len(positions) < len(expected):
            positions += [post.position for post in (await next_message(feed)).posts]
    assert positions == expected


async def test_the_stretches_of_paused_streams_are_limited_and_counted(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(read_queue, "MAX_KEPT_BYTES", 250_000)
    monkeypatch.setattr(timeline, "_MAX_PAGE_POSTS", 8)
    monkeypatch.setattr(opening, "FIRST_PAGE_POSTS", 8)
    follow_and_post(world, "bob", 300, 1200, 300)
    queue, budget = world.timelines.queue, world.hub.budget
    with ExitStack() as stack:
        for _ in range(20):
            feed = stack.enter_context(world.timelines.feed(None))
            feed.open(0, TimelineRequest(user="bob"), b"")
            for _ in range(2):
                await next_message(feed)
        assert 0 < queue._kept_bytes <= 250_000
        pages_bytes = budget.held_bytes - queue._kept_bytes
        assert pages_bytes >= 20 * size_of(world.lookups.timeline("bob", 0, 8).posts).memory_bytes
    await until(lambda: not budget.held_bytes and not queue._kept_bytes)


def test_a_stretch_needs_no_more_memory_than_it_reports(tmp_path: Path) -> None:
    with closing(World(tmp_path / "state")) as world:
        follow_and_post(world, "z" * 60, 300, 1000, 300)
        arguments = world.lookups, "z" * 60, Progress(0, (1, 0)), None, Limits(1, 16_000, 1_000_000)
        read_page(*arguments)  # prepares the statements
        with measured() as used_bytes:
            rest = read_page(*arguments).rest
            with_rest_bytes, reported_bytes = used_bytes(), rest.memory_bytes
            del rest
            assert reported_bytes / 2 < with_rest_bytes - used_bytes() <= reported_bytes
