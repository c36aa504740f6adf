"""A timer for news that can wait, and that one message then carries together."""

import asyncio
import math
import time
from collections.abc import Callable

from tinysns.domain import pace


class BatchTimer:
    """Calls `on_due` once for all requests since its last call. Use it on one event loop."""

    def __init__(self, on_due: Callable[[], None]) -> None:
        self._on_due = on_due
        self._timer: asyncio.TimerHandle | None = None
        self._due = self._urgent_due = math.inf
        self._paused_until = 0.0

    def request(self, seconds: float, *, is_urgent: bool = False) -> None:
        """Ask for a call within `seconds`. A pause postpones it, unless it is urgent."""
        due = time.monotonic() + seconds
        if is_urgent and due < self._urgent_due:
            self._urgent_due = due
            self._schedule()
        elif not is_urgent and due < self._due:
            self._due = due
            self._schedule()

    def pause_for_failover(self) -> None:
        """Postpone earlier and later requests. A further failover does not extend the pause."""
        now = time.monotonic()
        if now >= self._paused_until:
            self._schedule()  # the timer at the end of the last pause can be late
            self._paused_until = now + pace.FAILOVER_SECONDS
            self._schedule()

    def _schedule(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        seconds = min(self._urgent_due, max(self._due, self._paused_until)) - time.monotonic()
        if seconds <= 0:
            self._call()
        elif seconds < math.inf:
            self._timer = asyncio.get_running_loop().call_later(seconds, self._call)

    def _call(self) -> None:
        self._timer, self._due, self._urgent_due = None, math.inf, math.inf
        self._on_due()
