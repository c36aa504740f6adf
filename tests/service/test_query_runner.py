"""Short queries run on the event loop, and no kind of long query keeps it waiting."""

import asyncio
import contextlib
import itertools
import math
import os
import threading
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, PropertyMock

import apsw
import pytest

from tests.storage.logs import CLUSTER, Log
from tests.waiting import until
from tinysns.rpc.failures import CallFailed, unknown_user
from tinysns.service.reads import query_runner
from tinysns.service.reads.query_runner import Lane, LongQuery, QueryRunner
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine

USAGE = query_runner._usage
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


def new_runner(lookups, is_state_free=lambda: True, max_rest_seconds=lambda: 1):
    submitter = Mock(make_way_for_checkpoint=AsyncMock())
    type(submitter).is_state_free = PropertyMock(side_effect=is_state_free)
    return contextlib.closing(QueryRunner(lookups, submitter, max_rest_seconds))


def set_usage(monkeypatch, blocks=lambda: 0, sleeps=lambda: 0):
    monkeypatch.setattr(query_runner, "_usage", lambda: SimpleNamespace(ru_inblock=blocks(), ru_nvcsw=sleeps()))


def short(runner, query):
    return runner.run(query, Lane.SHORT)


@pytest.fixture
def runner(lookups, monkeypatch):
    """A runner for which no query is slow, however busy the machine is. Each test brings back one limit."""
    for limit in ("THREADS_FACTOR", "_FACTOR_IN_THREADS"):
        monkeypatch.setattr(query_runner, limit, math.inf)
    set_usage(monkeypatch)
    monkeypatch.setattr(query_runner, "MAX_SECONDS", 0.0)
    monkeypatch.setattr(query_runner, "_LOOK_SECONDS", 0.0)
    with new_runner(lookups) as runner:
        yield runner


def is_on_loop():
    return threading.current_thread() is threading.main_thread()


async def test_a_short_query_needs_no_thread(runner):
    assert await short(runner, is_on_loop)


@pytest.mark.parametrize("answers", [[False], [True, False]], ids=["at once", "before its turn"])
async def test_a_query_uses_a_thread_while_the_state_is_busy(lookups, answers):
    with new_runner(lookups, iter(answers).__next__) as runner:
        assert not await short(runner, is_on_loop)


@pytest.mark.parametrize("sign", ["blocks", "sleeps"])
async def test_a_thread_repeats_a_slow_query_and_takes_the_next_ones(runner, lookups, monkeypatch, sign):
    set_usage(monkeypatch, **{sign: itertools.count().__next__})
    tries = []

    def count():
        with lookups.view() as view:
            tries.append((is_on_loop(), view.database))
            return view.database.execute(COUNT, (1 << 60 if is_on_loop() else 1000,)).fetchall()

    assert await short(runner, count) == [(1000,)]
    assert tries == [(True, tries[0][1]), (False, tries[0][1])]
    assert not await short(runner, is_on_loop)


async def test_queries_return_to_the_loop_after_a_slow_one(runner, monkeypatch):
    monkeypatch.setattr(query_runner, "THREADS_FACTOR", 50)
    set_usage(monkeypatch, sleeps=itertools.count().__next__)  # in threads, these are waits for the GIL
    await short(runner, is_on_loop)
    async with asyncio.timeout(100):
        while not await short(runner, is_on_loop):
            pass


async def test_a_long_query_leaves_the_loop_once_and_keeps_no_other_from_it(runner, lookups):
    counting = Mock(side_effect=Counting(lookups))
    with pytest.raises(LongQuery):
        await short(runner, counting)
    assert counting.call_count == 1
    assert await short(runner, is_on_loop)


@pytest.mark.parametrize("may_rest", [True, False])
async def test_queries_rest_while_the_loop_has_other_work(runner, lookups, monkeypatch, may_rest):
    """The clock counts queries and turns of the other work, so the machine's speed decides nothing."""
    order = []
    clock = SimpleNamespace(monotonic=lambda: order.count("query") / 100, thread_time=lambda: order.count("other"))
    monkeypatch.setattr(query_runner, "time", clock)
    monkeypatch.setattr(query_runner, "_REST_STEP_SECONDS", 0.0)

    async def other():
        for _ in range(100):
            order.append("other")
            await asyncio.sleep(0)

    with new_runner(lookups, max_rest_seconds=lambda: float(may_rest)) as runner:
        await asyncio.gather(other(), *(short(runner, partial(order.append, "query")) for _ in range(10)))
    assert (order[-1] == "query") == may_rest


@pytest.mark.parametrize("is_flood", [True, False])
async def test_a_rest_lasts_longer_only_for_a_flood_of_new_reads(lookups, monkeypatch, is_flood):
    """A query takes 10 ms on the clock, and a turn of the other work 1 ms."""
    order = []

    def seconds():
        return order.count("query") / 100 + order.count("other") / 1000

    monkeypatch.setattr(query_runner, "time", SimpleNamespace(monotonic=seconds, thread_time=seconds))
    monkeypatch.setattr(query_runner, "_REST_STEP_SECONDS", 0.0)

    async def other():
        for _ in range(150):
            order.append("other")
            runner.arrivals += is_flood
            await asyncio.sleep(0)

    with new_runner(lookups) as runner:
        await asyncio.gather(other(), *(short(runner, partial(order.append, "query")) for _ in range(10)))
    assert (order[-1] == "query") == is_flood


async def test_a_long_query_begins_only_after_the_last_one_and_after_a_checkpoint(in_threads):
    order = []
    in_threads._submitter.make_way_for_checkpoint.side_effect = partial(order.append, "checkpoint")
    await asyncio.gather(*(in_threads.run(partial(order.append, "query"), Lane.LONG) for _ in range(3)))
    assert order == ["checkpoint", "query"] * 3


async def test_a_query_that_reads_from_the_disk_leaves_the_loop(runner, machine, lookups, monkeypatch):
    log = Log(machine)
    log.login("ada", "bob")
    log.follow("bob", "ada")
    log.post("ada", *["x" * 1000] * 100)
    machine.tidy()
    monkeypatch.setattr(query_runner, "_usage", USAGE)
    monkeypatch.setattr(query_runner, "MAX_SECONDS", math.inf)
    before, tries = USAGE().ru_inblock, []

    def newest():
        tries.append(is_on_loop())
        return lookups.newest("bob", 100).posts

    with machine.database().open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert len(await short(runner, newest)) == 100
    if USAGE().ru_inblock == before:
        pytest.skip("the kernel counts no reads on this file system")
    assert tries == [True, False]


async def test_the_loop_stays_free_while_threads_read_from_the_disk(runner, lookups, monkeypatch):
    set_usage(monkeypatch, blocks=itertools.count().__next__)
    free_after_first = itertools.chain([False], itertools.repeat(True))
    with new_runner(lookups, free_after_first.__next__) as runner:
        assert [await short(runner, is_on_loop) for _ in range(2)] == [False, False]


async def test_other_work_runs_between_the_queries_of_a_crowd(runner, monkeypatch):
    monkeypatch.setattr(query_runner, "TURN_SECONDS", 0.0)
    order = []

    def query():
        order.append("query")
        asyncio.get_running_loop().call_soon(order.append, "other")

    await asyncio.gather(*(short(runner, query) for _ in range(3)))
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

    tasks = [asyncio.create_task(short(runner, query)) for query in (refused, refused, refused, wrong, is_on_loop)]
    await asyncio.sleep(0)
    tasks[0].cancel()
    outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    assert list(map(type, outcomes)) == [asyncio.CancelledError, CallFailed, CallFailed, apsw.SQLError, bool]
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
    with new_runner(lookups, lambda: False) as runner:
        yield runner


async def test_a_short_query_does_not_wait_for_long_ones(in_threads, lookups):
    counting = Counting(lookups)
    long_ones = asyncio.gather(*(in_threads.run(counting, Lane.LONG) for _ in range(16)))
    await until(lambda: counting.long_tries)
    assert await asyncio.wait_for(short(in_threads, Counting(lookups, 10)), 60) == 10
    counting.may_end.set()
    assert await long_ones == [LONG_ROWS] * 16
    assert counting.long_tries == 16


async def test_the_short_lane_reports_a_long_query(in_threads, lookups):
    with pytest.raises(LongQuery):
        await in_threads.run(Counting(lookups), Lane.SHORT)


async def test_queries_that_wait_for_the_disk_run_in_parallel_and_once(in_threads, lookups, monkeypatch):
    set_usage(monkeypatch, blocks=itertools.count().__next__)
    disk, tries = threading.Barrier(4, timeout=60), []

    def query():
        tries.append(disk.wait())
        return Counting(lookups, 1000)()

    assert await asyncio.gather(*(short(in_threads, query) for _ in range(4))) == [1000] * 4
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
