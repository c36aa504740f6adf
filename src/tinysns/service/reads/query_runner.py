"""Run short queries on the event loop, and all others in threads.

A trip to a thread costs more than a usual query, and the threads compete with the loop for the GIL. But on the loop, a
query delays all other clients. Nobody knows its length in advance, so these rules limit that delay:

- A query is *long* once it has read from the disk, or has passed a time limit. The loop then abandons it, and a thread
  repeats it. A read from the disk cannot be interrupted, so the loop waits for the first few.
- After a long query, wherever it ran, all queries use threads for a multiple of its duration. So the loop waits for a
  slow disk rarely, and never while threads keep reading from it.
- The loop runs queries only for a part of each turn.
"""

import asyncio
import resource
import sqlite3
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeAlias, TypeVar

from tinysns.rpc.failures import CallFailed
from tinysns.storage.lookups import Lookups

T = TypeVar("T")

MAX_CPU_SECONDS = 0.005  # not the time that has passed: during a failover, every query waits for a processor
MAX_SECONDS = 0.05  # for file systems whose reads the kernel does not count
TURN_SECONDS = 0.002  # further queries start in the next turn of the loop
THREADS_FACTOR = 50  # abandoned queries take a fiftieth of the loop's time at most
_MAX_THREADS_SECONDS = 60.0
_UNCHECKED_SECONDS = 0.001  # a quicker query is always short, which saves it the system calls
_CHECK_EVERY_STEPS = 100  # of SQLite's virtual machine: a few look-ups
_THREADS = 4  # SQLite reads hold the GIL most of the time, so more threads would not be faster
_THIS_THREAD = getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF)  # a Mac counts only for the process


class _Abandoned:
    """The outcome of a query that a thread must run."""


_Outcome: TypeAlias = T | CallFailed | _Abandoned


class _Cost:
    """What the calling thread has used since the creation of this object."""

    def __init__(self) -> None:
        self.began, self._cpu_seconds, self._blocks = time.monotonic(), time.thread_time(), _blocks_read()

    def is_long(self) -> bool:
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
        self._executor = ThreadPoolExecutor(_THREADS, "sns-read")
        self._waiting = deque[tuple[Callable[[], Any], asyncio.Future[Any]]]()  # for the loop
        self._threads_until = 0.0

    async def run(self, query: Callable[[], T]) -> T:
        """Call `query` in one read transaction. It may be called twice, so it must change nothing."""
        outcome = await self._queue_for_loop(query) if self._may_use_loop() else _Abandoned()
        if isinstance(outcome, _Abandoned):
            outcome = await asyncio.get_running_loop().run_in_executor(self._executor, self._call, query)
        assert not isinstance(outcome, _Abandoned)
        if isinstance(outcome, CallFailed):
            raise outcome
        return outcome

    def close(self) -> None:
        """Cancel waiting queries. Running ones end in their threads."""
        while self._waiting:
            self._waiting.pop()[1].cancel()
        self._executor.shutdown(wait=False, cancel_futures=True)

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
            result.set_result(self._call(query, is_on_loop=True) if self._may_use_loop() else _Abandoned())
        except Exception as e:  # the caller gets each error, as from a thread
            result.set_exception(e)

    def _call(self, query: Callable[[], T], *, is_on_loop: bool = False) -> _Outcome[T]:
        """Return expected errors, and raise the others: they close the connection of the view."""
        cost = _Cost()
        try:
            with self._lookups.view() as view:
                view.database.set_progress_handler(cost.is_long if is_on_loop else None, _CHECK_EVERY_STEPS)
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
            if cost.is_long():
                now = time.monotonic()
                until = now + min(THREADS_FACTOR * (now - cost.began), _MAX_THREADS_SECONDS)
                self._threads_until = max(self._threads_until, until)  # a race of threads only shortens this time


def _blocks_read() -> int:
    return resource.getrusage(_THIS_THREAD).ru_inblock
