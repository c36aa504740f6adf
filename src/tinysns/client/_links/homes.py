"""Decide which masters a client connects to, and which of them carry its timelines. pool.py opens the links.

Usually, a client keeps two links: one to the leader, and a spare, so that a failover need not connect first.
The spare goes to the next master of the route, which usually becomes the leader.

If the route spreads timelines (router/policy.py), its masters for them are the *homes*. A client then keeps those two
links only once it writes, and two links to homes once it reads. A client with many reads opens more (balancer.py).

Each client has its own random order of the homes, and uses the first ones. A new home, such as a master that is back,
takes a random place in each order. So it gets its share of all clients, and nothing else moves. A timeline moves as in
a failover, with its cursor. Clients take turns, and each moves its timelines one by one (domain/pace.py).

Routers do not assign clients to homes, because they cannot see each other's clients. With random orders, they need no
record of the load, and a kill moves only the share of one master.
"""

import asyncio
import random
from collections import Counter
from collections.abc import Callable, Collection, Sequence

from tinysns.client._links import timing
from tinysns.client._links.link import Link
from tinysns.client._links.retry import Backoff, turn_in_crowd
from tinysns.client.route import Route
from tinysns.domain import pace

LINKS = 2  # the one in use, and a spare
MAX_KNOWN_MASTERS = 24  # twice the largest cluster; the masters that routes have not named for longest are dropped


class Choice:
    """The masters that routes have named. One that the newest route leaves out may be alive, and is tried last."""

    def __init__(self) -> None:
        self._salt = random.random()
        self.route = Route()
        self.order: tuple[str, ...] = ()
        """all masters, in the order in which to try them for a write"""
        self.homes: tuple[str, ...] = ()
        """in the order of this client, which is random, and stays when other homes come and go"""
        self.read_from: tuple[str, ...] = ()
        """the masters for pages, lists and histories, in the order in which an idle client prefers them"""
        self.has_written = self.has_read = False
        """whether the client has needed a link for such work"""
        self.are_homes_silent = False
        """A read has waited in vain for a home, and none has connected since. Reads go to other masters at once."""

    def set_route(self, route: Route) -> None:
        self.route = route
        self.order = tuple(_distinct(*route.order, *self.order))[:MAX_KNOWN_MASTERS]
        first = route.primary if route.policy == "balanced" else ""  # chance alone would spread a few clients unevenly
        self.homes = tuple(
            sorted(route.spread, key=lambda address: (address != first, hash(f"{self._salt} {address}")))
        )
        preferred = _distinct(*self.homes, *route.order)
        self.read_from = tuple(a for a in preferred if a in route.read_from and a not in route.dead)

    def among(self, only: Collection[str]) -> Sequence[str]:
        """Return `order`, or the part of it that is in `only`."""
        return [address for address in self.order if address in only] if only else self.order

    def wanted(
        self, linked: Collection[str], in_use: Sequence[str], paused: Collection[str], max_homes: int
    ) -> list[str]:
        """Return the masters to keep links to, the most important one first."""
        voters = [a for a in self.route.order if a not in paused and a not in self.route.readers]
        if not self.homes:  # the primary; as the spare, a master that has work comes before the next voter
            return _distinct(*voters[:1], *in_use, *voters)[:LINKS]
        voters[1:] = sorted(voters[1:], key=lambda address: address not in linked)  # an open link saves a new spare
        for_writes = voters[:LINKS] if self.has_written else []
        for_reads = [a for a in self.homes if a not in paused][:max_homes]
        if len(for_reads) < LINKS:  # voters stand in for missing homes
            for_reads = _distinct(*for_reads, *voters)[:LINKS]
        # Without readers, the homes are voters. A link to one of them serves any first call.
        awaits_first_call = not self.has_written and not self.route.readers
        return _distinct(*for_writes, *(for_reads if self.has_read or awaits_first_call else ()))


def _distinct(*addresses: str) -> list[str]:
    return list(dict.fromkeys(addresses))


def least_used(homes: Sequence[Link]) -> Link:
    """Return the link for one more timeline."""
    return min(homes, key=lambda link: len(link.movable))


class Mover:
    """Keeps the timelines on the `connected` links spread evenly over `homes`, the links for reads."""

    def __init__(self, choice: Choice, connected: Callable[[], list[Link]], homes: Callable[[], list[Link]]) -> None:
        self._choice, self._connected, self._homes = choice, connected, homes
        self._woken = asyncio.Event()

    def wake(self) -> None:
        """Report that timelines may be misplaced."""
        self._woken.set()

    async def run(self) -> None:
        """Move timelines, without end. If a home refuses them, they return, and the pauses grow."""
        while True:
            await self._woken.wait()
            # A failover wakes all clients of a crowd, and their searches would delay it.
            await asyncio.sleep(pace.failover_seconds(self._choice.route.crowd_seconds))
            self._woken.clear()
            backoff = Backoff(timing.MOVE_PAUSES_SECONDS)
            while self._misplaced():
                await asyncio.sleep(backoff.failed() + turn_in_crowd(self._choice.route.crowd_seconds))
                for _ in range(self._misplaced().total()):
                    if link := next(iter(self._misplaced()), None):
                        link.movable.popitem()[0].close()
                        await asyncio.sleep(1 / pace.CLIENTS_PER_SECOND)

    def _misplaced(self) -> Counter[Link]:
        """Return how many timelines must leave each link."""
        counts = Counter({link: len(link.movable) for link in self._connected()})
        if homes := self._homes():
            each, remainder = divmod(counts.total(), len(homes))  # the first get more, as they do from `least_used`
            return counts - Counter({home: each + (place < remainder) for place, home in enumerate(homes)})
        staying = Counter({link: n for link, n in counts.items() if link.address in self._choice.route.order})
        # A master that the route leaves out may be far behind.
        return counts - staying if staying else Counter()
