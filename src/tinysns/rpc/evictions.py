"""Disconnect the clients that would otherwise use up a server's budget (budget.py).

- While a part of the budget is running short, a *stalled* connection goes: a claim has waited for the client, and
  almost no byte has moved. A client on a slow network keeps its connection for much longer.
- A router cannot make a master wait for one of its timelines, so its claims can exceed the room. A connection that has
  a large share of them goes at once.
"""

import asyncio
import logging
import time
from collections.abc import Collection

from tinysns.rpc import sockets
from tinysns.rpc.budget import Budget
from tinysns.rpc.room import Claim, Room
from tinysns.rpc.sockets import Address, Traffic
from tinysns.runtime.log_limit import LogLimit

log = logging.getLogger(__name__)

CHECK_SECONDS = 0.25
_SHORT_CHECK_SECONDS = 0.1  # while a room is short
STALLED_SECONDS = 0.5
SLOW_SECONDS = 30.0
_MIN_MOVED_BYTES = 2048  # more than pings, and less than the slowest line carries
_LARGE_SHARE = 1 / 2  # of the room


class Evictions:
    def __init__(self, budget: Budget, ports: Collection[int]) -> None:
        self._budget, self._ports = budget, ports
        self._log = LogLimit(log)
        self._waits: dict[Claim, tuple[int, float]] = {}  # the version of each, and since when it has waited
        self._moves: dict[Address, tuple[int, float]] = {}  # the bytes of each connection, and when they last rose

    async def run(self) -> None:
        """Run for ever."""
        budget = self._budget
        while True:
            await asyncio.sleep(_SHORT_CHECK_SECONDS if self._waits else CHECK_SECONDS)
            if short := [room for room in (budget.uploads, budget.replies, budget.sends) if room.is_short]:
                self._evict_holders(short, await sockets.traffic(self._ports))
            else:
                self._waits, self._moves = {}, {}

    def _evict_holders(self, rooms: Collection[Room], traffic: dict[Address, Traffic]) -> None:
        now = time.monotonic()
        self._waits = {
            claim: known if (known := self._waits.get(claim)) and known[0] == claim.version else (claim.version, now)
            for room in rooms
            for claim in room.claims
            if claim.awaits_peer
        }
        self._moves = {
            client: known
            if (known := self._moves.get(client)) and total < known[0] + _MIN_MOVED_BYTES
            else (total, now)
            for client, total in ((client, one.sent_bytes + one.received_bytes) for client, one in traffic.items())
        }
        for room in rooms:
            waited_seconds = dict[str, float]()
            for claim in room.claims & self._waits.keys():
                waited_seconds[claim.peer] = max(waited_seconds.get(claim.peer, 0), now - self._waits[claim][1])
            freed_bytes = 0
            for peer in sorted(waited_seconds, key=lambda peer: -room.accounts[peer].held_bytes):
                client = sockets.address_of(peer)
                if client is None or client not in traffic or not room.is_short_without(freed_bytes):
                    continue
                if self._is_in_the_way(room, peer, waited_seconds[peer], now - self._moves[client][1]):
                    freed_bytes += room.accounts[peer].held_bytes
                    why = "its long messages take room that other clients need"
                    self._log.warn(f"disconnecting the client at {client[0]}, port {client[1]}: {why}")
                    sockets.disconnect(client, traffic[client].descriptor)

    def _is_in_the_way(self, room: Room, peer: str, waited_seconds: float, still_seconds: float) -> bool:
        if room.free_bytes < 0 and room.accounts[peer].held_bytes > _LARGE_SHARE * room.size_bytes:
            return True
        sends = self._budget.sends.accounts.get(peer)
        if sends and not sends.held_bytes:  # this server keeps it waiting
            return False
        return min(waited_seconds, still_seconds) >= STALLED_SECONDS or waited_seconds >= SLOW_SECONDS
