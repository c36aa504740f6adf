"""Admit the queries of timelines in order, a few at a time, so that a crowd of clients cannot overload a master.

After a failover, thousands of timelines open at once. The master finishes those that it has admitted, and drops those
whose client has left. When the queue is full, it gives each further client its own time to return. These times are as
far apart as the queries are, so the clients find room.

Each lane of query_runner.py has its own queue here. So long queries take no room from short ones.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc

from tinysns.rpc.failures import CallFailed
from tinysns.rpc.room import Claim
from tinysns.runtime.limiter import Deadline, Limiter
from tinysns.service.reads.load import MAX_LONG_RUNNING, MAX_RUNNING, Load, slot
from tinysns.service.reads.queries import Queries
from tinysns.service.reads.query_runner import Lane
from tinysns.service.timelines.budget import Budget
from tinysns.service.timelines.opening import Limits, Stretch, TimelinePage, read_page
from tinysns.service.timelines.progress import Progress

MAX_WAITING = 2_000  # in each lane; a further new timeline fails with RESOURCE_EXHAUSTED and a time to return
MAX_RETURN_SECONDS = 30.0  # further clients all get this time: those that never return must not delay the others
# The stretches (opening.py) that timelines keep between their pages. Without room, each page looks up all follows.
MAX_KEPT_BYTES = 8 * 1024 * 1024
_KEPT_SHARE = 1 / (MAX_RUNNING + MAX_LONG_RUNNING)  # of the room, because each running query can add a stretch
_NEW_WEIGHT = 0.05  # of the newest query in the average


class ReadQueue:
    """The queues of one master, and the memory that its timelines keep between two queries."""

    def __init__(self, budget: Budget, load: Load) -> None:
        self.lanes = {lane: LaneQueue(budget, load.new_limiter(lane)) for lane in Lane}
        self._budget = budget
        self._kept_bytes = 0

    @property
    def stretch_limit_bytes(self) -> int:
        """The limit for a stretch from a query that has a slot."""
        return min(int(_KEPT_SHARE * (MAX_KEPT_BYTES - self._kept_bytes)), self._budget.page_limit_bytes)

    def count_kept(self, added_bytes: int) -> None:
        """Count the memory of a stretch here and in the budget. A negative number releases it."""
        self._kept_bytes += added_bytes
        self._budget.held_bytes += added_bytes


class PageReader:
    """Reads the pages of one timeline in order, and keeps its stretch between them. End with `close`."""

    def __init__(self, queue: ReadQueue, reads: Queries, user: str) -> None:
        self._queue = queue
        self._reads = reads
        self._user = user
        self._rest: Stretch | None = None
        self._search_lane = Lane.SHORT  # after one long search, the short lane would only abandon the next ones

    @property
    def next_lane(self) -> Lane:
        """The first lane to try for the next page."""
        return Lane.SHORT if self._rest else self._search_lane

    async def read(self, lane: Lane, progress: Progress, max_posts: int, claim: Claim) -> TimelinePage:
        """Return the next page. `progress` must have moved over the page before. Raise NoRoom or LongQuery."""
        async with self._queue.lanes[lane].slot() as max_bytes:
            limits = Limits(max_posts, max_bytes, self._queue.stretch_limit_bytes)
            page = await self._reads.run_in(lane, read_page, self._user, progress, self._rest, limits)
            claim.require(page.memory_bytes)
            if not self._rest:
                self._search_lane = lane
            self._keep(page.rest)
            return page

    def close(self) -> None:
        self._keep(None)

    def _keep(self, rest: Stretch | None) -> None:
        old_bytes, new_bytes = (stretch.memory_bytes if stretch else 0 for stretch in (self._rest, rest))
        self._queue.count_kept(new_bytes - old_bytes)
        self._rest = rest


class LaneQueue:
    """The queue for one lane."""

    def __init__(self, budget: Budget, limiter: Limiter) -> None:
        self._budget = budget
        self._limiter = limiter
        self._query_seconds = 0.005  # a moving average, including the wait for its turn
        self._last_return_at = 0.0

    @asynccontextmanager
    async def slot(self, deadline: Deadline | None = None, *, may_refuse: bool = False) -> AsyncIterator[int]:
        """Run the block after those that came earlier. Return the bytes of memory that its page may take.

        `deadline`: raise CallFailed if the query is shed (runtime/limiter.py).
        `may_refuse`: raise CallFailed if the queue is full. Only for new timelines whose client can try again.
        """
        loop = asyncio.get_running_loop()
        if may_refuse and len(self._limiter) >= self._limiter.limit + MAX_WAITING:
            raise self._refusal(loop.time())
        async with slot(self._limiter, deadline):
            began = loop.time()
            max_bytes = self._budget.page_limit_bytes
            with self._budget.holding(max_bytes):
                yield max_bytes
            self._query_seconds += _NEW_WEIGHT * (loop.time() - began - self._query_seconds)

    def _refusal(self, now: float) -> CallFailed:
        gap_seconds = self._query_seconds / self._limiter.limit
        half_empty_at = now + gap_seconds * MAX_WAITING / 2
        self._last_return_at = min(max(self._last_return_at, half_empty_at) + gap_seconds, now + MAX_RETURN_SECONDS)
        seconds = self._last_return_at - now
        sentence = f"{len(self._limiter)} timelines are opening on this master; try again in {seconds:.1f} s"
        return CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", sentence, seconds)
