"""A network between members that can be cut: one relay on loopback for each ordered pair of them."""

import asyncio
from collections.abc import Mapping
from functools import partial
from itertools import permutations

from tinysns.local.network import Relay


class Network:
    """`addresses`: where the links of each member listen. A member gets the relays of `seen_by` instead."""

    def __init__(self, addresses: Mapping[int, str]) -> None:
        self._addresses = dict(addresses)
        self._relays: dict[tuple[int, int], Relay] = {}
        self._servers: dict[tuple[int, int], asyncio.Server] = {}
        self._cut: set[frozenset[int]] = set()

    async def open(self) -> None:
        for pair in permutations(self._addresses, 2):
            is_cut = partial(self._cut.__contains__, frozenset(pair))
            self._relays[pair] = Relay(self._addresses[pair[1]], is_cut, is_cut)
            self._servers[pair] = await self._relays[pair].listen("127.0.0.1:0")

    async def close(self) -> None:
        for pair, relay in self._relays.items():
            self._servers[pair].close()
            relay.drop()

    def seen_by(self, node: int) -> dict[int, str]:
        ports = {b: server.sockets[0].getsockname()[1] for (a, b), server in self._servers.items() if a == node}
        # In the order of succession.
        return {n: f"127.0.0.1:{ports[n]}" if n in ports else address for n, address in self._addresses.items()}

    def drop(self, node: int, peer: int) -> None:
        """End all connections between these two members. They can connect again at once."""
        for relay in self._between(node, peer):
            relay.drop()

    def connections(self, node: int, peer: int) -> int:
        """Return how many connections were ever made between these two."""
        return sum(relay.connections for relay in self._between(node, peer))

    def isolate(self, node: int) -> None:
        """Drop all data from and to this member. Its connections stay open."""
        for peer in self._addresses:
            self.mute(node, peer)

    def mute(self, node: int, peer: int) -> None:
        """Drop all data between these two members. Their connections stay open."""
        self._cut.add(frozenset((node, peer)))

    def heal(self, node: int) -> None:
        """Undo a cut. Connections that have lost data are closed."""
        for peer in self._addresses:
            self._cut.discard(frozenset((node, peer)))
            self.drop(node, peer)

    def _between(self, a: int, b: int) -> list[Relay]:
        return [relay for pair, relay in self._relays.items() if set(pair) == {a, b}]
