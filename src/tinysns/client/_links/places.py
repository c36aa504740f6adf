"""Keep few reads of a client in flight. The others wait here, where their failure costs no master anything.

runtime/limiter.py has the rule. Many clients together can still be too much, so each refusal of a master halves the
places, and each answer adds one. A master cannot see the reads that are lost here, so the client reports an overload.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from tinysns.client._links import timing
from tinysns.client._links.link import State
from tinysns.client._links.pool import Pool
from tinysns.client.errors import Unreachable
from tinysns.runtime.limiter import Deadline, Limiter, Overload, TooLate
from tinysns.runtime.time_limit import TimeLimit

MAX_READS = 64  # keep the masters of the largest cluster busy


class Places:
    """The places for one kind of read."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._limiter = Limiter(MAX_READS, Overload(), lambda: not pool.problem and not pool.is_closed)
        self._next_report_at = 0.0

    @asynccontextmanager
    async def place(self, deadline: Deadline) -> AsyncIterator[None]:
        """Run the block in its turn, and within its deadline. The block may raise TooLate, if a master has.

        Raise Unreachable if there are too many reads, and TimeoutError if no master has answered for another reason.
        """
        limiter, has_place = self._limiter, False
        limit = deadline if deadline.is_finite else None
        try:
            async with TimeLimit(limit.left_seconds if limit else None), limiter.place(limit):
                has_place = True
                self._report_overload()
                yield
                limiter.places = min(limiter.places + 1, MAX_READS + self._pool.timeout.calls_on_line)
        except TooLate as e:
            if not has_place:
                raise _overloaded("this client starts reads faster than they are answered") from None
            limiter.places = max(1, limiter.places // 2)
            limiter.overload.note_loss()
            raise _overloaded(str(e)) from None
        except TimeoutError:
            if self._pool.problem or (has_place and not limiter.overload.is_on):
                raise
            raise _overloaded("this client starts reads faster than they are answered") from None

    def _report_overload(self) -> None:
        now = asyncio.get_running_loop().time()
        if now >= self._next_report_at and self._limiter.overload.is_on:
            self._next_report_at = now + timing.OVERLOAD_REPORT_SECONDS
            for link in self._pool.in_state(State.SERVING):
                link.report_overload()


def _overloaded(why: str) -> Unreachable:
    return Unreachable(f"the masters are overloaded ({why}); read less, or see `sns status`")
