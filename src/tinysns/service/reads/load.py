"""The limiters of a master's reads (runtime/limiter.py)."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import grpc

from tinysns.rpc.failures import CallFailed
from tinysns.runtime.limiter import Deadline, Limiter, Shed
from tinysns.service.reads.query_runner import RUN_SECONDS, Lane

# The slots of a limiter, and the unsent pages of a stream. Each limit is twice the threads of its lane: they stay
# busy, and the reads of other limiters find a short queue there.
MAX_RUNNING = 8
MAX_LONG_RUNNING = 2
MAX_HELD_READS = 2_000  # with more in the limiters, the master does not hurry to accept calls: each takes 30 KiB
RETRY_SECONDS = 1.0  # for a caller that wants to retry a shed read
_FLOOD_REST_SECONDS = 8 * RUN_SECONDS  # accepting a call can cost more than its query


class Load:
    """The reads of one master. `on_queueing`: called about once a second while reads queue in a limiter."""

    def __init__(self, on_queueing: Callable[[], None]) -> None:
        self._on_queueing = on_queueing
        self._limiters = list[Limiter]()

    def new_limiter(self, lane: Lane) -> Limiter:
        limiter = Limiter(MAX_RUNNING if lane is Lane.SHORT else MAX_LONG_RUNNING, self._on_queueing)
        self._limiters.append(limiter)
        return limiter

    @property
    def slot_seconds(self) -> float:
        """A total that grows by one for each second in which all concurrency slots of a limiter are occupied."""
        return sum(limiter.run_seconds / limiter.limit for limiter in self._limiters)

    def max_rest_seconds(self) -> float:
        """Return how long queries may rest for a flood of new reads (query_runner.py), which delays the older ones."""
        if sum(map(len, self._limiters)) >= MAX_HELD_READS:
            return 0.0
        return RUN_SECONDS if any(limiter.is_in_a_hurry for limiter in self._limiters) else _FLOOD_REST_SECONDS


@asynccontextmanager
async def slot(limiter: Limiter, deadline: Deadline | None) -> AsyncIterator[None]:
    """Run the block in its turn. Raise CallFailed if the limiter sheds it."""
    try:
        async with limiter.slot(deadline):
            yield
    except Shed:
        raise refusal() from None


def refusal() -> CallFailed:
    sentence = "this master is overloaded, and cannot answer this read in time; try again later"
    return CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", sentence, RETRY_SECONDS, definite=True)
