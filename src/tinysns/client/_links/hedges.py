"""Send a late read to a further master as well, and use the first response (*hedged requests*, as in gRFC A6).

A master can pass its health checks while its reads queue, and the balancer learns that only from a caller's read. Such
a read is not simply moved, because a long query would start again on each master.

Two rules keep an overload of all masters from being amplified:

- A hedge goes only to a master that looks idle: no recent read there has taken half as long as this one has waited.
- Hedges have a budget, a share of all reads. One is free if its first master is known to be slow and the other one to
  be quick, so that a probe of the balancer never depends on the budget.
"""

import math
from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import TypeAlias

from tinysns.client._links import timing
from tinysns.client._links.link import Link, State
from tinysns.client._links.pool import Pool
from tinysns.client._links.retry import Work
from tinysns.domain import pace
from tinysns.runtime.alarm import Alarm

HEDGES_PER_READ = 0.05
MAX_SAVED_HEDGES = 4

Cancel: TypeAlias = Callable[[], object]
Send: TypeAlias = Callable[[Link], Cancel]
"""Sends the read on a further link."""


class Budget:
    """The hedges that one client may send. It also grows with time, because a client that rarely reads earns few."""

    def __init__(self) -> None:
        self._hedges = float(MAX_SAVED_HEDGES)
        self._reads = 0  # since the last call of `take`
        self._taken_at = -math.inf

    def note_read(self) -> None:
        self._reads += 1

    def take(self, now: float, clients: int) -> bool:
        """Return whether a hedge is allowed, and count it. A crowd shares the time of a few clients."""
        seconds = (now - self._taken_at) / max(1.0, clients / pace.FEW_CLIENTS)
        earned = self._reads * HEDGES_PER_READ + seconds / timing.SECONDS_PER_HEDGE
        self._hedges, self._reads, self._taken_at = min(self._hedges + earned, MAX_SAVED_HEDGES), 0, now
        is_allowed = self._hedges >= 1
        self._hedges -= is_allowed
        return is_allowed


class Race:
    """Watches one read on `first`, until `close`. `masters`: those that may serve it, in the order of preference."""

    def __init__(self, pool: Pool, budget: Budget, work: Work, first: Link, masters: Sequence[str], send: Send) -> None:
        self._pool, self._budget, self._work, self._first, self._masters = pool, budget, work, first, masters
        self._send: Send | None = send
        self._hedges: dict[Link, Cancel] = {}
        self._alarm = Alarm(self._on_due)
        budget.note_read()
        self.restart()

    def restart(self) -> None:
        """Cancel the hedges, and wait for the next response of the first master."""
        self._cancel_hedges()
        self._sent_at = self._alarm.now()
        self._alarm.set(self._pool.timeout.line_timeout_seconds)

    def note_winner(self, winner: Link) -> None:
        """Count a failure for each master that had the read earlier, because its real latency stays unknown."""
        for loser in takewhile(lambda link: link is not winner, (self._first, *self._hedges)):
            loser.load.note_failure(was_shed=False)

    def close(self) -> None:
        self._alarm.close()
        self._cancel_hedges()
        self._send = None  # it would form a cycle with its owner (runtime/garbage.py)

    def _cancel_hedges(self) -> None:
        while self._hedges:
            self._hedges.popitem()[1]()

    def _on_due(self) -> None:
        for failing in [link for link in self._hedges if link.state is not State.SERVING]:
            self._hedges.pop(failing)()  # a silent connection is replaced much later if it may carry a long response
        now = self._alarm.now()
        waited_seconds, late_seconds = now - self._sent_at, self._first.late_read_seconds()
        if waited_seconds < late_seconds - timing.MIN_LATENCY_SECONDS:
            self._alarm.set(late_seconds - waited_seconds)
        elif self._send is not None and (link := self._take_idle_link(waited_seconds, late_seconds)):
            self._hedges[link] = self._send(link)
            self._sent_at = now
            self._alarm.set(late_seconds)
        else:
            self._alarm.set(waited_seconds / 2)  # rarer and rarer, because all reads are late in an overload

    def _take_idle_link(self, waited_seconds: float, late_seconds: float) -> Link | None:
        """Return the link for a hedge, and charge the budget."""
        pool, asked = self._pool, [link.address for link in (self._first, *self._hedges)]
        others = [address for address in self._masters if address not in asked]
        links = (link for address in others if (link := pool.links.get(address)) and link.takes(self._work))
        now = self._alarm.now()
        expected = {link: link.load.expected_seconds(now, self._first.load) for link in links}
        idle = (link for link in expected if expected[link] < waited_seconds / 2 and not link.load.is_shedding)
        best = min(idle, key=lambda link: (self._rank(link), expected[link]), default=None)
        if best is None:
            if others and not pool.route.crowd_seconds:  # a crowd would cause a storm of connections
                pool.dial_another(others)
            return None
        is_free = self._first.load.last_seconds >= late_seconds > 2 * best.load.last_seconds > 0
        return best if is_free or self._budget.take(now, pool.route.clients) else None

    def _rank(self, link: Link) -> int:
        """Prefer masters that share the reads, then standbys. A master without reads would always look quickest."""
        if link.address in self._pool.choice.read_from:
            return 0
        return 2 if link.address == self._pool.route.leader else 1
