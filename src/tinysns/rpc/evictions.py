"""Disconnect the clients that would otherwise use up a server's budget (budget.py) or its memory.

- While a part of the budget is running short, a *stalled* connection goes: a claim has waited for the client, and
  almost no byte has moved. A client that is only slow keeps its connection for much longer.
- A router cannot make a master wait for one of its timelines, so its claims can exceed the room. A connection that has
  a large share of them goes at once.
- gRPC receives the message of an idle stream without asking, and hides it until it is complete. So if the process has
  outgrown its limit, and grows further by what it receives, the connections that send the most go.
"""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import Callable, Collection

from tinysns.rpc import sockets
from tinysns.rpc.budget import Budget
from tinysns.rpc.room import Claim, Room
from tinysns.rpc.sockets import Address, Traffic
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.memory import resident_bytes

log = logging.getLogger(__name__)

CHECK_SECONDS = 0.25
_SHORT_CHECK_SECONDS = 0.1  # while a room is short
STALLED_SECONDS = 0.5
SLOW_SECONDS = 30.0
_MIN_MOVED_BYTES = 2048  # more than pings, and less than the slowest line carries
_LARGE_SHARE = 1 / 2  # of the room
# The limit of the process is its size at the start, and these.
MAX_GROWTH_BYTES = 512 * 1024 * 1024
CALL_BYTES = 64 * 1024
_GROWING_CHECK_SECONDS = 0.05
_MIN_RECEIVED_SHARE = 1 / 4  # of the growth; short calls take a hundred times their bytes
_MIN_GROWTH_BYTES = 1024 * 1024


class Evictions:
    """`open_calls`: returns the number of calls that handlers serve. Run `run` as a task."""

    def __init__(self, budget: Budget, ports: Collection[int], open_calls: Callable[[], int]) -> None:
        self._budget, self._ports, self._open_calls = budget, ports, open_calls
        self._log = LogLimit(log)
        self._waits: dict[Claim, tuple[int, float]] = {}  # the version of each, and since when it has waited
        self._moves: dict[Address, tuple[int, float]] = {}  # the bytes of each connection, and when they last rose
        self._start_bytes = self._peak_bytes = resident_bytes()

    async def run(self) -> None:
        """Run for ever."""
        budget = self._budget
        while True:
            await asyncio.sleep(_SHORT_CHECK_SECONDS if self._waits else CHECK_SECONDS)
            await self._evict_senders()
            if short := [room for room in (budget.requests, budget.replies, budget.writes) if room.is_short]:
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
                    self._evict(client, traffic[client], "its long messages take room that other clients need")

    def _is_in_the_way(self, room: Room, peer: str, waited_seconds: float, still_seconds: float) -> bool:
        if room.free_bytes < 0 and room.accounts[peer].held_bytes > _LARGE_SHARE * room.size_bytes:
            return True
        writes = self._budget.writes.accounts.get(peer)
        if writes and not writes.held_bytes:  # this server keeps it waiting
            return False
        return min(waited_seconds, still_seconds) >= STALLED_SECONDS or waited_seconds >= SLOW_SECONDS

    async def _evict_senders(self) -> None:
        before: dict[Address, Traffic] | None = None
        while growth_bytes := self._growth_beyond_limit():
            traffic = await sockets.traffic(self._ports)
            if before is not None:
                received = Counter({client: one.received_bytes for client, one in traffic.items()})
                received.subtract({client: before[client].received_bytes for client in before.keys() & traffic.keys()})
                if received.total() < _MIN_RECEIVED_SHARE * growth_bytes:
                    return
                left_bytes = received.total() / 2
                for client, size_bytes in received.most_common():
                    if left_bytes > 0:
                        self._evict(client, traffic[client], "it sends more than this process has memory for")
                    left_bytes -= size_bytes
            before = traffic
            await asyncio.sleep(_GROWING_CHECK_SECONDS)

    def _growth_beyond_limit(self) -> int:
        """Return by how much the process has exceeded its peak since the last call; 0 if it is within its limit.

        Freed memory seldom returns to the system, so only a new peak counts.
        """
        size_bytes = resident_bytes()
        growth_bytes = size_bytes - self._peak_bytes
        if growth_bytes < _MIN_GROWTH_BYTES:
            return 0
        self._peak_bytes = size_bytes
        limit_bytes = self._start_bytes + MAX_GROWTH_BYTES + CALL_BYTES * self._open_calls()
        return growth_bytes if size_bytes > limit_bytes else 0

    def _evict(self, client: Address, traffic: Traffic, why: str) -> None:
        self._log.warn(f"disconnecting the client at {client[0]}, port {client[1]}: {why}")
        sockets.disconnect(client, traffic.descriptor)
