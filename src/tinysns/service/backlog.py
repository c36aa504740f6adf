"""Notice that calls arrive faster than this master can accept them.

Such calls wait in gRPC's core, where no limiter sees them. This *backlog* grows until they expire there or right
afterwards, or until the core drops them (rpc/server.py). So an interval on a busy master is a sign of overload if the
backlog and its rejections grow, or if many calls expire, however short their deadlines are.
"""

import asyncio
from collections import Counter, deque
from collections.abc import Callable

from tinysns.domain.overload import INTERVAL_SECONDS, MAX_MISSED_PER_SERVED, MIN_GROWTH, STATE_INTERVALS, Sustained
from tinysns.domain.problems import Code
from tinysns.rpc.server import Intake

LATE_SECONDS = 0.05  # a call with less time is at its deadline. A rejection can still reach its caller
# An interval counts as having at least this many calls. `Intake` also counts methods that never reach `note_call`, so
# a few abandoned health checks would otherwise look like an overload.
_MIN_CALLS = 20


class Backlog:
    """Takes samples only while calls arrive, so that an idle master needs no timer.

    `is_busy`: returns whether this master uses most of its capacity. Otherwise, calls expire for another reason.
    `on_sign`: gets the code of an overload by most calls of that interval.
    """

    def __init__(self, is_busy: Callable[[], bool], on_sign: Callable[[Code], None]) -> None:
        self.intake: Callable[[], Intake] = Intake
        """returns the counts of the master's server"""
        self._is_busy = is_busy
        self._on_sign = on_sign
        self._overload = Sustained()
        self._begun = Counter[Code]()  # in this interval
        self._expired = 0  # in this interval, in their handlers
        self._samples = deque([Intake()], maxlen=STATE_INTERVALS)  # several, because waiting calls come and go
        self._rejected = 0  # the part of `Intake.unaccepted` that is known not to wait
        self._delays_reads = False
        self._next_sample_at = 0.0

    def note_call(self, kind: Code) -> None:
        """`kind`: the code of an overload by such calls."""
        self._begun[kind] += 1
        if _now() >= self._next_sample_at:
            self._end_interval(self.intake())

    def note_cancellation(self, left_seconds: float | None) -> None:
        self._expired += _is_late(left_seconds)

    def has_used_up(self, left_seconds: float | None) -> bool:
        """Return whether a new read has spent its time in the backlog, rather than having a short deadline."""
        return self._delays_reads and _is_late(left_seconds) and self._overload.is_on(_now())

    def _end_interval(self, sample: Intake) -> None:
        begun, ((kind, _),) = self._begun.total(), self._begun.most_common(1)
        growth = sample.unaccepted - max(earlier.unaccepted for earlier in self._samples)
        expired = max(0, sample.dead - self._samples[-1].dead) + self._expired
        calls = max(begun, _MIN_CALLS)
        if not self._is_busy():
            self._rejected = sample.unaccepted
        elif growth > MIN_GROWTH * calls or expired > MAX_MISSED_PER_SERVED * calls:
            self._overload.note_sign(_now())
            self._on_sign(kind)
        delay_seconds = INTERVAL_SECONDS * (sample.unaccepted - self._rejected) / (begun + expired)
        # With a limit, the delay is unknown, but the core keeps it short.
        self._delays_reads = kind is Code.OVERLOADED and delay_seconds > LATE_SECONDS and not sample.is_limited
        self._samples.append(sample)
        self._begun.clear()
        self._expired = 0
        self._next_sample_at = _now() + INTERVAL_SECONDS


def _is_late(left_seconds: float | None) -> bool:
    return left_seconds is not None and left_seconds < LATE_SECONDS


def _now() -> float:
    return asyncio.get_running_loop().time()
