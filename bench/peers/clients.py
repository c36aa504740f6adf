"""The client processes of the workloads (chaos/helpers.py). All times are CLOCK_MONOTONIC in nanoseconds."""

import asyncio
import gc
import itertools
import time
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, field

from bench.peers.system import WAIT_SECONDS, Subscriber, Writer
from chaos.cannot_run import CannotRun

_AT_ONCE = 4  # subscribers that connect; more would block the event loop for so long that others time out
_POLL_SECONDS = 0.01


@dataclass(slots=True)
class Posted:
    """When the posts 0, 1, 2 ... of one author were sent and acknowledged."""

    sent_ns: list[int] = field(default_factory=list)
    acknowledged_ns: list[int] = field(default_factory=list)


class _Clients:
    def __init__(self) -> None:
        gc.disable()  # a collection would count as a pause of the servers
        self._tasks: list[asyncio.Task[None]] = []
        self._errors: list[BaseException] = []

    def _start(self, work: Coroutine[None, None, None]) -> None:
        def on_done(task: asyncio.Task[None]) -> None:
            if not task.cancelled() and (error := task.exception()):
                self._errors.append(error)

        self._tasks.append(asyncio.create_task(work))
        self._tasks[-1].add_done_callback(on_done)

    async def _until(self, condition: Callable[[], bool], what: str) -> None:
        end = time.monotonic() + WAIT_SECONDS
        while not self._errors and not condition():
            if time.monotonic() > end:
                raise CannotRun(f"waited {WAIT_SECONDS:g} s in vain for {what}")
            await asyncio.sleep(_POLL_SECONDS)
        if self._errors:
            raise self._errors[0]


class Writers(_Clients):
    """Authors that share one client. Each has one post in flight."""

    def __init__(self, writer: Writer, authors: Sequence[str]) -> None:
        super().__init__()
        self._writer = writer
        self._posted = {author: Posted() for author in authors}
        self._stopping = False

    async def connect(self, leader: int) -> None:
        await self._writer.connect(leader)

    async def post(self, author: str, number: int) -> None:
        await self._writer.post(author, number)

    async def start(self, every_seconds: float) -> None:
        """Let each author post at this interval, but never before its last post is acknowledged."""
        for author in self._posted:
            self._start(self._keep_posting(author, every_seconds))

    async def wait_for_posts(self, count: int) -> None:
        """Wait until each author has so many more acknowledgements."""
        goals = [(posted.acknowledged_ns, len(posted.acknowledged_ns) + count) for posted in self._posted.values()]
        await self._until(lambda: all(len(times) >= goal for times, goal in goals), f"{count} acknowledgements")

    async def stop(self) -> list[Posted]:
        """Wait for the posts in flight, and return the times of each author."""
        self._stopping = True
        await self._until(lambda: all(task.done() for task in self._tasks), "the last acknowledgement")
        return [*self._posted.values()]

    async def _keep_posting(self, author: str, every_seconds: float) -> None:
        posted, due = self._posted[author], time.monotonic()
        for number in itertools.count():
            posted.sent_ns.append(time.monotonic_ns())
            await self._writer.post(author, number)
            posted.acknowledged_ns.append(time.monotonic_ns())
            if self._stopping:
                return
            if every_seconds:
                now = time.monotonic()
                due = max(due + every_seconds, now)  # after a pause, there is no burst
                await asyncio.sleep(due - now)


class Subscribers(_Clients):
    """Subscribers of one author."""

    def __init__(self, subscribers: Sequence[Subscriber]) -> None:
        super().__init__()
        self._subscribers = subscribers
        self._deliveries = Counter[int]()  # by the number of the post
        self._delivered_ns: dict[int, int] = {}

    async def start(self) -> None:
        room = asyncio.Semaphore(_AT_ONCE)

        async def join(subscriber: Subscriber) -> None:
            async with room:
                await subscriber.connect()
            self._start(self._read(subscriber))

        await asyncio.gather(*map(join, self._subscribers))

    async def wait_for_post(self, number: int) -> None:
        """Wait until all subscribers have this post."""
        await self._until(lambda: self._deliveries[number] >= len(self._subscribers), f"post {number}")

    async def deliveries(self) -> Counter[int]:
        """Return how often each post was delivered."""
        return self._deliveries

    async def delivered_ns(self) -> dict[int, int]:
        """Return the time of each post's last delivery."""
        return self._delivered_ns

    async def _read(self, subscriber: Subscriber) -> None:
        async for number in subscriber.numbers():
            self._deliveries[number] += 1
            self._delivered_ns[number] = time.monotonic_ns()
        raise CannotRun("lost a subscription: the server has ended it")
