"""Wait for a condition that sends no event."""

import asyncio
import inspect
import time
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")
What = str | Callable[[], str]
"""The goal of a wait, for its failure. A function can add the last state. Default: the source of the condition."""


def wait_until(
    condition: Callable[[], T | None], what: What = "", seconds: float = 180.0, *, pause_seconds: float = 0.005
) -> T:
    """Poll until the condition returns a true value, and return that value."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < end, _failure(condition, what, seconds)
        time.sleep(pause_seconds)
    return result


async def until(
    condition: Callable[[], object], what: What = "", seconds: float = 60.0, *, pause_seconds: float = 0.002
) -> Any:
    """Poll by the clock of the event loop until the condition returns a true value, and return that value.

    The condition can be a coroutine function.
    """
    loop = asyncio.get_running_loop()
    end = loop.time() + seconds
    while True:
        result = condition()
        if inspect.iscoroutine(result):
            result = await result
        if result:
            return result
        assert loop.time() < end, _failure(condition, what, seconds)
        await asyncio.sleep(pause_seconds)


def _failure(condition: Callable[[], object], what: What, seconds: float) -> str:
    goal = what() if callable(what) else what
    if not goal:
        goal = inspect.getsource(condition).strip() if inspect.isfunction(condition) else repr(condition)
    return f"not within {seconds:g} s: {goal}"


async def fast_forward(condition: Callable[[], object], seconds: float) -> None:
    """Advance the clock of the event loop in small steps until the condition holds, by `seconds` at most.

    Use this for a timeout that must come after an event: make the timeout long, wait for the event, and call this.
    """
    loop = asyncio.get_running_loop()
    clock, steps = loop.time, 0
    loop.time = lambda: clock() + seconds * steps / 100
    while steps < 100 and not condition():
        steps += 1
        await asyncio.sleep(0.002)
    await until(condition)
