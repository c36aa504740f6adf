"""The limiters of a master's reads (runtime/limiter.py), and whether the master is overloaded.

The library keeps most of its reads to itself, so a master can be too slow for it and still refuse none. Such a client
reports its overload. The report counts only while this master is busy: the client or its line can also be the limit.
"""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc

from tinysns.domain.problems import Code, Problem
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.limiter import Deadline, Limiter, Overload, TooLate
from tinysns.runtime.log_limit import LogLimit
from tinysns.service.reads.query_runner import Lane

log = logging.getLogger(__name__)

# The places of a limiter, and the unsent pages of a stream. Each limit is twice the threads of its lane: they stay
# busy, and the reads of other limiters find a short queue there.
MAX_RUNNING = 8
MAX_LONG_RUNNING = 2
MAX_HELD_READS = 2_000  # with more in the limiters, the master does not hurry to accept calls: each takes 30 KiB
RETRY_SECONDS = 1.0  # for a caller that wants to repeat a refused read
# Refusals must keep up with a flood. Otherwise, it piles up in gRPC, and each read reaches a limiter at its deadline.
_OVERLOAD_REST_FACTOR = 8.0
_BUSY_PLACES = 0.5  # a master is busy if its reads take so many places on average
_MIN_LOOK_SECONDS = 0.5  # for that average
_OVERLOADED = Problem(Code.OVERLOADED, "the master is overloaded: clients want more reads than it can answer")


class Load:
    """The reads of one master."""

    def __init__(self) -> None:
        self._limiters = list[Limiter]()
        self._short_limiters = list[Limiter]()  # only their queries rest
        self._log = LogLimit(log)
        self._of_clients = Overload(self._warn)
        self._looked_at = self._run_seconds = 0.0  # at the last look

    def new_limiter(self, lane: Lane) -> Limiter:
        limiter = Limiter(MAX_RUNNING if lane is Lane.SHORT else MAX_LONG_RUNNING, Overload(self._warn))
        self._limiters.append(limiter)
        if lane is Lane.SHORT:
            self._short_limiters.append(limiter)
        return limiter

    @property
    def cause(self) -> Problem | None:
        """Set during an overload."""
        overloads = (self._of_clients, *(limiter.overload for limiter in self._limiters))
        return _OVERLOADED if any(overload.is_on for overload in overloads) else None

    @property
    def slot_seconds(self) -> float:
        """A total that grows by one for each second in which all concurrency slots of a limiter are occupied."""
        return sum(limiter.run_seconds / limiter.places for limiter in self._limiters)

    def rest_factor(self) -> float:
        """Return how long queries may rest for other work (query_runner.py), as a multiple of RUN_SECONDS."""
        if sum(map(len, self._limiters)) >= MAX_HELD_READS:
            return 0.0
        return _OVERLOAD_REST_FACTOR if any(limiter.overload.is_on for limiter in self._short_limiters) else 1.0

    def note_report(self) -> None:
        """Record that a client has reported an overload."""
        now, run_seconds = asyncio.get_running_loop().time(), sum(limiter.run_seconds for limiter in self._limiters)
        if now - self._looked_at >= _MIN_LOOK_SECONDS:
            if run_seconds - self._run_seconds >= _BUSY_PLACES * (now - self._looked_at):
                self._of_clients.note_sign()
            self._looked_at, self._run_seconds = now, run_seconds

    def _warn(self) -> None:
        self._log.warn(_OVERLOADED.sentence)


@asynccontextmanager
async def place(limiter: Limiter, deadline: Deadline | None) -> AsyncIterator[None]:
    """Run the block in its turn. Raise CallFailed if the limiter refuses it."""
    try:
        async with limiter.place(deadline):
            yield
    except TooLate:
        raise refusal() from None


def refusal() -> CallFailed:
    sentence = "this master is overloaded, and cannot answer this read in time; try again later"
    return CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", sentence, RETRY_SECONDS, definite=True)
