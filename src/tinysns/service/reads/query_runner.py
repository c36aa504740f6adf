"""Decide where a query runs, so that neither the event loop nor a short query waits for a long one.

Nobody knows the cost of a query in advance. So it starts in the *short lane*, which abandons it if it is *long*: if it
takes more than MAX_SHORT_STEPS in SQLite. The *long lane* then repeats it, and finishes it. Steps also limit the rows
that Python handles, and a slow disk or a busy machine adds none. They do not count the length of a text, so searches
read only keys (storage/schema.py).

The short lane uses the event loop, because a trip to a thread costs more than a usual query. These rules protect it:

- The loop abandons a query that is *slow*: it has waited for the disk. A read cannot be interrupted, so the loop waits
  for a few. Threads repeat that query, and wait for the disk in parallel.
- After a slow query, all queries skip the loop for a multiple of its duration. So the loop waits for a slow disk
  rarely, and never while threads keep reading from it. Time alone never makes a query slow: on a busy machine or in a
  thread, all take longer, and they would keep each other off the loop.
- The loop runs queries only for a part of each turn.
- After some turns, queries *rest* while the loop has other work. gRPC needs several turns for each call or message.
  Without rests, writes would wait behind a flood of reads.
- A rest lasts longer while that work is mostly new reads. Otherwise, a flood of cheap reads would stay in gRPC, where
  nothing can measure or shed it.

A query whose caller has left is dropped, even while it runs. The limiters of load.py limit the queries that wait here.
"""

import asyncio
import itertools
import math
import resource
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from enum import Enum, auto
from typing import Any, NamedTuple, TypeAlias, TypeVar

import apsw

from tinysns.replication.interface import Submitter
from tinysns.rpc.failures import CallFailed
from tinysns.storage.lookups import Lookups

T = TypeVar("T")

MAX_SECONDS = 0.05  # for file systems whose reads the kernel does not count
TURN_SECONDS = 0.002  # further queries start in the next turn of the loop
RUN_SECONDS = 0.02  # queries rest after they have run for so long, and then for as long
_REST_STEP_SECONDS = 0.001  # the shortest timer of the loop
_IDLE_CPU_SECONDS = 0.0001  # a loop without other work needs less in such a step
THREADS_FACTOR = 50  # slow queries take a fiftieth of the loop's time at most
_FACTOR_IN_THREADS = 5  # bridges the gaps between reads from the disk; queries take ten times as long in busy threads
MAX_SHORT_STEPS = 45_000  # of SQLite's virtual machine: 5 to 10 ms, or a page for about 1,000 follows
_MAX_THREADS_SECONDS = 60.0
_LOOK_SECONDS = 0.001  # between two looks at the cost of a query, each of which is a system call
_CHECK_EVERY_STEPS = 100  # on the loop: a few look-ups
_SHORT_CHECKS = 5  # within MAX_SHORT_STEPS; each check in a thread waits for the GIL
_LONG_CHECK_EVERY_STEPS = 200_000
_SHORT_THREADS = 4  # SQLite reads hold the GIL most of the time, so more threads would not be faster
_THIS_THREAD = getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF)  # a Mac counts only for the process


class Lane(Enum):
    SHORT = auto()
    """The event loop or a thread runs the query, unless it is long."""
    LONG = auto()
    """The query waits for the other long ones, and runs to its end."""


class LongQuery(Exception):
    """The short lane has abandoned a query. Run it in the long lane."""


class _Abandoned(Enum):
    """Why a query has no result."""

    FOR_THREADS = auto()
    FOR_LONG_LANE = auto()


_Outcome: TypeAlias = T | CallFailed | _Abandoned


class _Cost:
    """What the calling thread has used since the creation of this object."""

    def __init__(self) -> None:
        self.began, self._before = time.monotonic(), _usage()
        self._next_look_at = self.began + _LOOK_SECONDS

    def has_read(self) -> bool:
        return _usage().ru_inblock > self._before.ru_inblock

    def is_slow(self) -> bool:
        """Return whether the thread has waited for a disk. A wait for a processor is no sleep, so it does not count."""
        now = time.monotonic()
        if now < self._next_look_at:
            return False
        is_slow = self.has_read() or (now - self.began > MAX_SECONDS and _usage().ru_nvcsw > self._before.ru_nvcsw)
        self._next_look_at = now if is_slow else now + _LOOK_SECONDS
        return is_slow


class _Rest(NamedTuple):
    """The clocks and the count of arrivals at the start of a rest, and its limit in a flood."""

    began: float
    cpu_seconds: float
    arrivals: int
    max_seconds: float


class QueryRunner:
    """`max_rest_seconds`: returns how long a rest may last in a flood; 0: queries do not rest."""

    def __init__(self, lookups: Lookups, submitter: Submitter, max_rest_seconds: Callable[[], float]) -> None:
        self._lookups, self._submitter, self._max_rest_seconds = lookups, submitter, max_rest_seconds
        self.arrivals = 0
        """Add one for each new read."""
        self._short_threads = ThreadPoolExecutor(_SHORT_THREADS, "sns-read")
        # Each further thread would compete with the loop for the GIL and the processors.
        self._long_thread = ThreadPoolExecutor(1, "sns-long-read")
        # Long queries wait here, because the queue of an executor keeps cancelled work until its turn.
        self._long_turn = asyncio.Lock()
        self._waiting = deque[tuple[Callable[[], Any], asyncio.Future[Any]]]()  # for the loop
        self._threads_until = 0.0
        self._run_seconds = 0.0  # on the loop, since the last rest
        self._ran_at = 0.0
        self._is_closed = False

    async def run(self, query: Callable[[], T], lane: Lane) -> T:
        """Call `query` in one read transaction. It may be called twice, so it must change nothing.

        Lane.SHORT can raise LongQuery.
        """
        outcome: _Outcome[T]
        if lane is Lane.LONG:
            async with self._long_turn:
                await self._submitter.make_way_for_checkpoint()
                outcome = await self._call_in(self._long_thread, query, _LONG_CHECK_EVERY_STEPS, math.inf)
        else:
            outcome = await self._queue_for_loop(query) if self._may_use_loop() else _Abandoned.FOR_THREADS
            if outcome is _Abandoned.FOR_THREADS:
                steps = MAX_SHORT_STEPS // _SHORT_CHECKS
                outcome = await self._call_in(self._short_threads, query, steps, _SHORT_CHECKS)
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
        for threads in (self._short_threads, self._long_thread):
            threads.shutdown(wait=False, cancel_futures=True)

    async def _call_in(
        self, threads: ThreadPoolExecutor, query: Callable[[], T], check_every_steps: int, max_checks: float
    ) -> _Outcome[T]:
        """Call `query` in a thread. Abandon it after `max_checks`, or once the caller has left."""
        if self._is_closed:  # while this query waited for its lane
            raise asyncio.CancelledError
        checks = itertools.count(1)
        has_left = False

        def call() -> _Outcome[T]:
            cost = _Cost()
            outcome = self._call(query, lambda: has_left or next(checks) > max_checks, check_every_steps)
            if cost.has_read():
                self._skip_loop(cost, _FACTOR_IN_THREADS)
            return outcome

        try:
            return await asyncio.get_running_loop().run_in_executor(threads, call)
        finally:
            has_left = True

    def _may_use_loop(self) -> bool:
        """Each query first commits the applied entries, and the loop must not wait for that."""
        return time.monotonic() >= self._threads_until and self._submitter.is_state_free

    def _queue_for_loop(self, query: Callable[[], T]) -> "asyncio.Future[_Outcome[T]]":
        loop = asyncio.get_running_loop()
        if not self._waiting:
            loop.call_soon(self._take_turn)
        result: asyncio.Future[_Outcome[T]] = loop.create_future()
        self._waiting.append((query, result))
        return result

    def _take_turn(self) -> None:
        began = time.monotonic()
        if began - self._ran_at > RUN_SECONDS:
            self._run_seconds = 0.0
        if self._run_seconds > RUN_SECONDS and (max_seconds := self._max_rest_seconds()):
            self._run_seconds = 0.0
            return self._rest(_Rest(began, time.thread_time(), self.arrivals, max_seconds), -math.inf)
        while self._waiting:
            self._answer(*self._waiting.popleft())
            if time.monotonic() >= began + TURN_SECONDS:
                break
        self._ran_at = time.monotonic()
        self._run_seconds += self._ran_at - began
        if self._waiting:
            asyncio.get_running_loop().call_soon(self._take_turn)

    def _rest(self, rest: _Rest, cpu_seconds_before: float) -> None:
        """Take the next turn once the loop is idle, or the rest is over."""
        cpu_seconds = time.thread_time()
        is_flooded = cpu_seconds - rest.cpu_seconds < TURN_SECONDS * (self.arrivals - rest.arrivals)
        end = rest.began + (rest.max_seconds if is_flooded else RUN_SECONDS)
        if cpu_seconds - cpu_seconds_before > _IDLE_CPU_SECONDS and time.monotonic() < end:
            asyncio.get_running_loop().call_later(_REST_STEP_SECONDS, self._rest, rest, cpu_seconds)
        else:
            self._take_turn()

    def _answer(self, query: Callable[[], T], result: "asyncio.Future[_Outcome[T]]") -> None:
        if result.cancelled():
            return
        try:
            result.set_result(self._call_here(query) if self._may_use_loop() else _Abandoned.FOR_THREADS)
        except Exception as e:  # the caller gets each error, as from a thread
            result.set_exception(e)

    def _call_here(self, query: Callable[[], T]) -> _Outcome[T]:
        cost, steps = _Cost(), 0

        def must_end() -> bool:
            nonlocal steps
            steps += _CHECK_EVERY_STEPS
            return steps > MAX_SHORT_STEPS or cost.is_slow()

        outcome = self._call(query, must_end, _CHECK_EVERY_STEPS)
        if cost.is_slow():
            self._skip_loop(cost, THREADS_FACTOR)
        return _Abandoned.FOR_LONG_LANE if isinstance(outcome, _Abandoned) and steps > MAX_SHORT_STEPS else outcome

    def _call(self, query: Callable[[], T], must_end: Callable[[], bool], check_every_steps: int) -> _Outcome[T]:
        """Return expected errors, and raise the others: they close the connection of the view."""
        with self._lookups.view() as view:
            view.database.set_progress_handler(must_end, check_every_steps)
            try:
                return query()
            except CallFailed as e:
                return e
            except apsw.InterruptError:
                return _Abandoned.FOR_THREADS
            finally:
                view.database.set_progress_handler(None)

    def _skip_loop(self, cost: _Cost, factor: float) -> None:
        now = time.monotonic()
        until = now + min(factor * (now - cost.began), _MAX_THREADS_SECONDS)
        self._threads_until = max(self._threads_until, until)  # a race of threads only shortens this time


def _usage() -> resource.struct_rusage:
    return resource.getrusage(_THIS_THREAD)
