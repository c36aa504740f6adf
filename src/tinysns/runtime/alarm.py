"""A timer that costs little to postpone, for deadlines that move with each message."""

import asyncio
import math
from collections.abc import Callable

_EARLY_SECONDS = 0.001  # uvloop's timers have whole milliseconds


class Alarm:
    """Calls `on_due` once the time of the last `set` has come. Use it on one event loop, and `close` it in the end."""

    __slots__ = ("_due", "_on_due", "_timer", "_timer_due", "now")

    def __init__(self, on_due: Callable[[], None]) -> None:
        self.now = asyncio.get_running_loop().time
        self._on_due = on_due
        self._due = self._timer_due = math.inf
        self._timer: asyncio.TimerHandle | None = None

    def set(self, seconds: float) -> None:
        """Replace the time. A later one needs no new timer: the running one checks it."""
        self._due = self.now() + seconds
        if self._due < self._timer_due - _EARLY_SECONDS:
            self._start(seconds)

    def cancel(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._timer_due = None, math.inf

    def close(self) -> None:
        """Cancel it for good. Its owner and `on_due` then form no cycle (garbage.py)."""
        self.cancel()
        self._on_due = lambda: None

    def _start(self, seconds: float) -> None:
        self.cancel()
        self._timer, self._timer_due = asyncio.get_running_loop().call_later(seconds, self._check), self._due

    def _check(self) -> None:
        if (left_seconds := self._due - self.now()) > _EARLY_SECONDS:
            self._start(left_seconds)
        else:
            self.cancel()
            self._on_due()
