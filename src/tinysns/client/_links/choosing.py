"""Decide which masters a client connects to, and in which order. masters.py opens the links.

Without readers, one link goes to the first master of the route. The other is a spare, so that a failover need not
connect first. Few clients all take the next in line, which usually becomes the leader. In a crowd, each client takes a
random one: the timelines of a lost master then spread over the others.

With readers, a client keeps these two links only once it writes, and two links to readers only once it reads. So
clients that only read cost the voters nothing.
"""

import random
from collections.abc import Collection, Sequence

from tinysns.client._links.routes import Route

LINKS = 2
MAX_KNOWN_MASTERS = 24  # twice the largest cluster; the masters that routes have not named for longest are dropped


class Choice:
    """The masters that routes have named. One that the newest route leaves out may be alive, and is tried last."""

    def __init__(self) -> None:
        self._salt = random.random()
        self.route = Route()
        self.order: tuple[str, ...] = ()
        """all masters, in the order in which to try them for a write"""
        self.readers: tuple[str, ...] = ()
        """in the order of this client, which is random, and stays when other readers come and go"""
        self.former_readers = frozenset[str]()
        """those that the route leaves out, perhaps because they are far behind"""
        self.writes = self.reads = False
        self.readers_silent = False
        """whether a read has waited in vain, and no reader has connected since"""

    def set_route(self, route: Route) -> None:
        self.route = route
        self.order = tuple(dict.fromkeys((*route.order, *self.order)))[:MAX_KNOWN_MASTERS]
        self.former_readers = self.former_readers.union(self.readers).intersection(self.order).difference(route.order)
        self.readers = tuple(sorted(route.readers, key=lambda address: hash(f"{self._salt} {address}")))

    def among(self, only: Collection[str]) -> Sequence[str]:
        """Return `order`, or the part of it that is in `only`."""
        return [address for address in self.order if address in only] if only else self.order

    def wanted(self, linked: Collection[str], in_use: Sequence[str], paused: Collection[str]) -> list[str]:
        """Return the masters to keep links to: the first of the route, those in use, and spares."""
        named = [a for a in self.preferred(self.route.order, linked) if a not in paused]
        if not self.readers:
            return list(dict.fromkeys((*named[:1], *in_use, *named)))[:LINKS]
        voters, readers = [a for a in named if a not in self.readers], [a for a in self.readers if a not in paused]
        for_writes = voters[:LINKS] if self.writes else []
        for_reads = [*readers, *voters][:LINKS] if self.reads else []
        return list(dict.fromkeys((*for_writes, *for_reads)))

    def preferred(self, order: Sequence[str], linked: Collection[str]) -> list[str]:
        """Return these masters in the order in which to connect to them. Those that are reported dead come last."""
        route, others = self.route, [address for address in order if address not in self.readers]
        if route.crowd_seconds or route.policy == "balanced":
            random.shuffle(others)
            others.sort(key=lambda a: (a != route.primary, a not in route.order, a not in linked))
        readers = [address for address in self.readers if address in order]
        preferred = [*others, *readers] if self.writes or self.readers_silent else [*readers, *others]
        return sorted(preferred, key=lambda address: address in route.dead)
