"""The timeout follows the line and slow clusters, but not a master that alone is slow."""

from dataclasses import dataclass

import pytest

from tinysns.client._links import timing
from tinysns.client._links.timeout import Timeout

FLOOR_SECONDS = 0.25
PAGE_BYTES = 256 * 1024


@dataclass
class World:
    now: float = 0.0
    has_one_master: bool = False


@pytest.fixture
def world() -> World:
    return World()


@pytest.fixture
def timeout(world: World) -> Timeout:
    return Timeout(FLOOR_SECONDS, lambda: world.now, lambda _: world.has_one_master)


@pytest.mark.parametrize("masters", [2, 3, 7, 12])
def test_the_timeout_doubles_after_two_silent_masters(world: World, timeout: Timeout, masters: int) -> None:
    found = []
    for number in range(14):
        found.append(timeout.seconds)
        world.now += timeout.seconds
        timeout.note_expiry(f"h{number % masters}")
    assert found == [0.25, 0.25, 0.5, 0.5, 1, 1, 2, 2, 4, 4, *[timing.MAX_ANSWER_SECONDS] * 4]


def test_a_master_that_alone_gets_slower_in_steps_gets_no_more_time(world: World, timeout: Timeout) -> None:
    for step in range(100):
        world.now += 0.1
        timeout.note_answer("h1", step / 100)
        timeout.note_expiry("h1")
        timeout.note_answer("h2", 0.002)
        assert timeout.seconds == FLOOR_SECONDS


def test_the_only_master_gets_more_time(world: World, timeout: Timeout) -> None:
    world.has_one_master = True
    timeout.note_expiry("h1")
    assert timeout.seconds == 2 * FLOOR_SECONDS


def test_the_timeout_stays_raised_only_while_answers_need_it(world: World, timeout: Timeout) -> None:
    timeout.note_answer("h1", 0.4)
    for _ in range(100):
        world.now += 0.4
        timeout.note_answer("h2", 0.4)
        timeout.note_answer("h2", 0.002)  # a health check needs no disk
        assert timeout.seconds == 0.8
    for _ in range(5):
        world.now += 1
        timeout.note_answer("h2", 0.002)
    assert timeout.seconds == FLOOR_SECONDS


def test_a_far_line_raises_the_timeout_for_good(world: World, timeout: Timeout) -> None:
    for seconds in (0.45, 0.3, 2.0):
        timeout.note_round_trip(seconds)
    world.now += 3600
    assert timeout.seconds == 0.6


def test_a_long_message_gets_much_time_only_on_a_far_line(timeout: Timeout) -> None:
    timeout.note_round_trip(0.04)
    assert timeout.transfer_seconds(PAGE_BYTES) > 8 * PAGE_BYTES / 256_000
    assert timeout.transfer_seconds(300) == 0
    timeout.note_round_trip(0.002)
    assert timeout.transfer_seconds(PAGE_BYTES) < 0.1
