"""Decide where a query runs, so that neither the event loop nor a short query waits for a long one.

Nobody knows the cost of a query in advance. So a query tries three places in order. The first two can abandon it, and
the next place then repeats it.

1. The event loop, because a trip to a thread costs more than a usual query. The loop abandons a query that is *slow*:
   it has read from the disk, or has passed a time limit. A read cannot be interrupted, so the loop waits for a few.
2. The *short lane*: threads that wait for the disk in parallel. They abandon a query that is *long*: it takes more than
   MAX_SHORT_STEPS in SQLite. Steps also limit the rows that Python handles. A slow disk or a busy machine adds none.
3. The *long lane*, which finishes each query.

Two further rules protect the loop:

- After a slow query, wherever it ran, all queries skip the loop for a multiple of its duration. So the loop waits for a
  slow disk rarely, and never while threads keep reading from it.
- The loop runs queries only for a part of each turn.

A query whose caller has left is dropped, even while it runs. So MAX_CALLS (rpc/server.py) and the queue of the
timelines (read_queue.py) limit the queries that wait here.
"""

import asyncio
import itertools
import math
import resource
import sqlite3
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from enum import Enum, auto
from functools import partial
from typing import Any, TypeAlias, TypeVar

from tinysns.rpc.failures import CallFailed
from tinysns.storage.lookups import Lookups

T = TypeVar("T")

MAX_CPU_SECONDS = 0.005  # not the time that has passed: during a failover, every query waits for a processor
MAX_SECONDS = 0.05  # for file systems whose reads the kernel does not count
TURN_SECONDS = 0.002  # further queries start in the next turn of the loop
THREADS_FACTOR = 50  # abandoned queries take a fiftieth of the loop's time at most
MAX_SHORT_STEPS = 50_000  # of SQLite's virtual machine: a few milliseconds, or a page for about 1,000 follows
_MAX_THREADS_SECONDS = 60.0
_UNCHECKED_SECONDS = 0.001  # a quicker query is never slow, which saves it the system calls
_CHECK_EVERY_STEPS = 100  # on the loop: a few look-ups
_SHORT_CHECKS = 5  # within MAX_SHORT_STEPS; each check in a thread waits for the GIL
_LONG_CHECK_EVERY_STEPS = 200_000
_SHORT_THREADS = 4  # SQLite reads hold the GIL most of the time, so more threads would not be faster
_LONG_THREADS = 1  # each further one competes with the loop for the GIL and the processors
_THIS_THREAD = getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF)  # a Mac counts only for the process


class Lane(Enum):
    SHORT = auto()
    """The event loop or a thread runs the query, unless it is long."""
    LONG = auto()
    """The query waits for the other long ones, and runs to its end."""


class LongQuery(Exception):
    """The short lane has abandoned a query. Run it in the long lane."""


class _Abandoned:
    """The outcome of a query that the next place must run."""


_Outcome: TypeAlias = T | CallFailed | _Abandoned


class _Cost:
    """What the calling thread has used since the creation of this object."""

    def __init__(self) -> None:
        self.began, self._cpu_seconds, self._blocks = time.monotonic(), time.thread_time(), _blocks_read()

    def is_slow(self) -> bool:
        seconds = time.monotonic() - self.began
        return seconds > _UNCHECKED_SECONDS and (
            seconds > MAX_SECONDS
            or _blocks_read() > self._blocks
            or time.thread_time() - self._cpu_seconds > MAX_CPU_SECONDS
        )


class QueryRunner:
    """`is_state_free`: whether the loop can commit the applied entries without a wait, as each query must first."""

    def __init__(self, lookups: Lookups, is_state_free: Callable[[], bool]) -> None:
        self._lookups, self._is_state_free = lookups, is_state_free
        self._short_threads = ThreadPoolExecutor(_SHORT_THREADS, "sns-read")
        self._long_threads = ThreadPoolExecutor(_LONG_THREADS, "sns-long-read")
        # Long queries wait here, because the queue of an executor keeps cancelled work until its turn.
        self._long_places = asyncio.Semaphore(2 * _LONG_THREADS)
        self._waiting = deque[tuple[Callable[[], Any], asyncio.Future[Any]]]()  # for the loop
        self._threads_until = 0.0
        self._is_closed = False

    async def run(self, query: Callable[[], T], lane: Lane | None = None) -> T:
        """Call `query` in one read transaction. It may be called three times, so it must change nothing.

        `lane`: use only this one. Lane.SHORT can raise LongQuery.
        """
        outcome: _Outcome[T] = _Abandoned()
        if lane is not Lane.LONG:
            if self._may_use_loop():
                outcome = await self._queue_for_loop(query)
            if isinstance(outcome, _Abandoned):
                steps = MAX_SHORT_STEPS // _SHORT_CHECKS
                outcome = await self._call_in(self._short_threads, query, steps, _SHORT_CHECKS)
        if lane is not Lane.SHORT and isinstance(outcome, _Abandoned):
            async with self._long_places:
                outcome = await self._call_in(self._long_threads, query, _LONG_CHECK_EVERY_STEPS, math.inf)
        if isinstance(outcome, _Abandoned):
            raise LongQuery
        if isinstance(outcome, CallFailed):
            raise outcome
        return outcome

    def close(self) -> None:
        """Cancel waiting queries. Running ones end in their threads."""
        self._is_closed = True
        while self._waiting:
            self._waiting.pop()[1].cancel()
        for threads in (self._short_threads, self._long_threads):
            threads.shutdown(wait=False, cancel_futures=True)

    async def _call_in(
        self, threads: ThreadPoolExecutor, query: Callable[[], T], check_every_steps: int, max_checks: float
    ) -> _Outcome[T]:
        """Call `query` in a thread. Abandon it after `max_checks`, or once the caller has left."""
        if self._is_closed:  # while this query waited for its lane
            raise asyncio.CancelledError
        checks = itertools.count(1)
        has_left = False

        def must_end(_: _Cost) -> bool:
            return has_left or next(checks) > max_checks

        try:
            loop = asyncio.get_running_loop()
            return await loop.run_in_executor(threads, self._call, query, must_end, check_every_steps)
        finally:
            has_left = True

    def _may_use_loop(self) -> bool:
        return time.monotonic() >= self._threads_until and self._is_state_free()

    def _queue_for_loop(self, query: Callable[[], T]) -> "asyncio.Future[_Outcome[T]]":
        loop = asyncio.get_running_loop()
        if not self._waiting:
            loop.call_soon(self._take_turn)
        result: asyncio.Future[_Outcome[T]] = loop.create_future()
        self._waiting.append((query, result))
        return result

    def _take_turn(self) -> None:
        end = time.monotonic() + TURN_SECONDS
        while self._waiting:
            self._answer(*self._waiting.popleft())
            if self._waiting and time.monotonic() >= end:
                asyncio.get_running_loop().call_soon(self._take_turn)
                return

    def _answer(self, query: Callable[[], T], result: "asyncio.Future[_Outcome[T]]") -> None:
        if result.cancelled():
            return
        try:
            may_run = self._may_use_loop()
            result.set_result(self._call(query, _Cost.is_slow, _CHECK_EVERY_STEPS) if may_run else _Abandoned())
        except Exception as e:  # the caller gets each error, as from a thread
            result.set_exception(e)

    def _call(self, query: Callable[[], T], must_end: Callable[[_Cost], bool], check_every_steps: int) -> _Outcome[T]:
        """Return expected errors, and raise the others: they close the connection of the view."""
        cost = _Cost()
        try:
            with self._lookups.view() as view:
                view.database.set_progress_handler(partial(must_end, cost), check_every_steps)
                try:
                    return query()
                except CallFailed as e:
                    return e
                except sqlite3.OperationalError as e:
                    if getattr(e, "sqlite_errorcode", 0) != sqlite3.SQLITE_INTERRUPT:
                        raise
                    return _Abandoned()
                finally:
                    view.database.set_progress_handler(None, 0)
        finally:
            if cost.is_slow():
                now = time.monotonic()
                until = now + min(THREADS_FACTOR * (now - cost.began), _MAX_THREADS_SECONDS)
                self._threads_until = max(self._threads_until, until)  # a race of threads only shortens this time


def _blocks_read() -> int:
    return resource.getrusage(_THIS_THREAD).ru_inblock
