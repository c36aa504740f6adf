"""A limiter lets bursts wait, and keeps its server busy with quick answers under a lasting overload."""

import asyncio
import math
from collections import deque
from statistics import median

import pytest

from tinysns.runtime import limiter as module
from tinysns.runtime.limiter import END_SECONDS, MAX_WAIT_SECONDS, Deadline, Limiter, Overload, TooLate

PLACES = 8
CAPACITY = 50  # answers a second: one in each tick
LIMIT_SECONDS = 10.0


class World:
    """Callers and a server on a clock that only `run` advances. The server finishes reads that it has begun."""

    def __init__(self):
        self.now = 0.0
        self.serves = True
        self.overloads = []  # when each began
        self.limiter = Limiter(PLACES, Overload(lambda: self.overloads.append(self.now)), lambda: self.serves)
        self.answers = []  # (time, wait)
        self.refusals = self.timeouts = 0
        self._at_server = deque()
        self._callers = {}  # with the time at which each leaves

    def call(self, limit=LIMIT_SECONDS, *, again=False, tells_deadline=True):
        deadline = Deadline.after(limit if tells_deadline else math.inf) if limit else None
        task = asyncio.create_task(self._read(deadline, self.now, again))
        self._callers[task] = self.now + (limit or math.inf)
        task.add_done_callback(lambda _: self._callers.pop(task, None))
        return task

    async def _read(self, deadline, began, again):
        try:
            async with self.limiter.place(deadline):
                self._at_server.append(answered := asyncio.Event())
                try:
                    await answered.wait()
                except asyncio.CancelledError:
                    if answered in [*self._at_server][PLACES:]:
                        self._at_server.remove(answered)
                    raise
        except TooLate:
            self.refusals += 1
            return False
        finally:
            if again and not asyncio.current_task().cancelling():
                self.call(again=True)
        self.answers.append((self.now, self.now - began))
        return True

    async def run(self, seconds, load=0.0, **options):
        for tick in range(round(seconds * CAPACITY)):
            for _ in range(int(load * (tick + 1)) - int(load * tick)):
                self.call(**options)
            for _ in range(3):
                await asyncio.sleep(0)
            self.now += 1 / CAPACITY
            if self.serves and self._at_server:
                self._at_server.popleft().set()
            for task in [task for task, leaves_at in self._callers.items() if leaves_at < self.now]:
                self.timeouts += task.cancel()
                del self._callers[task]

    def waits_of_last(self, seconds):
        return [wait for at, wait in self.answers if at > self.now - seconds]


@pytest.fixture
def world(monkeypatch):
    world = World()
    monkeypatch.setattr(module, "_now", lambda: world.now)
    return world


@pytest.mark.parametrize("others", [{}, {"limit": 1}, {"limit": 1, "tells_deadline": False}], ids=str)
async def test_a_burst_that_fits_its_time_limit_loses_no_read_beside_other_callers(world, others):
    burst = [world.call() for _ in range(9 * CAPACITY)]
    await world.run(15, load=0.2, **others)
    assert all(task.result() for task in burst)
    assert not world.overloads


async def test_a_burst_that_does_not_fit_gets_what_it_can_and_is_no_overload(world):
    for _ in range(100 * CAPACITY // 5):
        world.call()
    await world.run(15)
    assert len(world.answers) > 0.98 * LIMIT_SECONDS * CAPACITY
    assert not world.overloads


async def test_callers_that_wait_for_each_answer_all_get_their_turn(world):
    for _ in range(5 * CAPACITY):
        world.call(again=True)
    await world.run(30)
    assert (world.refusals, world.timeouts, world.overloads) == (0, 0, [])


@pytest.mark.parametrize("options", [{}, {"limit": 0.3}, {"limit": 2, "tells_deadline": False}], ids=str)
@pytest.mark.parametrize("load", [2, 5])
async def test_an_overload_gets_quick_answers_at_full_rate_and_ends_with_its_cause(world, load, options):
    await world.run(20, load, **options)
    waits = world.waits_of_last(5)
    assert world.limiter.overload.is_on
    assert len(waits) > 0.9 * 5 * CAPACITY
    assert median(waits) <= MAX_WAIT_SECONDS + (PLACES + 1) / CAPACITY
    await world.run(5, 0.5, **options)
    assert max(world.waits_of_last(1)) < 2 / CAPACITY
    await world.run(END_SECONDS, 0.5, **options)
    assert not world.limiter.overload.is_on
    assert len(world.overloads) == 1


async def test_a_mild_overload_is_one_overload(world):
    await world.run(200, 1.1)
    assert len(world.overloads) == 1
    assert median(world.waits_of_last(60)) < 1


async def test_callers_that_repeat_a_refused_read_do_not_keep_an_overload_going(world):
    for _ in range(2 * CAPACITY):
        world.call(again=True)
    await world.run(10, 5)
    assert world.limiter.overload.is_on
    await world.run(END_SECONDS + 1)
    refusals = world.refusals
    await world.run(10)
    assert (world.refusals, world.limiter.overload.is_on) == (refusals, False)


async def test_a_read_without_a_deadline_waits_out_an_overload(world):
    await world.run(10, 5)
    patient = [world.call(None) for _ in range(CAPACITY)]
    await world.run(2, 5)
    assert all(task.done() for task in patient)
    assert sum(wait > 2 * MAX_WAIT_SECONDS for wait in world.waits_of_last(2)) > CAPACITY / 2


async def test_a_short_deadline_works_on_an_idle_server_whatever_earlier_reads_have_needed(world):
    for _ in range(CAPACITY):
        world.call()
    await world.run(2)
    world.call(2.5 / CAPACITY)
    await world.run(1)
    assert len(world.answers) == CAPACITY + 1


async def test_a_read_that_cannot_end_in_time_does_not_begin(world):
    for _ in range(CAPACITY):
        world.call()
    world.call(0.95)  # it gets a place before that, but not its answer
    await world.run(2)
    assert (world.refusals, world.timeouts) == (1, 0)


@pytest.mark.parametrize("seconds", [6, 30])
async def test_an_outage_is_no_overload(world, seconds):
    await world.run(2, 0.5)
    world.serves = False
    await world.run(seconds, 0.5)
    assert world.refusals == 0
    world.serves = True
    await world.run(20, 0.5)
    assert not world.overloads
    assert (world.timeouts + world.refusals > 0) == (seconds > LIMIT_SECONDS)


@pytest.mark.parametrize("turns", range(4))
async def test_callers_that_leave_at_any_moment_keep_no_place(world, turns):
    callers = [world.call() for _ in range(3 * PLACES)]
    await asyncio.sleep(0)
    for caller in callers[:PLACES]:
        caller.cancel()
    for _ in range(turns):
        await asyncio.sleep(0)
    for caller in callers:
        caller.cancel()
    await asyncio.wait(callers)
    assert len(world.limiter) == 0
