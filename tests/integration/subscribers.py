"""A plain model of timelines, and live subscribers of each kind that test_every_way_to_read.py compares with it."""

import asyncio
from collections import Counter
from contextlib import aclosing
from random import Random
from typing import NamedTuple

import grpc

from tests.integration import course_clients
from tests.waiting import until
from tinysns.client import Client
from tinysns.client.low_level import timeline_batches
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.tls import MASTER, opener_for_clients
from tinysns.wire.v1 import sns_pb2, sns_pb2_grpc

SECONDS = 120.0
MANY_POSTS = 10  # more than one write has


class Post(NamedTuple):
    position: int
    author: str
    text: str


def plain(posts) -> list[Post]:
    return [Post(post.position, post.author, post.text) for post in posts]


def _numbers(posts: list) -> list[str]:
    return [post[-1].rstrip("x\n") for post in posts]


class Model:
    """A post goes to the users who follow its author at that moment. Only a deletion or its age removes it."""

    def __init__(self) -> None:
        self.tokens: dict[str, str] = {}  # of all users; empty if the name is not registered
        self.follows = set[tuple[str, str]]()
        self.posts: list[tuple[Post, set[str]]] = []  # with its receivers; also deleted and expired ones
        self.deleted = set[int]()
        self.first_kept = 0  # a position
        self.cases = Counter[str]()  # how often each case that depends on timing has occurred

    def post(self, position: int, author: str, texts: list[str]) -> None:
        receivers = {user for user, target in self.follows if target == author}
        self.posts += [(Post(position + n, author, text), receivers) for n, text in enumerate(texts)]

    def is_kept(self, post: Post) -> bool:
        return post.position >= self.first_kept and post.position not in self.deleted

    def by(self, author: str) -> list[Post]:
        return [post for post, _ in self.posts if post.author == author and self.is_kept(post)]

    def timeline(self, user: str, after: int = 0, newest: int = 0) -> list[Post]:
        kept = [post for post, receivers in self.posts if user in receivers and self.is_kept(post)]
        return [post for post in kept[-newest:] if post.position > after]


class Subscriber:
    """A timeline that stays open. `expected` starts with its stored posts; `check` adds the later ones."""

    def __init__(self, model: Model, user: str, after: int, newest: int) -> None:
        self.user, self._after, self._newest = user, after, newest
        self._model, self._token, self._known_posts = model, model.tokens[user], len(model.posts)
        self._expected = model.timeline(user, after, newest)
        self._name = f"{type(self).__name__} of {user}, after {after}, newest {newest}"

    async def check(self) -> None:
        """Read up to the last expected post. No post may have been removed since the previous check."""
        self._expected += [post for post, users in self._model.posts[self._known_posts :] if self.user in users]
        received, expected = await self._read_to(self._expected[-1]), self._as_sent(self._expected)
        assert received == expected, f"{self._name} got {_numbers(received)}, not {_numbers(expected)}"
        self._expected, self._known_posts = [], len(self._model.posts)

    def _as_sent(self, posts: list[Post]) -> list:
        return posts

    async def _read_to(self, last: Post) -> list:
        raise NotImplementedError


class LibrarySubscriber(Subscriber):
    """Reads in the background, so that the client library handles each fault when it happens."""

    async def open(self, client: Client) -> None:
        self._received = asyncio.Queue[Post]()
        has_caught_up = asyncio.Event()

        async def read() -> None:
            batches = timeline_batches(client, self.user, self._after, newest=self._newest, heartbeat_ms=100)
            async with aclosing(batches):
                async for batch in batches:
                    for post in plain(batch):
                        self._received.put_nowait(post)
                    if not batch:
                        has_caught_up.set()

        self.task = asyncio.create_task(read())
        await asyncio.wait_for(has_caught_up.wait(), SECONDS)

    async def close(self) -> None:
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)

    async def _read_to(self, last: Post) -> list[Post]:
        posts = [await asyncio.wait_for(self._received.get(), SECONDS)]
        while posts[-1].position < last.position:
            posts.append(await asyncio.wait_for(self._received.get(), SECONDS))
        return posts


class PollingSubscriber(Subscriber):
    """Reads posts and deletions with `get(0)`, and only during a check. It often resumes from its cursor."""

    def __init__(self, model: Model, user: str, random: Random) -> None:
        super().__init__(model, user, model.posts[-1][0].position, 0)
        self._random, self._received = random, list[Post]()
        self._known_deletions = set(model.deleted)

    async def open(self, client: Client) -> None:
        self._client = client
        self._timeline = await client.timeline(self.user, self._after, deletions=True).open()

    async def close(self) -> None:
        await self._timeline.aclose()

    async def resume(self) -> None:
        await self.close()
        self._after = self._timeline.cursor
        await self.open(self._client)

    async def check_deletions(self, newest: int) -> None:
        """Wait for the deletions among so many of the newest posts. Older posts may have expired."""
        wanted = {post.position for post, users in self._model.posts[-newest:] if self.user in users}
        while missing := (wanted & self._model.deleted) - self._known_deletions:
            await self._poll_for(f"the deletions of {missing}")

    async def _read_to(self, last: Post) -> list[Post]:
        while len(self._received) < MANY_POSTS and await self._poll():
            pass
        if len(self._received) == MANY_POSTS:
            self._model.cases["polls return many waiting posts in a row"] += 1
        while self._timeline.cursor < last.position:
            await self._poll_for(f"the post at {last.position}")
            if self._random.random() < 0.1:
                await self.resume()
        posts, self._received = self._received, []
        return posts

    async def _poll_for(self, what: str) -> None:
        await until(self._poll, f"{self._name} gets {what}", SECONDS)

    async def _poll(self) -> bool:
        post = await self._timeline.get(0)
        if post is None:
            return False
        if post.deleted:
            assert post.position in self._model.deleted, f"{self._name} got a false deletion: {post}"
            self._known_deletions.add(post.position)
        else:
            self._received += plain([post])
        return True


class GrpcSubscriber(Subscriber):
    """A client in another language, which does what sns.proto says. Each check calls the master that `choose` names."""

    async def open(self, service: LocalCluster, choose, *, quiet: bool, backlog: bool) -> None:
        self._service, self._choose, self._received = service, choose, list[Post]()
        self._request = sns_pb2.TimelineRequest(
            user=self.user, after_position=self._after, newest=self._newest, token=self._token, heartbeat_ms=20
        )
        self._request.quiet, self._request.backlog = quiet, backlog
        self._name += f", quiet {quiet}, backlog {backlog}"
        await self._catch_up()

    async def close(self) -> None:
        """No call stays open."""

    async def _read_to(self, last: Post) -> list[Post]:
        await self._catch_up()
        posts, self._received = self._received, []
        return posts

    async def _catch_up(self) -> None:
        request = self._request
        async with asyncio.timeout(SECONDS):
            while True:
                address = self._service.client_masters[self._choose()]
                async with opener_for_clients(self._service.ca, MASTER)(address) as channel:
                    try:
                        async for message in sns_pb2_grpc.SnsStub(channel).Timeline(request):
                            self._received += plain(message.posts)
                            if message.cursor or message.posts:
                                request.after_position = message.cursor or message.posts[-1].position
                                request.newest, request.backlog = 0, False
                            if message.caught_up or not message.ByteSize():
                                return
                    except grpc.aio.AioRpcError as e:
                        if e.code() is not grpc.StatusCode.UNAVAILABLE:
                            raise
                await asyncio.sleep(0.05)


class CourseSubscriber(Subscriber):
    """A course client. It gets no positions, and its 20 stored posts come newest first."""

    def __init__(self, model: Model, user: str) -> None:
        super().__init__(model, user, 0, 20)
        self._expected.reverse()

    async def open(self, address: str) -> None:
        self._client = course_clients.User(course_clients.SNS, address, self.user)
        self._stream = self._client.stream()
        await self._stream.write(course_clients.SET_STREAM)
        await asyncio.wait_for(self._stream.call.initial_metadata(), SECONDS)

    async def close(self) -> None:
        await self._client.close()

    def _as_sent(self, posts: list[Post]) -> list[tuple[str, str]]:
        return [(post.author, post.text.removesuffix("\n")) for post in posts]

    async def _read_to(self, last: Post) -> list[tuple[str, str]]:
        posts = await self._stream.read(1)
        while posts[-1:] != self._as_sent([last]):
            posts += await self._stream.read(1)
        return posts
