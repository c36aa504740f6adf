"""Writers and a follower that use a generated stub, as docs/grpc.md says, and what must hold about them."""

import asyncio
import itertools
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc

from bench.stub import channel_to
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.runtime.tasks import cancel
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

WRITERS = 8  # so that each master has a post in flight


def new_key() -> str:
    return str(uuid.uuid4())


class StubTraffic:
    """`retries`: how often the program may retry one call."""

    def __init__(self, sns: SnsStub, retries: int) -> None:
        self._sns, self._retries = sns, retries
        self.author, self.follower = (f"{name}-{new_key()}" for name in ("ann", "bob"))
        self.acknowledged: list[tuple[int, str]] = []
        self.received: list[tuple[int, str]] = []
        self.tasks: list[asyncio.Task[None]] = []
        self._numbers = itertools.count()
        self._last_numbers = WRITERS * [-1]
        self._is_stopping = False

    async def start(self) -> None:
        for user in (self.author, self.follower):
            await self._sns.Login(sns_pb2.LoginRequest(user=user, key=new_key()))
        await self._sns.Follow(sns_pb2.FollowRequest(user=self.follower, target=self.author, key=new_key()))
        self.tasks = [*map(asyncio.create_task, (self._read(), *map(self._write, range(WRITERS))))]

    async def goes_on(self) -> None:
        """Return once each writer has had new posts acknowledged, and the follower has as many."""
        goal = next(self._numbers) + 5 * WRITERS

        async def is_reached() -> bool:
            for task in filter(asyncio.Task.done, self.tasks):
                task.result()
            return min(self._last_numbers) > goal and len(self.received) >= count

        count = len(self.acknowledged) + WRITERS
        await until(is_reached, "more posts")

    async def finish(self) -> None:
        self._is_stopping = True
        await asyncio.gather(*self.tasks[1:])
        await self._post("last")  # a duplicate would come before it

        async def has_last() -> bool:
            return self.received[-1:] == self.acknowledged[-1:]

        await until(has_last, "the follower has the last post")
        assert self.received == sorted(self.acknowledged)

    async def _write(self, writer: int) -> None:
        while not self._is_stopping:
            await self._post(str(number := next(self._numbers)))
            self._last_numbers[writer] = number
            await asyncio.sleep(0.005)

    async def _post(self, text: str) -> None:
        request = sns_pb2.CreatePostRequest(author=self.author, texts=[text], key=new_key())
        for retries in itertools.count():
            try:
                reply = await self._sns.CreatePost(request, timeout=10)
                return self.acknowledged.append((reply.position, text))
            except grpc.aio.AioRpcError:
                if retries == self._retries:
                    raise

    async def _read(self) -> None:
        request = sns_pb2.TimelineRequest(user=self.follower)
        while True:
            try:
                async for message in self._sns.Timeline(request):
                    self.received += [(post.position, post.text) for post in message.posts]
                    request.after_position = self.received[-1][0]
            except grpc.aio.AioRpcError as e:
                if e.code() is not grpc.StatusCode.UNAVAILABLE:
                    raise


@asynccontextmanager
async def stub_traffic(service: LocalCluster, retries: int = 0) -> AsyncIterator[StubTraffic]:
    """Run the traffic over TLS during the block. Then assert that the follower has each post once, in order."""
    await service.ready()
    async with channel_to(service.client_masters.values(), service.ca) as channel:
        traffic = StubTraffic(SnsStub(channel), retries)
        try:
            await traffic.start()
            await traffic.goes_on()
            yield traffic
            await traffic.goes_on()
            await traffic.finish()
        finally:
            await cancel(*traffic.tasks)
