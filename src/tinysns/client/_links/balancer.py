"""Balance pages, lists and histories over masters with peak EWMA, the algorithm of Finagle and Linkerd.

Each read goes to the connected master with the lowest cost:

    cost = estimated latency * (outstanding reads + 1)

The estimate jumps to a slower response at once, and follows faster ones as a moving average. It also decays, so that a
master that was slow is probed with a single read, and gets its share back if it has recovered. If it has not, hedges.py
rescues that read. A failure counts as a slow response, because a master that sheds load would otherwise look fast.

As with Finagle's aperture, the client's own load decides how many masters it uses. A *busy* client connects to one
more master after every few responses. Other clients keep the links of homes.py, and treat all low latencies as equal,
so they stay with their first master until it is slow, and the pool closes the links that they have stopped using.

Rejected: least request alone, which tells a client with one outstanding read nothing about the load from others.
"""

import asyncio
import math
from collections.abc import Callable, Sequence

from tinysns.client._links import timing
from tinysns.domain import pace

_SAMPLE_WEIGHT = 0.25
_FIRST_WEIGHT = 0.8  # so that jitter does not drive a single caller from its first master, whose caches are warm
_MIN_DECAY_READS = 20  # an estimate also lasts for this many reads, or a client that rarely reads would learn nothing
# A client is busy with more outstanding reads on average. Below that, only a crowd can saturate a master.
_BUSY_CONCURRENCY = 1 / pace.FEW_CLIENTS
_RESPONSES_PER_LINK = 10  # a TLS handshake costs a master several pages, so a crowd must not connect all at once


class MasterLoad:
    """What the reads on one link have shown about its master."""

    def __init__(self) -> None:
        self.latency_seconds = 0.0
        self.waiting_since: dict[Attempt, float] = {}  # the outstanding reads, the longest wait first
        self.last_seconds = 0.0
        """the latency of the last read. Unlike the estimate, it does not decay"""
        self._last_at = self._shed_at = -math.inf

    def expected_seconds(self, now: float, other: "MasterLoad") -> float:
        """Return the last latency, or the longest current wait. An old latency counts only up to a recent one of
        `other`, because an overload of all masters can outlast it."""
        sources = [load.last_seconds for load in (self, other) if now - load._last_at < timing.RECENT_SECONDS]
        waited_seconds = now - next(iter(self.waiting_since.values()), now)
        return max(waited_seconds, min(self.last_seconds, sources[0]) if sources else 0.0)

    @property
    def is_shedding(self) -> bool:
        return _now() - self._shed_at < timing.AVOID_SECONDS

    def cost(self, now: float, min_latency_seconds: float) -> float:
        """The longest current wait counts as a sample, so that reads do not pile up behind one that is stuck."""
        waited_seconds = now - next(iter(self.waiting_since.values()), now)
        return max(self.latency_seconds, waited_seconds, min_latency_seconds) * (len(self.waiting_since) + 1)

    def note_latency(self, seconds: float, now: float) -> None:
        self.latency_seconds = max(seconds, self.latency_seconds + _SAMPLE_WEIGHT * (seconds - self.latency_seconds))
        self.last_seconds, self._last_at = seconds, now

    def note_lower_bound(self, seconds: float) -> None:
        self.latency_seconds = max(self.latency_seconds, seconds)
        if seconds >= self.last_seconds:
            self.last_seconds, self._last_at = seconds, _now()

    def note_failure(self, *, was_shed: bool) -> None:
        self.note_lower_bound(timing.FAILURE_PENALTY_SECONDS)
        if was_shed:
            self._shed_at = _now()


class Attempt:
    """One read on one master, which is outstanding until `close`. `on_response` gets the latency of each response."""

    def __init__(self, load: MasterLoad, on_response: Callable[[float], None]) -> None:
        self._load, self._on_response = load, on_response
        load.waiting_since[self] = _now()

    def note_response(self) -> None:
        """Each message of a history counts as a response, so that its length is not mistaken for a slow master."""
        load, now = self._load, _now()
        seconds = now - load.waiting_since.pop(self)
        load.waiting_since[self] = now
        load.note_latency(seconds, now)
        self._on_response(seconds)

    def close(self) -> None:
        """A read that was cancelled shows only a lower bound of the latency."""
        self._load.note_lower_bound(_now() - self._load.waiting_since.pop(self))


class Balancer:
    """Chooses among the masters of one client. `dial_another` connects to one more master that serves reads."""

    def __init__(self, dial_another: Callable[[], None]) -> None:
        self._dial_another = dial_another
        self._concurrency = 0.0  # the moving average of the number of outstanding reads
        self._busy_responses = 0  # since the client became busy
        self._chosen_at = -math.inf

    def choose(self, loads: Sequence[MasterLoad]) -> MasterLoad:
        """Return the master with the lowest cost. `loads` are in the order of the client's preference."""
        now = _now()
        age = (now - self._chosen_at) / timing.LATENCY_DECAY_SECONDS
        self._chosen_at = now
        self._concurrency *= math.exp(-age)
        if not self.is_busy:
            self._busy_responses = 0
        decay = math.exp(-min(age, 1 / _MIN_DECAY_READS))
        for load in loads:
            load.latency_seconds *= decay
        min_seconds = timing.MIN_LATENCY_SECONDS if self.is_busy else timing.TOLERATED_LATENCY_SECONDS
        return min(loads, key=lambda load: load.cost(now, min_seconds) * (_FIRST_WEIGHT if load is loads[0] else 1))

    def begin(self, load: MasterLoad) -> Attempt:
        return Attempt(load, self._on_response)

    @property
    def is_busy(self) -> bool:
        return self._concurrency > _BUSY_CONCURRENCY

    def _on_response(self, latency_seconds: float) -> None:
        self._concurrency += latency_seconds / timing.LATENCY_DECAY_SECONDS  # Little's law
        self._busy_responses += 1
        if self.is_busy and self._busy_responses % _RESPONSES_PER_LINK == 0:
            self._dial_another()


def _now() -> float:
    return asyncio.get_running_loop().time()
