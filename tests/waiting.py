"""Wait for a condition that sends no event."""

import asyncio
import time
from collections.abc import Callable


async def until(condition: Callable[[], object], seconds: float = 60.0) -> None:
    """Looks often, with a deadline, at what other tasks do."""
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"not within {seconds} s"
        await asyncio.sleep(0.002)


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
