"""Notice that calls arrive faster than this master can begin them.

Such calls wait in gRPC's core, where no limiter sees them. They expire there or right afterwards, unless
`max_waiting_calls` rejects them. The *backlog* is the number of all these calls, whether they still wait or have ended.
A bounded number of callers that get their responses, such as the library, cannot keep it growing.
"""

import asyncio
from collections import Counter, deque
from collections.abc import Callable

from tinysns.domain.overload import INTERVAL_SECONDS, MIN_GROWTH, STATE_INTERVALS, Sustained
from tinysns.domain.problems import Code

LATE_SECONDS = 0.05  # a call with less time is at its deadline. A rejection can still reach its caller


class Backlog:
    """Takes samples only while calls arrive, so that an idle master needs no timer.

    `is_busy`: returns whether this master uses most of its capacity. Otherwise, calls expire for another reason.
    `on_growth`: gets the code of an overload by most calls of that interval.
    """

    def __init__(self, is_busy: Callable[[], bool], on_growth: Callable[[Code], None]) -> None:
        self.unbegun_calls: Callable[[], int] = lambda: 0
        """returns how many calls wait for their handler, or have ended without it"""
        self._is_busy = is_busy
        self._on_growth = on_growth
        self._growth = Sustained()
        self._begun = Counter[Code]()  # in this interval
        self._expired = 0  # in their handlers
        self._samples = deque[int](maxlen=STATE_INTERVALS)  # several, because waiting calls come and go
        self._next_sample_at = 0.0

    def note_call(self, kind: Code) -> None:
        """`kind`: the code of an overload by such calls."""
        self._begun[kind] += 1
        if (now := _now()) < self._next_sample_at:
            return
        size = self.unbegun_calls() + self._expired
        if size - max(self._samples, default=size) > MIN_GROWTH * self._begun.total() and self._is_busy():
            self._growth.note_sign(now)
            self._on_growth(self._begun.most_common(1)[0][0])
        self._samples.append(size)
        self._begun.clear()
        self._next_sample_at = now + INTERVAL_SECONDS

    def note_cancellation(self, left_seconds: float | None) -> None:
        self._expired += _is_late(left_seconds)

    def has_used_up(self, left_seconds: float | None) -> bool:
        """Return whether a new call has probably spent its time in the backlog."""
        return _is_late(left_seconds) and self._growth.is_on(_now())


def _is_late(left_seconds: float | None) -> bool:
    return left_seconds is not None and left_seconds < LATE_SECONDS


def _now() -> float:
    return asyncio.get_running_loop().time()
