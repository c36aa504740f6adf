"""Wake thousands of tasks without blocking the event loop for the time that all of them need."""

import asyncio
from collections import OrderedDict

# A woken task sends one message, which takes about 0.1 ms. A write needs several turns of the loop until its answer.
WAKES_PER_TURN = 32


class Waker:
    """Completes futures in the order of the calls, at most WAKES_PER_TURN in each turn of the event loop."""

    def __init__(self) -> None:
        self._room = WAKES_PER_TURN  # in this turn
        self._later = OrderedDict[asyncio.Future[None], None]()

    def wake(self, sleep: asyncio.Future[None]) -> None:
        """Complete the future on which a task waits, at once if this turn has room. You can repeat the call."""
        if not self._room:
            self._later[sleep] = None
        elif not sleep.done():
            if self._room == WAKES_PER_TURN:
                sleep.get_loop().call_soon(self._next_turn)
            self._room -= 1
            sleep.set_result(None)

    def _next_turn(self) -> None:
        self._room = WAKES_PER_TURN
        while self._later and self._room:
            self.wake(self._later.popitem(last=False)[0])
