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
from tinysns.service.reads.query_runner import Lane
from tinysns.service.timelines.budget import Budget

# Further queries wait, as do those of a stream with as many unsent pages. Each limit is twice the threads of its lane:
# they stay busy, and other calls find a short queue there.
MAX_RUNNING = 8
MAX_LONG_RUNNING = 2
MAX_WAITING = 2_000  # in each lane; a further new timeline fails with RESOURCE_EXHAUSTED and a time to return
MAX_RETURN_SECONDS = 30.0  # further clients all get this time: those that never return must not delay the others
_NEW_WEIGHT = 0.05  # of the newest query in the average


class ReadQueue:
    """The queues of one master."""

    def __init__(self, budget: Budget) -> None:
        self.lanes = {Lane.SHORT: LaneQueue(budget, MAX_RUNNING), Lane.LONG: LaneQueue(budget, MAX_LONG_RUNNING)}


class LaneQueue:
    """The queue for one lane."""

    def __init__(self, budget: Budget, max_running: int) -> None:
        self._budget = budget
        self._max_running = max_running
        self._running = asyncio.Semaphore(max_running)
        self._admitted = 0  # running and waiting
        self._query_seconds = 0.005  # a moving average, including the wait for its turn
        self._last_return_at = 0.0

    @asynccontextmanager
    async def slot(self, *, may_refuse: bool = False) -> AsyncIterator[int]:
        """Run the block after those that came earlier. Return the bytes of memory that its page may take.

        `may_refuse`: raise CallFailed if the queue is full. Only for new timelines whose client can try again.
        """
        loop = asyncio.get_running_loop()
        if may_refuse and self._admitted >= self._max_running + MAX_WAITING:
            raise self._refusal(loop.time())
        self._admitted += 1
        try:
            async with self._running:
                began = loop.time()
                max_bytes = self._budget.page_limit_bytes
                with self._budget.holding(max_bytes):
                    yield max_bytes
                self._query_seconds += _NEW_WEIGHT * (loop.time() - began - self._query_seconds)
        finally:
            self._admitted -= 1

    def _refusal(self, now: float) -> CallFailed:
        gap_seconds = self._query_seconds / self._max_running
        half_empty_at = now + gap_seconds * MAX_WAITING / 2
        self._last_return_at = min(max(self._last_return_at, half_empty_at) + gap_seconds, now + MAX_RETURN_SECONDS)
        seconds = self._last_return_at - now
        sentence = f"{self._admitted} timelines are opening on this master; try again in {seconds:.1f} s"
        return CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", sentence, seconds)
