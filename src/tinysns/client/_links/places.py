"""Keep few reads of a client in flight. The others wait here, where their failure costs no master anything.

runtime/limiter.py has the rule. Many clients together can still be too much, so each refusal by a master and each
timeout in flight halves the places. Each answer adds one. A master cannot see this queue, so the client reports
its overload.
"""

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager

from tinysns.client._links import timing
from tinysns.client._links.link import State
from tinysns.client._links.pool import Pool
from tinysns.client.errors import Unreachable
from tinysns.runtime.limiter import Deadline, Limiter, Overload, TooLate
from tinysns.runtime.time_limit import TimeLimit

MAX_READS = 64  # keep the masters of the largest cluster busy


class Places:
    """The places for one kind of read. `only`: the masters that these reads may use; empty: all."""

    def __init__(self, pool: Pool, only: Collection[str]) -> None:
        self._pool, self._only = pool, only
        self._limiter = Limiter(MAX_READS, Overload(), self._serves)
        self._next_report_at = 0.0

    @asynccontextmanager
    async def place(self, deadline: Deadline) -> AsyncIterator[None]:
        """Run the block in its turn, and within its deadline. The block may raise TooLate, if a master has.

        Raise Unreachable if there are too many reads, and TimeoutError if no master has answered for another reason.
        Raise Definite if the client is closed during the wait.
        """
        limiter, has_place, was_closed = self._limiter, False, self._pool.is_closed
        limit = deadline if deadline.is_finite else None
        try:
            async with TimeLimit(limit.left_seconds if limit else None), limiter.place(limit):
                has_place = True
                if not was_closed:
                    self._pool.raise_if_closed()
                self._report_overload()
                yield
                limiter.places = min(limiter.places + 1, MAX_READS + self._pool.timeout.calls_on_line)
        except TooLate as e:
            if has_place:
                self._halve()
            raise _overloaded(str(e)) from None
        except TimeoutError:
            if not self._serves():
                raise
            if has_place:
                self._halve()
                if not limiter.overload.is_on:
                    raise
            raise _overloaded() from None

    def _serves(self) -> bool:
        return any(link.state is State.SERVING for link in self._pool.connected(self._only))

    def _halve(self) -> None:
        self._limiter.places = max(1, self._limiter.places // 2)

    def _report_overload(self) -> None:
        now = asyncio.get_running_loop().time()
        if now >= self._next_report_at and self._limiter.overload.is_on:
            self._next_report_at = now + timing.OVERLOAD_REPORT_SECONDS
            for link in self._pool.in_state(State.SERVING):
                link.report_overload()


def _overloaded(refusal: str = "") -> Unreachable:
    """`refusal`: that of a master. Without one, the client cannot tell which side is too slow."""
    why = f" ({refusal})" if refusal else ", or this program is too busy"
    return Unreachable(f"the masters are overloaded{why}; start fewer reads, or see `sns status`")
