"""Decide which masters a client connects to, and in which order. masters.py opens the links.

A few clients keep one link to the leader. The other is a spare, so that a failover need not connect first. It goes to
the next in line, which usually becomes the leader.

If the route spreads reads (router/policy.py), its masters for them are the *homes*. A client then keeps those two links
only once it writes, and two links to homes once it reads. So clients that only read need no other link.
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
        self.homes: tuple[str, ...] = ()
        """in the order of this client, which is random, and stays when other homes come and go"""
        self.writes = self.reads = False

    def set_route(self, route: Route) -> None:
        self.route = route
        self.order = tuple(dict.fromkeys((*route.order, *self.order)))[:MAX_KNOWN_MASTERS]
        first = route.primary if route.policy == "balanced" else ""  # chance alone would spread a few clients unevenly
        self.homes = tuple(
            sorted(route.spread, key=lambda address: (address != first, hash(f"{self._salt} {address}")))
        )

    def among(self, only: Collection[str]) -> Sequence[str]:
        """Return `order`, or the part of it that is in `only`."""
        return [address for address in self.order if address in only] if only else self.order

    def wanted(self, linked: Collection[str], in_use: Sequence[str], paused: Collection[str], homes: int) -> list[str]:
        """Return the masters to keep links to, the most important one first. `homes`: how many at most."""
        voters = [a for a in self.route.order if a not in paused and a not in self.route.readers]
        if not self.homes:
            return list(dict.fromkeys((*voters[:1], *in_use, *voters)))[:LINKS]
        voters[1:] = sorted(voters[1:], key=lambda address: address not in linked)
        for_reads = [a for a in self.homes if a not in paused][:homes]
        if len(for_reads) < LINKS:
            for_reads = list(dict.fromkeys((*for_reads, *voters)))[:LINKS]
        may_read = self.reads or not (self.writes or self.route.readers)  # a link to a voter serves any first call
        return list(dict.fromkeys((*(voters[:LINKS] if self.writes else ()), *(for_reads if may_read else ()))))
