"""Wake thousands of tasks without blocking the event loop for the time that all of them need."""

import asyncio
from collections import OrderedDict

# A woken task sends one message, which takes about 0.1 ms. A write needs several turns of the loop until its answer.
WAKES_PER_TURN = 32


class Waker:
    """Sets events in the order of the calls, at most WAKES_PER_TURN in each turn of the event loop."""

    def __init__(self) -> None:
        self._woken = 0  # in this turn
        self._later = OrderedDict[asyncio.Event, None]()

    def wake(self, event: asyncio.Event) -> None:
        """Set the event, at once if this turn has room. A late wake-up can find that its task has done the work."""
        if self._woken >= WAKES_PER_TURN:
            self._later[event] = None
        elif not event.is_set():
            if not self._woken:
                asyncio.get_running_loop().call_soon(self._next_turn)
            self._woken += 1
            event.set()

    def _next_turn(self) -> None:
        self._woken = 0
        while self._later and self._woken < WAKES_PER_TURN:
            self.wake(self._later.popitem(last=False)[0])
