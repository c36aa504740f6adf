"""Keep few reads of a client in flight. The others wait here, where their failure costs no master anything.

Waiting also lets the balancer choose each master late, when it knows their latencies. Many clients together can still
be too much, so the *window* follows AIMD, as in TCP. It is halved when a read is shed by all masters or times out
there, and during an overload also after a slow response. It grows by one read for each response, but during an overload
only for each window of them.

The queue of a small client is often idle, even while the masters are overloaded. It therefore becomes WARY if they
respond slowly soon after a rejection, since such clients would otherwise fill their queues again for a whole deadline.
A rejection alone is no such sign: it shrinks the window, so the queue would grow even in front of idle masters.
"""

import asyncio
import math
from collections.abc import AsyncIterator, Collection, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial

from tinysns.client._links import link, timing
from tinysns.client._links.pool import Pool
from tinysns.client.errors import Unreachable
from tinysns.domain.overload import INTERVAL_SECONDS, State
from tinysns.runtime.limiter import Deadline, Limiter, Shed
from tinysns.runtime.time_limit import TimeLimit

MAX_READS = 64  # keep the masters of the largest cluster busy
# On its master, an opening waits for a batch of each timeline that is catching up. With a fixed window, the time to
# open a burst of long histories would therefore grow with the square of their number.
OPENINGS_PER_CATCH_UP = 8
_BASE_RISE = 0.05  # seconds per second: the base latency follows a network that has become slower, but no growing queue


class ReadLimit:
    """The limit for one kind of read. `only`: the masters that these reads may use; empty: all."""

    def __init__(self, pool: Pool, only: Collection[str]) -> None:
        self._pool, self._only = pool, only
        self._limiter = Limiter(self._max_window, self._report_queueing, partial(pool.serving_since, only))
        self._window_cut = 0.0  # by how much the window is below its maximum
        self._shed_at = -math.inf
        self._halved_at = -math.inf  # for a slow response
        self._base = _BaseLatency()
        self._catching_up = 0
        self._served_since_report = 0

    @asynccontextmanager
    async def slot(self, deadline: Deadline) -> AsyncIterator[None]:
        """Run the block in its turn, and within its deadline. The block may raise Shed, if the masters have.

        Raise Unreachable in an overload, and TimeoutError if no master has responded for another reason.
        Raise Definite if the client is closed during the wait.
        """
        has_slot, was_closed = False, self._pool.is_closed
        limit = deadline if deadline.is_finite else None
        try:
            async with TimeLimit(limit.left_seconds if limit else None), self._limiter.slot(limit):
                has_slot = True
                if not was_closed:
                    self._pool.raise_if_closed()
                sent_at = _now()
                yield
                self._note_response(sent_at)
        except Shed as e:
            self._shed_at = _now()
            if has_slot:
                self._set_window(self._window / 2)
            raise _overloaded(str(e)) from None
        except TimeoutError:
            if deadline.began < self._pool.serving_since(self._only):  # an outage has delayed this read
                raise
            if has_slot:
                self._set_window(self._window / 2)
                if self._limiter.state is State.NORMAL:
                    raise
            raise _overloaded() from None

    @contextmanager
    def catching_up(self) -> Iterator[None]:
        """Count a timeline that gets one batch of stored posts after the other."""
        self._catching_up += 1
        self._set_window(self._window)
        try:
            yield
        finally:
            self._catching_up -= 1
            self._set_window(self._window)

    @property
    def _max_window(self) -> int:
        return MAX_READS + self._pool.timeout.calls_on_line

    @property
    def _window(self) -> float:
        return self._max_window - self._window_cut

    def _set_window(self, window: float) -> None:
        self._window_cut = max(0, self._max_window - max(1, window))
        self._limiter.set_limit(int(self._window) + OPENINGS_PER_CATCH_UP * self._catching_up)

    def _note_response(self, sent_at: float) -> None:
        self._served_since_report += 1
        is_slow = self._base.excess_seconds(_now() - sent_at) > INTERVAL_SECONDS
        if is_slow and _now() - self._shed_at < timing.AVOID_SECONDS:
            self._limiter.become_wary()
        if self._limiter.state is State.NORMAL:
            self._set_window(self._window + 1)
        elif not is_slow:
            self._set_window(self._window + 1 / max(1, self._window))
        elif sent_at >= self._halved_at:  # once per round trip, because one stall delays all reads in flight
            self._halved_at = _now()
            self._set_window(self._window / 2)

    def _report_queueing(self) -> None:
        """Tell the masters, which cannot see this queue. A report costs each one a health check, hence the budget.

        Few clients must report more often, because the masters need a report about once a second.
        """
        if self._served_since_report >= min(MAX_READS, self._pool.route.clients):
            self._served_since_report = 0
            for serving in self._pool.in_state(link.State.SERVING):
                serving.report_overload()


class _BaseLatency:
    """The latency of a read that does not queue, as in TCP Vegas: the lowest recent one."""

    def __init__(self) -> None:
        self._seconds, self._measured_at = math.inf, 0.0

    def excess_seconds(self, latency_seconds: float) -> float:
        """Note a latency, and return the part of it that a smaller window could save."""
        self._seconds = min(latency_seconds, self._seconds + _BASE_RISE * (_now() - self._measured_at))
        self._measured_at = _now()
        return latency_seconds - self._seconds


def _now() -> float:
    return asyncio.get_running_loop().time()


def _overloaded(rejection: str = "") -> Unreachable:
    """`rejection`: that of a master. Without one, the client cannot tell which side is too slow."""
    why = f" ({rejection})" if rejection else ", or this program is too busy"
    return Unreachable(f"the masters are overloaded{why}; start fewer reads, or see `sns status`")
