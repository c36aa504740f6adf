"""Propose the ticks by which sessions and idempotency keys age (storage/ticks.py)."""

import asyncio
import contextlib
import time
from collections.abc import Callable

from tinysns.domain import levels
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.storage import ticks
from tinysns.storage.state import StateMachine

_CHECKS_PER_TICK = 120
# The other masters step in a little later, so that ticks continue if no leader lives for a whole minute.
_STANDBY_FACTOR = 1.1


def _now() -> float:
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW)  # NTP can run the usual monotonic clock 10 % fast


async def propose_ticks(state: StateMachine, leads: Callable[[], bool], propose: Callable[[ticks.Tick], None]) -> None:
    """Run forever."""
    number, waiting_since = state.last_tick, _now()
    while True:
        await asyncio.sleep(ticks.TICK_SECONDS / _CHECKS_PER_TICK)
        if (seen := state.last_tick) != number or state.level < levels.WHOLE_DAY:
            number, waiting_since = seen, _now()
        elif _now() - waiting_since >= ticks.TICK_SECONDS * (1 if leads() else _STANDBY_FACTOR):
            with contextlib.suppress(NotServing, Overloaded):  # the next check tries again
                propose(ticks.Tick(number + 1))
                waiting_since = _now()
