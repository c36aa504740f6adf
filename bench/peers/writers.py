"""The process of a workload's writers (chaos/helpers.py). All times are CLOCK_MONOTONIC in nanoseconds."""

import asyncio
import gc
import itertools
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from bench.peers.system import WAIT_SECONDS, Writer
from chaos.cannot_run import CannotRun

_POLL_SECONDS = 0.01


@dataclass(slots=True)
class Posted:
    """When the posts 0, 1, 2 ... of one author were sent and acknowledged."""

    sent_ns: list[int] = field(default_factory=list)
    acknowledged_ns: list[int] = field(default_factory=list)


class Writers:
    """Authors that share one client. Each has one post in flight."""

    def __init__(self, writer: Writer, authors: Sequence[str]) -> None:
        gc.disable()  # a collection would count as a pause of the servers
        self._tasks: list[asyncio.Task[None]] = []
        self._writer = writer
        self._posted = {author: Posted() for author in authors}
        self._stopping = False

    async def connect(self, leader: int) -> None:
        await self._writer.connect(leader)

    async def post(self, author: str, number: int) -> None:
        await self._writer.post(author, number)

    async def start(self, every_seconds: float, pause_seconds: float = 0.0) -> None:
        """Let each author post at this interval, but never before `pause_seconds` after its last acknowledgement."""
        posting = (self._keep_posting(author, every_seconds, pause_seconds) for author in self._posted)
        self._tasks = [*map(asyncio.create_task, posting)]

    async def wait_for_posts(self, count: int) -> None:
        """Wait until each author has so many more acknowledgements."""
        goals = [(posted.acknowledged_ns, len(posted.acknowledged_ns) + count) for posted in self._posted.values()]
        await self._until(lambda: all(len(times) >= goal for times, goal in goals), f"{count} acknowledgements")

    async def stop(self) -> list[Posted]:
        """Wait for the posts in flight, and return the times of each author."""
        self._stopping = True
        await self._until(lambda: all(task.done() for task in self._tasks), "the last acknowledgement")
        return [*self._posted.values()]

    async def _until(self, condition: Callable[[], bool], what: str) -> None:
        end = time.monotonic() + WAIT_SECONDS
        while True:
            for task in filter(asyncio.Task.done, self._tasks):
                task.result()  # raises its error
            if condition():
                return
            if time.monotonic() > end:
                raise CannotRun(f"waited {WAIT_SECONDS:g} s in vain for {what}")
            await asyncio.sleep(_POLL_SECONDS)

    async def _keep_posting(self, author: str, every_seconds: float, pause_seconds: float) -> None:
        posted, due = self._posted[author], time.monotonic()
        for number in itertools.count():
            posted.sent_ns.append(time.monotonic_ns())
            await self._writer.post(author, number)
            posted.acknowledged_ns.append(time.monotonic_ns())
            if self._stopping:
                return
            if every_seconds or pause_seconds:
                now = time.monotonic()
                due = max(due + every_seconds, now + pause_seconds)  # after a pause, there is no burst
                await asyncio.sleep(due - now)
