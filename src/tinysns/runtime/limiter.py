"""The rule by which clients and masters queue reads, and refuse those that are too many.

A few reads have a *place*, and run. The others wait, oldest first. A read is *late* if the reads before it need longer
than it has, if its caller leaves after a wait, or if rule 2 refuses it.

1. A burst has few late reads, so all its reads wait as long as their deadlines allow.
2. A read is refused if it has waited, and has less time left than reads usually need. Its work would be in vain.
3. If many reads are late for three seconds in a row, that is an *overload*. Some must then fail, whatever their order.
   So the limiter *sheds*: it refuses reads after MAX_WAIT_SECONDS. The others get quick answers.
4. After each SHED_SECONDS, it stops shedding until its queue grows. If the queue does not grow, the overload ends.
   Refusals cannot show that, because callers that repeat a refused read would keep them going.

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

COUNT_SECONDS = 1.0  # one count of late reads and answers takes this time
MAX_LATE_PER_ANSWER = 0.5  # a count with more is a *sign* of an overload. A few impatient callers stay below that
MAX_GAP_SECONDS = 2.5  # signs are in a row if they follow each other within this time
LASTING_SECONDS = 1.5  # an overload begins if signs in a row last so long, which takes three counts
END_SECONDS = 6.0  # an overload ends so long after its last sign. The queue of a mild one needs seconds to grow
SHED_SECONDS = 1.0  # during an overload, the limiter sheds for so long after each sign
MAX_WAIT_SECONDS = 0.2  # the limit while it sheds; this is still long enough to keep all places busy
_RETURN_SECONDS = 0.15  # refused callers that try again at once are back in the queue after this time
_TRANSIT_SECONDS = 0.05  # an answer needs about this long to reach a busy caller
# The usual duration is the median of the last reads: this many for each place. A failover delays only one of them.
_SAMPLES_PER_PLACE = 3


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
    """Tells an overload from a burst, by how long its signs last. `on_begin` is called when one begins."""

    def __init__(self, on_begin: Callable[[], None] = lambda: None) -> None:
        self._on_begin = on_begin
        self._first_sign_at = self._last_sign_at = -math.inf

    @property
    def seconds_since_sign(self) -> float:
        return _now() - self._last_sign_at

    @property
    def is_on(self) -> bool:
        return self._last_sign_at - self._first_sign_at >= LASTING_SECONDS and self.seconds_since_sign < END_SECONDS

    def note_sign(self) -> None:
        was_on = self.is_on
        if not was_on and self.seconds_since_sign >= MAX_GAP_SECONDS:
            self._first_sign_at = _now()
        self._last_sign_at = _now()
        if self.is_on and not was_on:
            self._on_begin()


class Limiter:
    """The running and the waiting reads of one kind. You can lower `places` at any time, and raise it inside `place`.

    `serves`: returns False during an outage, whose late reads are no overload.
    """

    def __init__(self, places: int, overload: Overload, serves: Callable[[], bool] = lambda: True) -> None:
        self.places = places
        self.overload = overload
        self.run_seconds = 0.0
        """the sum over all reads that have ended"""
        self._serves = serves
        self._running = 0
        self._waiting = OrderedDict[asyncio.Future[bool], Deadline | None]()  # a result says whether it has a place
        self._durations = deque([0.0] * _SAMPLES_PER_PLACE * places, _SAMPLES_PER_PLACE * places)
        self._median_seconds: float | None = None  # of those, once it is needed
        self._count_ends_at = -math.inf
        self._late = self._answered = 0  # in this count
        self._waiting_after_shedding = 0

    def __len__(self) -> int:
        return self._running + len(self._waiting)

    @property
    def would_shed(self) -> bool:
        """Whether a new read would probably be refused after its wait."""
        return self._sheds and self._seconds_for(len(self._waiting)) > MAX_WAIT_SECONDS

    @asynccontextmanager
    async def place(self, deadline: Deadline | None) -> AsyncIterator[None]:
        """Run the block in its turn, or raise TooLate. A read without a `deadline` is never refused."""
        self._watch_growth()
        if self._waiting or self._running >= self.places:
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
            self._count(answered=1)
        except asyncio.CancelledError:
            self._note_departure(deadline, began)
            raise
        finally:
            self.run_seconds += _now() - began
            self._release()

    # -- the queue -----------------------------------------------------------------------------------------------------

    async def _wait(self, deadline: Deadline | None) -> bool:
        if deadline is not None and self._seconds_for(len(self)) > deadline.left_seconds:
            self._count(late=1)  # it still waits, because the next reads may be quicker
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
        self._running -= 1
        while self._waiting and self._running < self.places:
            turn, deadline = self._waiting.popitem(last=False)
            if not turn.cancelled():
                turn.set_result(self._admit(deadline))

    def _admit(self, deadline: Deadline | None) -> bool:
        """Give a read a free place, unless it is too late."""
        if deadline is not None:
            waited_seconds, left_seconds = _now() - deadline.began, deadline.left_seconds
            if self._sheds and waited_seconds > min(MAX_WAIT_SECONDS, left_seconds) and self._serves():
                return False
            is_in_vain = (
                left_seconds < waited_seconds and left_seconds < self._seconds_for(self.places) + _TRANSIT_SECONDS
            )
            if is_in_vain and self._serves():
                self._count(late=1)
                return False
        self._running += 1
        return True

    def _seconds_for(self, reads: int) -> float:
        """Estimate how long so many reads take on all places."""
        if self._median_seconds is None:
            self._median_seconds = median_low(self._durations)
        return reads / self.places * self._median_seconds

    # -- signs of an overload ------------------------------------------------------------------------------------------

    @property
    def _sheds(self) -> bool:
        return self.overload.is_on and self.overload.seconds_since_sign < SHED_SECONDS

    def _note_departure(self, deadline: Deadline | None, waited_until: float) -> None:
        """Record that a caller has left. After a wait, it has probably reached a time limit of its own."""
        if deadline is not None and waited_until - deadline.began > MAX_WAIT_SECONDS:
            self._count(late=1)

    def _count(self, late: int = 0, answered: int = 0) -> None:
        if late and not self._serves():
            return
        if (now := _now()) >= self._count_ends_at:
            if self._late > MAX_LATE_PER_ANSWER * self._answered and now < self._count_ends_at + MAX_GAP_SECONDS:
                self.overload.note_sign()
            self._late = self._answered = 0
            self._count_ends_at = now + COUNT_SECONDS
        self._late += late
        self._answered += answered

    def _watch_growth(self) -> None:
        if not self.overload.is_on:
            return
        if self.overload.seconds_since_sign < SHED_SECONDS + _RETURN_SECONDS:
            self._waiting_after_shedding = len(self._waiting)
        elif self._seconds_for(len(self._waiting) - self._waiting_after_shedding) > MAX_WAIT_SECONDS and self._serves():
            self.overload.note_sign()


def _now() -> float:
    return asyncio.get_running_loop().time()
