"""A concurrency limit with a queue, for the reads of a client or a master. domain/overload.py decides what it sheds."""

import asyncio
import math
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Self

from tinysns.domain.overload import INTERVAL_SECONDS, TARGET_DELAY_SECONDS, Interval, Shedder, State


class Shed(Exception):
    """A read was rejected before it ran."""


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

    @property
    def waited_seconds(self) -> float:
        return _now() - self.began


class Limiter:
    """Gives `limit` reads a slot, and queues the others, oldest first. It needs no timer.

    `on_queueing`: called after each interval that shows queueing.
    `serving_since`: returns when the last outage has ended, or infinity during one. An outage is no overload.
    """

    def __init__(
        self, limit: int, on_queueing: Callable[[], None], serving_since: Callable[[], float] = lambda: -math.inf
    ) -> None:
        self.limit = limit
        self.run_seconds = 0.0
        """the sum over all reads that have ended"""
        self._on_queueing = on_queueing
        self._serving_since = serving_since
        self._running = 0
        self._waiting = OrderedDict[asyncio.Future[bool], Deadline | None]()  # a result says whether it has a slot
        self._shedder = Shedder()
        self._interval = Interval(first_length=0)
        self._interval_began = -math.inf
        self._last_served = 0  # in the interval before
        self._last_run_seconds = 0.0
        self._released_at = -math.inf

    def __len__(self) -> int:
        return self._running + len(self._waiting)

    @property
    def state(self) -> State:
        self._end_interval_if_due()
        return self._shedder.state

    @property
    def is_in_a_hurry(self) -> bool:
        """Whether the oldest waiting read has used a third of its time, and the queue still hopes to serve all."""
        oldest = self._oldest
        return oldest is not None and oldest.left_seconds < 2 * oldest.waited_seconds and self.state is State.NORMAL

    @property
    def _oldest(self) -> Deadline | None:
        return next(iter(self._waiting.values()), None)

    @asynccontextmanager
    async def slot(self, deadline: Deadline | None) -> AsyncIterator[None]:
        """Run the block in its turn, or raise Shed. A read without a `deadline` is never shed."""
        self._end_interval_if_due()
        self._note_length()
        if not len(self) and _now() - self._released_at > TARGET_DELAY_SECONDS:
            self._shedder.become(State.NORMAL, 0)
        if self._waiting or self._running >= self.limit:
            has_slot = await self._wait(deadline)
        else:
            has_slot = self._admit(deadline)
        if not has_slot:
            raise Shed
        began = _now()
        try:
            yield
            self._interval.served += 1
            self._last_run_seconds = _now() - began
        except asyncio.CancelledError:
            self._note_departure(deadline)
            raise
        finally:
            self.run_seconds += _now() - began
            self._release()

    def sheds_at_once(self) -> bool:
        """Return whether to reject a new read without queueing it, because `slot` would reject it after its wait."""
        max_waiting = self._last_served * TARGET_DELAY_SECONDS / INTERVAL_SECONDS
        if self.state is State.SHEDDING and len(self._waiting) > max_waiting:
            self._interval.rejected += 1
            return True
        return False

    def become_wary(self) -> None:
        """Note that a recent overload may only have moved to the queue behind this one."""
        if self.state is State.NORMAL:
            self._shedder.become(State.WARY, len(self))

    def set_limit(self, limit: int) -> None:
        self.limit = limit
        self._admit_waiting()

    async def _wait(self, deadline: Deadline | None) -> bool:
        turn: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._waiting[turn] = deadline
        try:
            return await turn
        except asyncio.CancelledError:
            self._waiting.pop(turn, None)
            self._note_departure(deadline)
            if turn.done() and not turn.cancelled() and turn.result():
                self._release()
            raise

    def _release(self) -> None:
        self._end_interval_if_due()
        self._running -= 1
        self._released_at = _now()
        self._admit_waiting()
        self._note_length()

    def _note_length(self) -> None:
        if not self._waiting:
            self._interval.has_drained = True
            self._interval.was_idle |= not self._running

    def _admit_waiting(self) -> None:
        while self._waiting and self._running < self.limit:
            turn, deadline = self._waiting.popitem(last=False)
            if not turn.cancelled():
                turn.set_result(self._admit(deadline))

    def _admit(self, deadline: Deadline | None) -> bool:
        """Give a read a free slot, unless it is shed."""
        if deadline is not None:
            waited_seconds = deadline.waited_seconds
            if self._shedder.rejects(waited_seconds, deadline.left_seconds, self._last_run_seconds):
                self._interval.rejected += 1
                return False
            self._interval.min_delay_seconds = min(self._interval.min_delay_seconds, waited_seconds)
        self._running += 1
        return True

    def _note_departure(self, deadline: Deadline | None) -> None:
        """Count a miss if a caller has left after a wait, which also covers timeouts of its own.

        A caller that leaves before older reads have had their turn is only less patient than those.
        """
        if deadline is None or deadline.began < self._serving_since():
            return
        oldest = self._oldest or deadline
        has_waited = deadline.waited_seconds > min(TARGET_DELAY_SECONDS, deadline.left_seconds)
        if has_waited and deadline.began <= oldest.began:
            self._interval.missed += 1

    def _end_interval_if_due(self) -> None:
        now = _now()
        if now - self._interval_began < INTERVAL_SECONDS:
            return
        ended, began = self._interval, self._interval_began
        ended.last_length = len(self)
        ended.has_waiting = bool(self._waiting)
        self._last_served = ended.served
        self._interval = Interval(first_length=len(self))
        self._note_length()
        self._interval_began = now
        if began < self._serving_since():
            self._shedder.become(State.NORMAL, len(self))
            return
        self._shedder.end_interval(ended)
        if ended.shows_queueing:
            self._on_queueing()


def _now() -> float:
    return asyncio.get_running_loop().time()
