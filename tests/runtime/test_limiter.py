"""A limiter lets bursts wait, reports queueing early, and sheds load only after reads have missed their deadlines."""

import asyncio
import math
import random
from collections import deque
from statistics import median

import pytest

from tinysns.domain.overload import INTERVAL_SECONDS, STATE_INTERVALS, TARGET_DELAY_SECONDS, State, Sustained
from tinysns.runtime import limiter as module
from tinysns.runtime.limiter import Deadline, Limiter, Shed

pytestmark = pytest.mark.seconds

SLOTS = 8
CAPACITY = 50  # answers a second: one in each tick
LIMIT_SECONDS = 10.0
END_SECONDS = 2 * STATE_INTERVALS * INTERVAL_SECONDS + 1  # from the start of SHEDDING to the end of PROBING


class World:
    """Callers and a server on a clock that only `run` advances. The server finishes reads that it has begun."""

    def __init__(self):
        self.now = 0.0
        self.serving_since = -math.inf
        self.speed = 1.0  # of the server, as a share of CAPACITY
        self.queueing = Sustained()
        self.limiter = Limiter(SLOTS, lambda: self.queueing.note_sign(self.now), lambda: self.serving_since)
        self.overloads = []  # when the limiter has first shed after a time in NORMAL
        self.reports = []  # when operators have begun to see queueing
        self._has_shed = self._is_reported = False
        self._random = random.Random(1)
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
            async with self.limiter.slot(deadline):
                self._at_server.append(answered := asyncio.Event())
                try:
                    await answered.wait()
                except asyncio.CancelledError:
                    if answered in [*self._at_server][SLOTS:]:
                        self._at_server.remove(answered)
                    raise
        except Shed:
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
            if self.serving_since < math.inf and self._at_server and self._random.random() < self.speed:
                self._at_server.popleft().set()
            self._watch()
            for task in [task for task, leaves_at in self._callers.items() if leaves_at < self.now]:
                self.timeouts += task.cancel()
                del self._callers[task]

    def _watch(self):
        state, is_reported = self.limiter.state, self.queueing.is_on(self.now)
        if state is State.SHEDDING and not self._has_shed:
            self.overloads.append(self.now)
        if is_reported and not self._is_reported:
            self.reports.append(self.now)
        self._has_shed = state is State.SHEDDING or (self._has_shed and state is not State.NORMAL)
        self._is_reported = is_reported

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
    assert (world.overloads, world.reports) == ([], [])


@pytest.mark.parametrize(("load", "seconds"), [(1.2, 45), (2, 9), (5, 2)])
async def test_too_many_reads_lose_none_as_long_as_all_can_keep_their_deadline(world, load, seconds):
    await world.run(seconds, load)
    await world.run(LIMIT_SECONDS)
    assert len(world.answers) == round(load * seconds * CAPACITY)


async def test_a_server_that_is_slow_for_a_while_loses_no_read(world):
    world.speed = 0.05
    await world.run(8, 0.8)
    world.speed = 1.0
    await world.run(20, 0.5)
    assert (world.refusals, world.timeouts) == (0, 0)


async def test_impatient_callers_do_not_make_an_older_burst_fail(world):
    burst = [world.call() for _ in range(9 * CAPACITY)]
    await world.run(7, load=2, limit=1)
    await world.run(3)
    assert all(task.result() for task in burst)


@pytest.mark.parametrize("load", [1.2, 2, 5])
async def test_sustained_queueing_is_reported_once_and_within_ten_seconds(world, load):
    await world.run(70, load)
    (reported_at,) = world.reports
    assert reported_at < 10
    await world.run(END_SECONDS + 5, 0.5)
    assert not world.queueing.is_on(world.now)


async def test_a_mild_overload_is_reported_although_the_speed_of_the_server_varies(world):
    await world.run(3, 1.2)
    for _ in range(2):
        await world.run(2, 0.9)  # as if the server were a third faster
        await world.run(1, 1.2)
    assert world.reports


@pytest.mark.parametrize("load", [2, 4])
async def test_bursts_of_a_few_seconds_are_not_reported(world, load):
    for _ in range(3):
        await world.run(3, load)
        await world.run(20, 0.5)
    assert not world.reports


async def test_a_burst_that_does_not_fit_gets_what_it_can_and_is_no_overload(world):
    for _ in range(100 * CAPACITY // 5):
        world.call()
    await world.run(15)
    assert len(world.answers) > 0.98 * LIMIT_SECONDS * CAPACITY
    assert not world.overloads


async def test_the_retries_of_a_burst_that_did_not_fit_all_succeed(world):
    for _ in range(18 * CAPACITY):
        world.call()
    await world.run(LIMIT_SECONDS + 0.1)
    retries = [world.call() for _ in range(world.timeouts + world.refusals)]
    await world.run(LIMIT_SECONDS)
    assert retries
    assert all(task.result() for task in retries)


async def test_callers_that_wait_for_each_answer_all_get_their_turn(world):
    for _ in range(5 * CAPACITY):
        world.call(again=True)
    await world.run(30)
    assert (world.refusals, world.timeouts, world.overloads) == (0, 0, [])


@pytest.mark.parametrize("limit", [1, 2, LIMIT_SECONDS])
@pytest.mark.parametrize("cancelled", [1, 10])
async def test_cancelled_batches_cost_later_ones_no_read(world, limit, cancelled):
    for _ in range(cancelled):
        batch = [world.call(limit) for _ in range(5 * CAPACITY)]
        await world.run(0.6)
        for task in batch:
            task.cancel()
        await asyncio.wait(batch)
    for _ in range(6):
        batch = [world.call(limit) for _ in range(round(0.7 * limit * CAPACITY))]
        await world.run(0.7 * limit + (SLOTS + 2) / CAPACITY)  # the server also finishes cancelled reads
        assert all(task.result() for task in batch)


@pytest.mark.parametrize("limit", [1, LIMIT_SECONDS])
async def test_batches_that_follow_each_other_do_not_keep_an_overload_going(world, limit):
    await world.run(20, 5, limit=limit)
    assert world.overloads
    began = world.now
    while world.now < began + END_SECONDS + limit:
        batch = [world.call(limit) for _ in range(round(0.7 * limit * CAPACITY))]
        while not all(task.done() for task in batch):
            await world.run(1 / CAPACITY)
    assert all(task.result() for task in batch)


async def test_a_pause_ends_an_overload(world):
    while not world.overloads:
        await world.run(0.1, 2, limit=0.5, tells_deadline=False)
    await world.run(1)
    batch = [world.call() for _ in range(3 * CAPACITY)]
    await world.run(4)
    assert all(task.result() for task in batch)


@pytest.mark.parametrize("options", [{}, {"limit": 0.3}, {"limit": 2, "tells_deadline": False}], ids=str)
@pytest.mark.parametrize("load", [2, 5])
async def test_an_overload_gets_quick_answers_at_full_rate_and_ends_with_its_cause(world, load, options):
    await world.run(35, load, **options)
    waits = world.waits_of_last(8)
    assert world.limiter.state is not State.NORMAL
    assert len(waits) > 0.9 * 8 * CAPACITY
    assert len(world.answers) > 0.85 * 35 * CAPACITY, "also while the overload begins"
    assert median(waits) <= TARGET_DELAY_SECONDS + (SLOTS + 1) / CAPACITY
    await world.run(5, 0.5, **options)
    assert max(world.waits_of_last(1)) < 2 / CAPACITY
    await world.run(END_SECONDS, 0.5, **options)
    assert world.limiter.state is State.NORMAL
    assert len(world.overloads) == 1


async def test_a_mild_overload_is_one_overload(world):
    await world.run(200, 1.1)
    assert len(world.overloads) == 1
    assert median(world.waits_of_last(60)) < 1


async def test_callers_that_repeat_a_refused_read_do_not_keep_an_overload_going(world):
    for _ in range(2 * CAPACITY):
        world.call(again=True)
    await world.run(20, 5)
    assert world.overloads
    await world.run(END_SECONDS + 1)
    refusals = world.refusals
    await world.run(10)
    assert (world.refusals, world.limiter.state) == (refusals, State.NORMAL)


async def test_a_read_without_a_deadline_waits_out_an_overload(world):
    await world.run(20, 5)
    patient = [world.call(None) for _ in range(CAPACITY)]
    await world.run(4, 5)
    assert world.overloads
    assert all(task.result() for task in patient)


async def test_a_short_deadline_works_on_an_idle_server_whatever_earlier_reads_have_needed(world):
    for _ in range(CAPACITY):
        world.call()
    await world.run(2)
    world.call(2.5 / CAPACITY)
    await world.run(1)
    assert len(world.answers) == CAPACITY + 1


async def test_a_new_read_is_shed_at_once_only_behind_a_long_queue_in_an_overload(world):
    while not world.overloads:
        assert not world.limiter.sheds_at_once()
        await world.run(0.1, 5)
    await world.run(1, 5)
    assert world.limiter.sheds_at_once()
    await world.run(0.5)
    assert (world.limiter.state, world.limiter.sheds_at_once()) == (State.SHEDDING, False)


async def test_a_queue_is_in_a_hurry_from_a_third_of_the_deadline_until_it_gives_up_on_some_reads(world):
    hurries = []
    for seconds in (6, 2, 14):
        await world.run(seconds, 2)
        hurries.append(world.limiter.is_in_a_hurry)
    assert hurries == [False, True, False]


@pytest.mark.parametrize("seconds", [6, 30])
async def test_an_outage_is_no_overload(world, seconds):
    await world.run(2, 0.5)
    world.serving_since = math.inf
    await world.run(seconds, 0.5)
    assert world.refusals == 0
    world.serving_since = world.now
    await world.run(20, 0.5)
    assert (world.refusals, world.reports) == (0, [])
    assert (world.timeouts > 0) == (seconds > LIMIT_SECONDS)


@pytest.mark.parametrize("turns", range(4))
async def test_callers_that_leave_at_any_moment_keep_no_slot(world, turns):
    callers = [world.call() for _ in range(3 * SLOTS)]
    await asyncio.sleep(0)
    for caller in callers[:SLOTS]:
        caller.cancel()
    for _ in range(turns):
        await asyncio.sleep(0)
    for caller in callers:
        caller.cancel()
    await asyncio.wait(callers)
    assert len(world.limiter) == 0
