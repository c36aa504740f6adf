"""The rule by which clients and masters queue reads, and refuse those that are too many.

A few reads have a *place*, and run. The others wait, oldest first. A read is *lost* if it cannot be answered in time:
the reads before it need longer than it has, its caller leaves after a wait, or it is refused.

1. A burst loses no read, so all its reads wait as long as their deadlines allow.
2. A read is refused if it has waited, and has less time left than reads usually need. Its work would be in vain.
3. If reads are lost for LASTING_SECONDS, that is an *overload*. Some reads must then fail, whatever their order. So a
   read is also refused after MAX_WAIT_SECONDS. The others get quick answers, and no queue outlasts the overload.

Rejected: newest first. It starves the callers that wait for each answer, if there are more of them than places.
"""

import asyncio
import math
from collections import OrderedDict, deque
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from statistics import median_low
from typing import Self

LASTING_SECONDS = 3.0
CALM_SECONDS = 2.0  # without a lost read end an overload
MAX_WAIT_SECONDS = 0.2  # during an overload; still long enough to keep all places busy
_ROUNDS = 3  # of reads on all places give their usual duration. A pause, such as a failover, delays only one round


class TooLate(Exception):
    """A read was refused before it ran."""


@dataclass(frozen=True, slots=True)
class Deadline:
    """The time that a read has, by the clock of the event loop. `at` can be infinite."""

    began: float
    at: float

    @classmethod
    def after(cls, seconds: float | None) -> Self:
        now = _now()
        return cls(now, math.inf if seconds is None else now + seconds)

    @property
    def is_finite(self) -> bool:
        return self.at < math.inf

    @property
    def left_seconds(self) -> float:
        return self.at - _now()


class Overload:
    """Tells an overload from a burst. `on_begin` is called when one begins."""

    def __init__(self, on_begin: Callable[[], None] = lambda: None) -> None:
        self._on_begin = on_begin
        self._first_loss_at = self._last_loss_at = -math.inf

    @property
    def is_on(self) -> bool:
        is_recent = _now() - self._last_loss_at < CALM_SECONDS
        return is_recent and self._last_loss_at - self._first_loss_at >= LASTING_SECONDS

    def note_loss(self) -> None:
        was_on, now = self.is_on, _now()
        if now - self._last_loss_at >= CALM_SECONDS:
            self._first_loss_at = now
        self._last_loss_at = now
        if self.is_on and not was_on:
            self._on_begin()


class Limiter:
    """The running and the waiting reads of one kind. You can lower `places` at any time, and raise it inside `place`.

    `serves`: returns False during an outage, whose lost reads are no overload.
    """

    def __init__(self, places: int, overload: Overload, serves: Callable[[], bool] = lambda: True) -> None:
        self.places = places
        self.overload = overload
        self.running = 0
        self.run_seconds = 0.0
        """the sum over all reads that have ended"""
        self._serves = serves
        self._waiting = OrderedDict[asyncio.Future[bool], Deadline | None]()  # a result says whether it has a place
        self._durations = deque([0.0] * _ROUNDS * places, _ROUNDS * places)
        self._median_seconds: float | None = None  # of those, once it is needed

    def __len__(self) -> int:
        return self.running + len(self._waiting)

    def refuses_new_read(self) -> bool:
        """Return whether a new read would wait too long for an overload, and count it as lost. This saves its wait."""
        if self.overload.is_on and self._wait_seconds() > MAX_WAIT_SECONDS:
            self.overload.note_loss()
            return True
        return False

    @asynccontextmanager
    async def place(self, deadline: Deadline | None) -> AsyncIterator[None]:
        """Run the block in its turn, or raise TooLate. A read without a `deadline` is never refused."""
        if self._waiting or self.running >= self.places:
            has_place = await self._wait(deadline)
        else:
            has_place = self._admit(deadline)
        if not has_place:
            raise TooLate
        began = _now()
        try:
            yield
            self._durations.append(_now() - began)
            self._median_seconds = None
        except asyncio.CancelledError:
            self._note_departure(deadline, began)
            raise
        finally:
            self.run_seconds += _now() - began
            self._release()

    async def _wait(self, deadline: Deadline | None) -> bool:
        if deadline is not None and self._wait_seconds() + self._usual_seconds() > deadline.left_seconds:
            self._note_loss()  # it still waits, because the next reads may be quicker
        turn: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._waiting[turn] = deadline
        try:
            return await turn
        except asyncio.CancelledError:
            self._waiting.pop(turn, None)
            if turn.done() and not turn.cancelled() and turn.result():
                self._release()
            self._note_departure(deadline, _now())
            raise

    def _release(self) -> None:
        self.running -= 1
        while self._waiting and self.running < self.places:
            turn, deadline = self._waiting.popitem(last=False)
            if not turn.cancelled():
                turn.set_result(self._admit(deadline))

    def _admit(self, deadline: Deadline | None) -> bool:
        """Give a read a free place, unless it is too late."""
        if deadline is not None and self._is_too_late(deadline) and self._serves():
            self.overload.note_loss()
            return False
        self.running += 1
        return True

    def _is_too_late(self, deadline: Deadline) -> bool:
        waited_seconds, left_seconds = _now() - deadline.began, deadline.left_seconds
        if self.overload.is_on and waited_seconds > min(MAX_WAIT_SECONDS, left_seconds):
            return True
        return left_seconds < waited_seconds and left_seconds < self._usual_seconds()

    def _wait_seconds(self) -> float:
        """Estimate the wait of a new read."""
        return len(self._waiting) / self.places * self._usual_seconds()

    def _usual_seconds(self) -> float:
        if self._median_seconds is None:
            self._median_seconds = median_low(self._durations)
        return self._median_seconds

    def _note_departure(self, deadline: Deadline | None, waited_until: float) -> None:
        """Record that a caller has left. After a wait, it has probably reached a time limit of its own."""
        if deadline is not None and waited_until - deadline.began > MAX_WAIT_SECONDS:
            self._note_loss()

    def _note_loss(self) -> None:
        if self._serves():
            self.overload.note_loss()


def _now() -> float:
    return asyncio.get_running_loop().time()
