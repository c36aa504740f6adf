"""Choose the link for each call, and queue the callers while no link takes their work.

The picker asks the pool for further links, but only the pool opens and closes them. A queue has no timer for each
caller: its first caller waits for the pool, and wakes the others.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from typing import Protocol
from weakref import WeakSet, WeakValueDictionary

from tinysns.client._links.balancer import Balancer
from tinysns.client._links.hedges import Budget, Race, Send
from tinysns.client._links.homes import LINKS, least_used
from tinysns.client._links.link import Link, State
from tinysns.client._links.pool import Pool
from tinysns.client._links.read_limit import ReadLimit
from tinysns.client._links.resends import Resends
from tinysns.client._links.retry import Work, is_shed
from tinysns.client._links.stream import Failure
from tinysns.client.waits import Waiting
from tinysns.runtime.limiter import Shed
from tinysns.runtime.time_limit import TimeLimit


class WriteListener(Protocol):
    def _note_write(self) -> None:
        """Called once, before the client sends its next post or deletion."""


class Picker:
    """Gives the sessions, reads and timelines of one client the links of its pool."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.resends = Resends()
        self.before_next_write = WeakSet[WriteListener]()
        self.balancer = Balancer(pool.dial_for_reads)
        self._hedges = Budget()
        self._read_limits: dict[tuple[Work, frozenset[str]], ReadLimit] = {}
        self._choice = pool.choice
        self._queues = WeakValueDictionary[tuple[Work, frozenset[str]], OrderedDict[asyncio.Event, None]]()

    def close(self, sentence: str) -> None:
        """Make pending and later waits for a link raise Definite with this sentence, and close the pool."""
        self.resends.close()
        self.pool.close(sentence)

    # -- writes --------------------------------------------------------------------------------------------------------

    def link_for_writes(self, current: Link | None) -> Link | None:
        """Return the link for a session that has used `current`, or None if it must wait in `pick_for_writes`."""
        pool = self.pool
        if not self._choice.has_written or pool.is_closed or self._is_overloaded(Work.WRITE):
            return None
        route = pool.route
        leader = pool.links.get(route.leader) if route.follows_leader else None  # a standby would have to forward
        for link in (leader, current):
            if link is None or link.address in route.dead:
                continue
            if link.takes(Work.WRITE) and not link.avoided_until(Work.WRITE):
                return link
        return self._best(Work.WRITE)

    async def pick_for_writes(self, waiting: Waiting) -> Link:
        pool = self.pool
        if not self._choice.has_written:
            self._choice.has_written = True
            pool.notify()
            if pool.route.readers:
                await pool.connect_to_wanted(pool.timeout.seconds)
        return await self._wait_for_link(Work.WRITE, waiting)

    async def pick_for_resending(self) -> Link:
        """Return the link for abandoned writes (resends.py).

        They join no queue, so the next caller in it still starts the health checks.
        """
        pool = self.pool
        while (link := self.link_for_writes(None)) is None:
            is_overloaded = self._is_overloaded(Work.WRITE)
            was_connecting = pool.is_connecting()
            if not is_overloaded:
                pool.dial_another()
            needs_timer = is_overloaded or was_connecting or pool.is_connecting()  # they can end without an event
            await pool.changed(pool.timeout_in_crowd_seconds if needs_timer else None)
        return link

    # -- reads and timelines -------------------------------------------------------------------------------------------

    def read_limit(self, work: Work, only: Collection[str] = ()) -> ReadLimit:
        """Return the limit for this work. Reads that need certain masters must not hold up the others."""
        key = work, frozenset(only)
        if key not in self._read_limits:
            self._read_limits[key] = ReadLimit(self.pool, tuple(only))
        return self._read_limits[key]

    async def pick_for_read(self, work: Work, waiting: Waiting) -> Link:
        await self._reach_homes(work)
        other = await self._wait_for_link(work, waiting)
        return self._least_loaded(work, self._read_from) or other

    def race(self, work: Work, first: Link, send: Send, only: Sequence[str] = ()) -> Race:
        """Watch a read that has just been sent on `first`, and `send` it on a further link if it is late."""
        others = () if self.pool.is_of_router else self.pool.order  # the voters, if all replicas are slow
        return Race(self.pool, self._hedges, work, first, only or (*self._read_from, *others), send)

    async def reroute(
        self, work: Work, link: Link, error: Failure, only: Collection[str] = (), *, has_deadline: bool
    ) -> Link | None:
        """Record that a read has failed on `link`. Return the link for its retry, or None if it must be picked anew.

        Raise Shed if the read has a deadline and all masters shed load, because a retry would add to the overload.
        """
        was_shed = is_shed(error)
        link.load.note_failure(was_shed=was_shed)
        if was_shed:
            if other := await self._reach_one_of(work, self._not_shedding(only)):
                return other
            # The link to a master that serves may still be connecting, or recovering from an outage.
            may_get_ready = any(a in self.pool.links and a in self._choice.read_from for a in self._not_shedding(only))
            if has_deadline and not may_get_ready:
                raise Shed(f"{link.address} gets more reads than it can answer")
        link.note_failure(work, error)
        return None

    async def pick_for_timeline(self, waiting: Waiting, only: Collection[str] = ()) -> Link:
        """`only`: choose from these masters."""
        if only:
            return await self._wait_for_link(Work.TIMELINE, waiting, only)
        pool = self.pool
        await self._reach_homes(Work.TIMELINE)
        if pool.homes(Work.TIMELINE) and waiting not in pool.resuming:
            await self._reach_more_homes()
        other = await self._wait_for_link(Work.TIMELINE, waiting)
        pool.mover.wake()
        homes = pool.homes(Work.TIMELINE)
        return least_used(homes) if homes else other

    @property
    def _read_from(self) -> Sequence[str]:
        """Course clients stay with the Available master, unless their timelines have left it too."""
        return self._choice.homes if self.pool.is_of_router else self._choice.read_from

    def _least_loaded(self, work: Work, addresses: Iterable[str]) -> Link | None:
        links = {link.load: link for a in addresses if (link := self.pool.links.get(a)) and link.takes(work)}
        if not links:
            return None
        chosen = self.balancer.choose([*links])
        if self.balancer.is_busy:  # the pool must not close a link that the balancer would open again
            now = asyncio.get_running_loop().time()
            for link in links.values():
                link.used_at = now
        return links[chosen]

    def _not_shedding(self, only: Collection[str]) -> list[str]:
        """Return the masters that have not shed this client's reads lately, which limits the retries of a client."""
        shedding = {link.address for link in self.pool.links.values() if link.load.is_shedding}
        return [address for address in only or self.pool.route.order if address not in shedding]

    async def _reach_one_of(self, work: Work, others: Collection[str]) -> Link | None:
        pool = self.pool
        # A crowd would turn an overload into a storm of connections.
        may_dial = others and (not pool.route.crowd_seconds or len(pool.connected()) < LINKS)
        with suppress(TimeoutError):
            async with TimeLimit(pool.timeout_in_crowd_seconds):
                while (link := self._least_loaded(work, others)) is None and may_dial:
                    pool.dial_another(others)
                    if not pool.is_connecting(others):
                        break
                    await pool.changed(None)
        return link

    async def _reach_homes(self, work: Work) -> None:
        """Wait for a link to another home, if none takes this work."""
        pool, choice = self.pool, self._choice
        if not choice.has_read:
            choice.has_read = True
            pool.notify()
        if choice.homes and not choice.are_homes_silent and not pool.homes(work):
            try:
                async with TimeLimit(pool.timeout_in_crowd_seconds):
                    while choice.homes and not pool.homes(work) and not self._is_overloaded(work):
                        pool.dial_another(choice.homes)
                        if not pool.is_connecting(choice.homes):
                            break
                        await pool.changed(None)
            except TimeoutError:
                choice.are_homes_silent = True

    async def _reach_more_homes(self) -> None:
        """Wait once for each wanted master, while all connected homes carry timelines.

        Otherwise, all timelines would open on the first home that connects, and would have to move later.
        """
        pool, tried = self.pool, set[str]()
        # Timelines that open during a wait can make the client want more homes.
        while all(link.movable for link in pool.homes()) and not tried.issuperset(wanted := pool.wanted()):
            tried.update(wanted)
            await pool.connect_to(wanted, pool.timeout.seconds)

    # -- all kinds of work ---------------------------------------------------------------------------------------------

    def _best(self, work: Work, only: Collection[str] = ()) -> Link | None:
        """Return the first link that takes this work. Links that have failed it come last, and take turns."""
        if self._is_overloaded(work, only):
            return None
        dead = self.pool.route.dead
        links = (link for link in self.pool.connected(only) if link.takes(work))
        return min(links, key=lambda link: (link.address in dead, link.avoided_until(work)), default=None)

    def _is_overloaded(self, work: Work, only: Collection[str] = ()) -> bool:
        for link in self.pool.links.values():
            if link.pauses.asked and work in link.pauses.asked and (not only or link.address in only):
                return True
        return False

    async def _wait_for_link(self, work: Work, waiting: Waiting, only: Collection[str] = ()) -> Link:
        """Return `_best`, once there is one. Only the first caller in a queue wakes up for changes."""
        if link := self._best(work, only):
            return link
        pool = self.pool
        waiting.reason = waiting.reason or next((link.problem for link in pool.connected(only)), "")
        queue = self._queues.setdefault((work, frozenset(only)), OrderedDict())
        if not queue:  # in a crowd, a link's next health check can come after the deadline of this call
            for failing in pool.in_state(State.FAILING):
                failing.check_health()
        woken = asyncio.Event()
        try:
            while (link := self._best(work, only)) is None:
                pool.raise_if_closed()
                queue[woken] = None
                if next(iter(queue)) is woken:
                    if not self._is_overloaded(work, only):
                        pool.dial_another(only)
                    await pool.changed(pool.timeout_in_crowd_seconds)
                else:
                    woken.clear()
                    await woken.wait()
            return link
        finally:
            queue.pop(woken, None)
            # All go on at once. A lock would pass one in each turn of the loop, which takes long in a busy program.
            while queue and (link or pool.is_closed):
                queue.popitem(last=False)[0].set()
            if queue:
                next(iter(queue)).set()
