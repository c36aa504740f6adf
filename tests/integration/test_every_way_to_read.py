"""G2 to G4: every way to write and read agrees with a plain model, from empty data on, through kills and hangs.

Each round opens subscribers with all kinds of start. One master is killed or hangs amid a burst of concurrent writes
(bursts.py), and random writes follow. They end with a post of BELL, whom all users follow. So a subscriber that misses
a post fails at once, not by a timeout.

Each fault has one round. Some CASES depend on timing, so further rounds follow until each case has occurred.
READ_SEEDS=20 runs twenty clusters instead of one.
"""

import asyncio
import itertools
import os
import random
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial

import pytest

from tests.integration import bursts
from tests.integration.options import QUICK_ELECTIONS
from tests.integration.subscribers import (
    SECONDS,
    CourseSubscriber,
    GrpcSubscriber,
    LibrarySubscriber,
    Model,
    PollingSubscriber,
    Post,
    Subscriber,
    plain,
)
from tinysns.client import Client, Definite, Limits
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster

pytestmark = [pytest.mark.cluster, pytest.mark.tier("main")]

BELL = "bell"
ROUND_WRITES = 25
MAX_BATCH_POSTS = 4
# No post expires before a live subscriber has it.
KEEP_POSTS = bursts.MAX_POSTS + ROUND_WRITES * MAX_BATCH_POSTS + 1
FAULTS = list(itertools.product((signal.SIGKILL, signal.SIGSTOP), ("leader", "standby", "reader")))
CASES = {*bursts.CASES, "polls return many waiting posts in a row"}
MAX_ROUNDS = 60


async def at_once(coroutines) -> None:
    async with asyncio.TaskGroup() as group:
        for coroutine in coroutines:
            group.create_task(coroutine)


class Run:
    """One cluster, its model, and the subscribers that are open."""

    def __init__(self, service: LocalCluster, stack: AsyncExitStack, seed: int) -> None:
        self.service, self.stack, self.random = service, stack, random.Random(seed)
        self.model, self.subscribers = Model(), list[Subscriber]()
        self.healthy = list(service.names)
        self._clients: dict[str, Client] = {}  # by token

    def new_client(self, user: str, limits: Limits = HOWEVER_SLOW) -> Client:
        token = self.model.tokens.get(user, "")
        return Client(self.service.client_routers, ca=self.service.ca, token=token, limits=limits)

    async def client_of(self, user: str) -> Client:
        token = self.model.tokens.get(user, "")
        if token not in self._clients:
            self._clients[token] = await self.stack.enter_async_context(self.new_client(user))
        return self._clients[token]

    async def user(self, name: str):
        return (await self.client_of(name)).user(name)

    @property
    def users(self) -> list[str]:
        return sorted(self.model.tokens.keys() - {BELL})

    def fork_random(self) -> random.Random:
        return random.Random(self.random.random())

    def cursor(self) -> int:
        """Return the position of any post, even one that is gone, or a position next to it."""
        return self.random.choice(self.model.posts)[0].position - self.random.randrange(2) if self.model.posts else 0

    # -- writes --------------------------------------------------------------------------------------------------------

    async def add_user(self, name: str) -> None:
        await (await self.user(name)).login()
        self.model.tokens[name] = ""
        for target in (BELL, "ann"):
            if name not in (BELL, target):
                await self.toggle_follow(name, target)

    async def follow(self, name: str, target: str) -> None:
        if (name, target) not in self.model.follows:
            await self.toggle_follow(name, target)

    async def toggle_follow(self, name: str, target: str) -> None:
        user = await self.user(name)
        await (user.unfollow if (name, target) in self.model.follows else user.follow)(target)
        self.model.follows ^= {(name, target)}

    async def post(self, author: str, count: int, characters: int = 0) -> None:
        texts = [f"{len(self.model.posts) + n}".ljust(characters, "x") + "\n" for n in range(count)]
        self.model.post(await (await self.user(author)).post(texts), author, texts)

    async def write(self) -> None:
        name, other = self.random.sample(self.users, 2)
        if self.random.random() < 0.3:
            await self.toggle_follow(name, other)
        else:  # long posts end a page early
            await self.post(name, self.random.randint(2, MAX_BATCH_POSTS), self.random.choice((0,) * 9 + (60_000,)))

    async def prepare_burst(self, name: str) -> bursts.Burst:
        """Add the posts that the burst deletes."""
        for _ in range(bursts.TARGETS // MAX_BATCH_POSTS):
            await self.post(name, MAX_BATCH_POSTS)
        targets = [post.position for post in self.model.by(name)[-bursts.TARGETS :]]
        other = self.random.choice([user for user in self.users if user != name])
        return bursts.Burst(self.model, self.fork_random(), await self.user(name), other, targets)

    async def delete(self, post: Post) -> None:
        assert await (await self.user(post.author)).delete_post(post.position)
        self.model.deleted.add(post.position)

    async def delete_posts(self) -> None:
        for name in self.users:
            for post in self.model.by(name)[-3:][: self.random.randrange(3)]:
                await self.delete(post)

    async def change_token(self, name: str) -> None:
        """Register or free the name. A new token ends its open timelines."""
        earlier, token = await self.client_of(name), self.random.choice(("", f"token-{len(self.model.posts)}"))
        await (earlier.user(name).register(token) if token else earlier.user(name).revoke())
        self.model.tokens[name] = token
        if not token:
            return
        with pytest.raises(Definite, match="registered"):
            await earlier.history(name)
        for subscriber in [subscriber for subscriber in self.subscribers if subscriber.user == name]:
            if isinstance(subscriber, LibrarySubscriber):
                with pytest.raises(Definite, match="registered"):
                    await asyncio.wait_for(subscriber.task, SECONDS)
            self.subscribers.remove(subscriber)

    @asynccontextmanager
    async def fault(self, number: signal.Signals, role: str) -> AsyncIterator[Callable[[], None]]:
        """Yield the function that injects the fault, and undo the fault at the end."""
        leader = await self.service.leader()
        standby = self.random.choice([name for name in self.service.voters if name != leader])
        host = {"leader": leader, "standby": standby, "reader": self.service.readers[0]}[role]
        pid = self.service.master_pid(host)
        self.healthy.remove(host)
        try:
            yield partial(os.kill, pid, number)
        finally:
            if number == signal.SIGSTOP:
                with suppress(ProcessLookupError):  # its slave has killed it
                    os.kill(pid, signal.SIGCONT)
        await self.service.leader()
        self.healthy.append(host)

    # -- reads ---------------------------------------------------------------------------------------------------------

    async def open_subscribers(self, name: str) -> None:
        """Open one subscriber of each kind for each kind of start."""

        def choose() -> str:
            return self.random.choice(self.healthy)

        openings = []
        for after, newest in ((0, 0), (self.cursor(), 0), (0, 1), (0, 7), (self.cursor(), 30)):
            library = LibrarySubscriber(self.model, name, after, newest)
            openings.append((library, library.open(await self.client_of(name))))
            for quiet, backlog in ((False, False), (True, False), (self.random.random() < 0.5, True)):
                if newest or not backlog:
                    raw = GrpcSubscriber(self.model, name, after, newest)
                    openings.append((raw, raw.open(self.service, choose, quiet=quiet, backlog=backlog)))
        if not self.model.tokens[name]:  # a course client has no token
            course = CourseSubscriber(self.model, name)
            openings.append((course, course.open(self.service.router)))
        for subscriber, _ in openings:
            self.subscribers.append(subscriber)
            self.stack.push_async_callback(subscriber.close)
        await at_once(opening for _, opening in openings)

    async def check_live_subscribers(self) -> None:
        await at_once(subscriber.check() for subscriber in self.subscribers)
        for subscriber in [subscriber for subscriber in self.subscribers if isinstance(subscriber, GrpcSubscriber)]:
            if self.random.random() < 0.7:  # each check of such a subscriber costs a TLS handshake
                self.subscribers.remove(subscriber)

    async def ring_and_check(self) -> None:
        await self.post(BELL, 1)
        await self.check_live_subscribers()
        await self.learn_retention()

    async def open_poller(self, name: str) -> PollingSubscriber:
        poller = PollingSubscriber(self.model, name, self.fork_random())
        await poller.open(await self.client_of(name))
        self.stack.push_async_callback(poller.close)
        return poller

    async def check_deletion_after_unfollow(self, poller: PollingSubscriber, author: str, *, is_away: bool) -> None:
        """A former follower learns of a deletion, although it resumes after a later post.

        `is_away`: its timeline is closed during the deletion.
        """
        await self.follow(poller.user, author)
        await self.post(author, 1)
        await self.ring_and_check()
        await poller.check()
        await self.toggle_follow(poller.user, author)
        if is_away:
            await poller.close()
        await self.delete(self.model.by(author)[-1])
        await self.post(BELL, 1)
        if is_away:
            await poller.resume()
        await poller.check()
        await poller.resume()
        await poller.check_deletions(KEEP_POSTS)

    async def learn_retention(self) -> None:
        """Let the model drop the posts before the oldest one of the service, which must obey the documented limits."""
        client, model = await self.client_of(BELL), self.model
        pages = [await client.author_page(name, limit=1, forwards=True) for name in model.tokens]
        first_kept = min(page.posts[0].position for page in pages if page.posts)
        assert first_kept >= model.first_kept
        model.first_kept = first_kept
        assert sum(post.position >= first_kept for post, _ in model.posts) < 2 * (KEEP_POSTS + MAX_BATCH_POSTS)
        assert all(model.is_kept(post) or post.position in model.deleted for post, _ in model.posts[-KEEP_POSTS:])

    async def check_stored_posts(self, name: str) -> None:
        client, model = await self.client_of(name), self.model
        for host in self.healthy:
            only = [self.service.client_masters[host]]
            for after, newest in ((0, 0), (self.cursor(), 0), (0, self.random.randint(1, 30)), (self.cursor(), 500)):
                history = await client.history(name, after, newest=newest, only=only)
                assert plain(history) == model.timeline(name, after, newest), f"{name} on {host}: {after}, {newest}"
        for read, posts in ((client.timeline_page, model.timeline(name)), (client.author_page, model.by(name))):
            for cursor, forwards in itertools.product((0, self.cursor()), (False, True)):
                later = [post for post in posts if post.position > cursor]
                earlier = [post for post in reversed(posts) if post.position < cursor or not cursor]
                assert await self._all_pages(read, name, cursor, forwards) == (later if forwards else earlier)

    async def _all_pages(self, read, name: str, cursor: int, forwards: bool) -> list:
        posts, more = [], True
        while more:
            page = await read(name, cursor, limit=self.random.choice((1, 7, 20, 1000)), forwards=forwards)
            assert page.posts or not posts, "`more` has announced a post"
            posts, cursor, more = posts + plain(page.posts), page.cursor, page.more
        return posts

    async def check_course_client_of_a_master(self, name: str) -> None:
        await self.learn_retention()  # any post can make older ones expire
        subscriber = CourseSubscriber(self.model, name)
        await subscriber.open(self.service.masters[self.random.choice(self.healthy)])
        self.stack.push_async_callback(subscriber.close)
        await self.post(BELL, 1)
        await subscriber.check()


async def one_round(run: Run, number: int, fault: tuple[signal.Signals, str]) -> None:
    await run.follow("ann", "bob")
    burst = await run.prepare_burst("bob")  # the newcomer does not follow bob: its timeline is empty at the fault
    await run.ring_and_check()
    await run.add_user(newcomer := f"user{number}")
    for name in (newcomer, run.random.choice(run.users)):
        await run.open_subscribers(name)
    poller = await run.open_poller("ann")
    async with run.fault(*fault) as inject:
        await burst.run(partial(run.new_client, "bob"), inject)
        for _ in range(ROUND_WRITES):
            await run.write()
        await run.ring_and_check()
        await poller.check()
        await poller.check_deletions(KEEP_POSTS)
        await run.delete_posts()
        await run.check_deletion_after_unfollow(poller, "bob", is_away=number % 2 == 1)
    await poller.close()
    await run.change_token(run.random.choice(run.users))
    await run.check_course_client_of_a_master([name for name in run.users if not run.model.tokens[name]][-1])
    await run.check_live_subscribers()
    await run.learn_retention()
    await at_once(map(run.check_stored_posts, run.users))


@pytest.mark.parametrize("seed", range(int(os.environ.get("READ_SEEDS", "1"))))
async def test_every_way_to_read_agrees_with_a_model(make_service: Callable[..., LocalCluster], seed: int) -> None:
    master = QUICK_ELECTIONS | {"retention_posts": KEEP_POSTS}  # the model holds with any leader, and many leaders hang
    service = make_service(3, readers=1, settings={"master": master})
    service.start()
    await service.ready()
    async with AsyncExitStack() as stack:
        run = Run(service, stack, seed)
        for name in (BELL, "ann", "bob"):
            await run.add_user(name)
        faults = itertools.cycle(run.random.sample(FAULTS, len(FAULTS)))
        await run.open_subscribers("bob")
        async with run.fault(*next(faults)) as inject:
            inject()  # before the first post of the cluster
            await run.post("ann", MAX_BATCH_POSTS)
            await run.ring_and_check()
        for number in range(MAX_ROUNDS):
            if number >= len(FAULTS) and run.model.cases.keys() >= CASES:
                break
            await one_round(run, number, next(faults))
        print(run.model.cases)
        missing = CASES - run.model.cases.keys()
        assert not missing, f"{MAX_ROUNDS} rounds had none of these cases"
        assert run.model.first_kept > run.model.posts[KEEP_POSTS][0].position, "posts have expired"
