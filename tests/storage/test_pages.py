"""Pages agree with a simple model, and their cost does not grow with the data."""

import random
from functools import partial

import pytest

from tests.storage.logs import Log, entry, item_entry
from tests.storage.steps import Steps
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.domain.writes import Command, Follow, Login, Post, Unfollow
from tinysns.storage import pages
from tinysns.storage.lookups import Lookups
from tinysns.storage.pages import Names
from tinysns.storage.state import StateMachine

USERS = ("-", "A", "a", "a-", "a.b", "ab", "b", "z" * 64)


def apply(machine: StateMachine, writes, keep_posts=0):
    """Apply the writes as one entry, and return their positions."""
    index = machine.applied_index + 1
    commands = [Command(1000 + index, n, write, index, keep_posts=keep_posts) for n, write in enumerate(writes, 1)]
    return [effect.answer.position for effect in machine.apply([entry(index, *commands)], index)]


class Model:
    """Random writes, and what each user has received through them."""

    def __init__(self, machine: StateMachine, rng: random.Random, keep_posts: int) -> None:
        self.follows = set()
        self.timelines, self.posts = ({user: [] for user in USERS} for _ in range(2))
        apply(machine, map(Login, USERS))
        if keep_posts:
            machine.apply([item_entry(2, machine.plan_expiry(keep_posts))], 2)
        posting = rng.choice((0.2, 0.5, 0.9))
        for number in range(400):
            user, other = rng.sample(USERS, 2)
            if rng.random() < posting:
                texts = tuple(f"{number}/{n}" for n in range(rng.choice((1, 1, 2, 9))))
                (position,) = apply(machine, [Post(user, texts)], keep_posts)
                rows = [(position + n, user, 7, text) for n, text in enumerate(texts)]
                self.posts[user] += rows
                for follower in self.names(Names.FOLLOWERS, user):
                    self.timelines[follower] += rows
            else:
                apply(machine, [(Unfollow if (user, other) in self.follows else Follow)(user, other)])
                self.follows ^= {(user, other)}

    def names(self, of: Names, user: str) -> list[str]:
        if of is Names.USERS:
            return sorted(USERS)
        return sorted(u for u in USERS if ((u, user) if of is Names.FOLLOWERS else (user, u)) in self.follows)


def check_walk(read, cursor, cursor_of, expected, rng):
    """Read pages of random lengths to the end. Each must be the next part of `expected`."""
    more = True
    while more:
        limit = rng.choice((1, 2, 3, 7, 20, 100))
        page, more = read(cursor, limit)
        assert (page, more) == (expected[:limit], len(expected) > limit)
        expected = expected[limit:]
        cursor = cursor_of(page[-1]) if more else None


@pytest.mark.parametrize("keep_posts", [0, 60])
@pytest.mark.parametrize("seed", range(6))
def test_pages_of_posts_agree_with_the_model_in_both_directions(machine, lookups: Lookups, seed, keep_posts) -> None:
    rng = random.Random(seed)
    model = Model(machine, rng, keep_posts)
    with lookups.view() as view:
        assert bool(view.gone_position()) == bool(keep_posts)
        for query, posts_of in ((pages.timeline, model.timelines), (pages.by_author, model.posts)):
            for user, posts in posts_of.items():
                kept = [post for post in posts if post[0] > view.gone_position()]
                for cursor in (0, *(post[0] + rng.randint(-1, 1) for post in rng.sample(posts, min(3, len(posts))))):
                    later = [post for post in kept if post[0] > cursor]
                    earlier = [post for post in reversed(kept) if not cursor or post[0] < cursor]
                    for forwards, expected in ((True, later), (False, earlier)):
                        read = partial(query, view, user, forwards=forwards)
                        check_walk(read, cursor, lambda post: post[0], expected, rng)


@pytest.mark.parametrize("seed", range(3))
def test_keys_agree_with_the_model_and_outlast_an_expiry(machine, lookups: Lookups, seed) -> None:
    rng = random.Random(seed)
    model = Model(machine, rng, 0)
    limits = dict(zip(USERS, (1, 2, 31, 32, 33, 64, 100, 10_000), strict=True))
    with lookups.view() as view:
        found = {user: pages.timeline_keys(view, user, 0, limit) for user, limit in limits.items()}

    def read(keys, cursor, limit):
        with lookups.view() as view:
            return pages.by_keys(view, keys.after(cursor), limit, pages.PAGE_CHARACTERS)

    for expires in (False, True):
        if expires:
            machine.apply([item_entry(machine.applied_index + 1, machine.plan_expiry(60))], machine.applied_index + 1)
        with lookups.view() as view:
            gone_position = view.gone_position()
        assert bool(gone_position) == expires
        for user, (keys, more) in found.items():
            assert more == (len(model.timelines[user]) >= limits[user])
            kept = [post for post in model.timelines[user][: limits[user]] if post[0] > gone_position]
            check_walk(partial(read, keys), 0, lambda post: post[0], kept, rng)


@pytest.mark.parametrize("seed", range(3))
def test_pages_and_counts_of_names_agree_with_the_model(machine, lookups: Lookups, seed) -> None:
    rng = random.Random(seed)
    model = Model(machine, rng, 0)
    with lookups.view() as view:
        for of in Names:
            for user in USERS:
                for prefix in ("", "a", "a-", "A", "_", "z", "z" * 64):
                    expected = [name for name in model.names(of, user) if name.startswith(prefix)]
                    assert pages.count_names(view, of, user, prefix) == len(expected)
                    for cursor in ("", "a", "aa"):
                        later = [name for name in expected if name > cursor]
                        check_walk(partial(pages.names, view, of, user, prefix), cursor, str, later, rng)


def test_a_page_that_ends_early_leaves_no_transaction_open(log: Log, lookups: Lookups) -> None:
    log.login("ann")
    log.post("ann", *("x" * MAX_TEXT_BYTES,) * 15)
    with lookups.view() as view:
        posts, more = pages.by_author(view, "ann", 0, 15, forwards=False)
    assert (len(posts), more) == (5, True)
    log.post("ann", "new")
    with lookups.view() as view:
        assert pages.by_author(view, "ann", 0, 1, forwards=False)[0][0][3] == "new"


def test_a_page_of_names_costs_the_same_among_thousands(machine, lookups: Lookups) -> None:
    fans = [f"fan{number:04}" for number in range(3000)]
    apply(machine, map(Login, ("star", *fans)))
    apply(machine, [write for fan in fans for write in (Follow(fan, "star"), Follow("star", fan))])
    apply(machine, [write for fan in fans[:1500] for write in (Unfollow(fan, "star"), Unfollow("star", fan))])
    steps = Steps(lookups)
    with lookups.view() as view:
        for of in Names:
            for prefix, cursor in (("", ""), ("fan2", ""), ("", "fan2900"), ("fan", "fan2900"), ("fan150", "")):
                assert len(pages.names(view, of, "star", prefix, cursor, 10)[0]) == 10
                assert steps.taken() < 5


@pytest.mark.parametrize("forwards", [True, False])
def test_a_page_of_posts_costs_the_same_among_thousands(log: Log, lookups: Lookups, forwards: bool) -> None:
    log.login("ann", "bob", "cid")
    log.follow("ann", "bob")
    log.follow("ann", "cid")
    _, middle, _ = (log.post(author, *"x" * 4000) for author in ("bob", "cid", "bob"))
    log.unfollow("ann", "bob")
    steps = Steps(lookups)
    with lookups.view() as view:
        for query, user in ((pages.timeline, "ann"), (pages.by_author, "bob")):
            for cursor in (0, middle):
                assert len(query(view, user, cursor, 10, forwards=forwards)[0]) == 10
                assert steps.taken() < 15


def test_the_newest_page_does_not_read_follows_that_ended_long_ago(machine, lookups: Lookups) -> None:
    apply(machine, map(Login, ("ann", "bob")))
    for number in range(1000):
        apply(machine, [Follow("ann", "bob"), Post("bob", (str(number),)), Unfollow("ann", "bob")])
    steps = Steps(lookups)
    with lookups.view() as view:
        assert [post[3] for post in pages.timeline(view, "ann", 0, 3, forwards=False)[0]] == ["999", "998", "997"]
    assert steps.taken() < 15
