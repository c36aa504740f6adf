"""Short queries run on the event loop, and no kind of long query keeps it waiting."""

import asyncio
import contextlib
import itertools
import math
import os
import sqlite3
import threading

import pytest

from tests.storage.logs import CLUSTER, Log
from tests.waiting import until
from tinysns.rpc.failures import CallFailed, unknown_user
from tinysns.service.reads import query_runner
from tinysns.service.reads.query_runner import Lane, LongQuery, QueryRunner
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine

BLOCKS_READ = query_runner._blocks_read
COUNT = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) SELECT count(*) FROM n"
LONG_ROWS = query_runner.MAX_SHORT_STEPS // 5  # each takes more than ten steps


@pytest.fixture
def machine(tmp_path):
    with contextlib.closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
        yield machine


@pytest.fixture
def lookups(machine):
    with contextlib.closing(Lookups(machine)) as lookups:
        yield lookups


@pytest.fixture
def runner(lookups, monkeypatch):
    """A runner for which no query is slow, however busy the machine is. Each test brings back one limit."""
    for limit in ("MAX_CPU_SECONDS", "MAX_SECONDS", "THREADS_FACTOR"):
        monkeypatch.setattr(query_runner, limit, math.inf)
    monkeypatch.setattr(query_runner, "_blocks_read", lambda: 0)
    monkeypatch.setattr(query_runner, "_UNCHECKED_SECONDS", 0.0)
    with contextlib.closing(QueryRunner(lookups, lambda: True)) as runner:
        yield runner


def is_on_loop():
    return threading.current_thread() is threading.main_thread()


async def test_a_short_query_needs_no_thread(runner):
    assert await runner.run(is_on_loop)


@pytest.mark.parametrize("answers", [[False], [True, False]], ids=["at once", "before its turn"])
async def test_a_query_uses_a_thread_while_the_state_is_busy(lookups, answers):
    with contextlib.closing(QueryRunner(lookups, iter(answers).__next__)) as runner:
        assert not await runner.run(is_on_loop)


@pytest.mark.parametrize("limit", ["MAX_CPU_SECONDS", "MAX_SECONDS"])
async def test_a_thread_repeats_a_slow_query_and_takes_the_next_ones(runner, lookups, monkeypatch, limit):
    monkeypatch.setattr(query_runner, limit, 0.001)
    tries = []

    def count():
        with lookups.view() as view:
            tries.append((is_on_loop(), view.database))
            return view.database.execute(COUNT, (1 << 60 if is_on_loop() else 1000,)).fetchall()

    assert await runner.run(count) == [(1000,)]
    assert tries == [(True, tries[0][1]), (False, tries[0][1])]
    assert not await runner.run(is_on_loop)


async def test_queries_return_to_the_loop_after_a_slow_one(runner, monkeypatch):
    monkeypatch.setattr(query_runner, "THREADS_FACTOR", 50)
    monkeypatch.setattr(query_runner, "MAX_SECONDS", 0.0)
    await runner.run(is_on_loop)
    monkeypatch.setattr(query_runner, "MAX_SECONDS", math.inf)
    async with asyncio.timeout(100):
        while not await runner.run(is_on_loop):
            pass


async def test_a_query_that_reads_from_the_disk_leaves_the_loop(runner, machine, lookups, monkeypatch):
    log = Log(machine)
    log.login("ada", "bob")
    log.follow("bob", "ada")
    log.post("ada", *["x" * 1000] * 100)
    machine.tidy()
    monkeypatch.setattr(query_runner, "_blocks_read", BLOCKS_READ)
    before, tries = BLOCKS_READ(), []

    def newest():
        tries.append(is_on_loop())
        return lookups.newest("bob", 100).posts

    with machine.database().open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert len(await runner.run(newest)) == 100
    if BLOCKS_READ() == before:
        pytest.skip("the kernel counts no reads on this file system")
    assert tries == [True, False]


async def test_the_loop_stays_free_while_threads_read_from_the_disk(runner, lookups, monkeypatch):
    monkeypatch.setattr(query_runner, "_blocks_read", itertools.count().__next__)
    free_after_first = itertools.chain([False], itertools.repeat(True))
    with contextlib.closing(QueryRunner(lookups, free_after_first.__next__)) as runner:
        assert [await runner.run(is_on_loop) for _ in range(2)] == [False, False]


async def test_other_work_runs_between_the_queries_of_a_crowd(runner, monkeypatch):
    monkeypatch.setattr(query_runner, "TURN_SECONDS", 0.0)
    order = []

    def query():
        order.append("query")
        asyncio.get_running_loop().call_soon(order.append, "other")

    await asyncio.gather(*(runner.run(query) for _ in range(3)))
    assert order == ["query", "other"] * 3


async def test_a_failed_or_cancelled_query_does_not_affect_the_next_one(runner, lookups):
    connections = []

    def refused():
        with lookups.view() as view:
            connections.append(view.database)
            raise unknown_user("ada")

    def wrong():
        with lookups.view() as view:
            view.database.execute("SELECT * FROM nothing")

    tasks = [asyncio.create_task(runner.run(query)) for query in (refused, refused, refused, wrong, is_on_loop)]
    await asyncio.sleep(0)
    tasks[0].cancel()
    outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    assert list(map(type, outcomes)) == [asyncio.CancelledError, CallFailed, CallFailed, sqlite3.OperationalError, bool]
    assert connections == [connections[0]] * 2, "a refusal keeps its connection"


class Counting:
    """A long query. Its tries in the long lane wait until `may_end` is set."""

    def __init__(self, lookups, rows=LONG_ROWS):
        self._lookups, self._rows = lookups, rows
        self.may_end = threading.Event()
        self.long_tries = 0

    def __call__(self):
        with self._lookups.view() as view:
            if threading.current_thread().name.startswith("sns-long-read"):
                self.long_tries += 1
                assert self.may_end.wait(60)
            return view.database.execute(COUNT, (self._rows,)).fetchone()[0]


@pytest.fixture
def in_threads(lookups):
    with contextlib.closing(QueryRunner(lookups, lambda: False)) as runner:
        yield runner


async def test_a_short_query_does_not_wait_for_long_ones(in_threads, lookups):
    counting = Counting(lookups)
    long_ones = asyncio.gather(*(in_threads.run(counting) for _ in range(16)))
    await until(lambda: counting.long_tries)
    assert await asyncio.wait_for(in_threads.run(Counting(lookups, 10)), 60) == 10
    counting.may_end.set()
    assert await long_ones == [LONG_ROWS] * 16
    assert counting.long_tries == 16


async def test_the_short_lane_reports_a_long_query(in_threads, lookups):
    with pytest.raises(LongQuery):
        await in_threads.run(Counting(lookups), Lane.SHORT)


async def test_queries_that_wait_for_the_disk_run_in_parallel_and_once(in_threads, lookups, monkeypatch):
    monkeypatch.setattr(query_runner, "_blocks_read", itertools.count().__next__)
    disk, tries = threading.Barrier(4, timeout=60), []

    def query():
        tries.append(disk.wait())
        return Counting(lookups, 1000)()

    assert await asyncio.gather(*(in_threads.run(query) for _ in range(4))) == [1000] * 4
    assert len(tries) == 4


async def test_long_queries_end_when_their_callers_leave(in_threads, lookups):
    endless = Counting(lookups, 1 << 60)
    callers = [asyncio.create_task(in_threads.run(endless, Lane.LONG)) for _ in range(5)]
    await until(lambda: endless.long_tries)
    for caller in callers:
        caller.cancel()
    await asyncio.wait(callers)
    endless.may_end.set()
    assert not await asyncio.wait_for(in_threads.run(is_on_loop, Lane.LONG), 60)
    assert endless.long_tries == 1


async def test_closing_cancels_the_long_queries_that_wait(in_threads, lookups):
    counting = Counting(lookups)
    callers = [asyncio.create_task(in_threads.run(counting, Lane.LONG)) for _ in range(5)]
    await until(lambda: counting.long_tries)
    in_threads.close()
    counting.may_end.set()
    await asyncio.wait(callers)
    assert [caller.cancelled() for caller in callers] == [False, True, True, True, True]
