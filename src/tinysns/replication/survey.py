"""Ask the other masters for their status, for the decisions that depend on all of them. Readers are not asked.

Posts are refused while the voters with room are no quorum. Every master stores every post, so more posts would end
voters that the cluster needs, even for reads. While the others are a quorum, a short master only leaves the work to
them.

The answers also show the retention limit that each voter asks for (retention_limit.py).
"""

import asyncio
import contextlib
from collections.abc import Callable

import raftnode

from tinysns.replication.disk_space import reserve_bytes
from tinysns.replication.peers import Peers
from tinysns.replication.problems import Problems
from tinysns.replication.retention_limit import RetentionLimit, Statuses
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.wire.v1 import master_pb2 as pb

# The pause between surveys is short while an expiry is due, or posts could use up the room of a disk within a long one.
SHORT_PAUSE_SECONDS = 1.0
_LONG_PAUSE_SECONDS = 10.0
_NEAR_BYTES = 512 * 1024 * 1024
_ANSWER_SECONDS = 2.0


class Survey:
    """The surveys of one master. It keeps `problems.short_peers` current, and calls `changed` after each survey."""

    def __init__(
        self,
        settings: MasterSettings,
        node: raftnode.Node,
        limit: RetentionLimit,
        problems: Problems,
        changed: Callable[[], None],
    ) -> None:
        self._settings, self._node, self._limit = settings, node, limit
        self._problems, self._changed = problems, changed
        self.peers = Peers(settings)
        self._wanted = asyncio.Event()

    def hurry(self) -> None:
        """Start the next survey at once."""
        self._wanted.set()

    async def run(self) -> None:
        """Run for ever."""
        near_bytes = reserve_bytes(self._settings) + _NEAR_BYTES
        is_urgent = True
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(SHORT_PAUSE_SECONDS if is_urgent else _LONG_PAUSE_SECONDS):
                    await self._wanted.wait()
            self._wanted.clear()
            found = await self._ask(self._readers())
            self._note_space(found)
            await self._limit.update(self._by_member(found, self._readers()), self.ask_voters)
            is_near = any(status.free_bytes < near_bytes for status in found.values())
            is_urgent = is_near or self._problems.is_short or self._limit.is_due

    @property
    def _leads(self) -> bool:
        return self._node.status().role == raftnode.LEADER

    async def ask_voters(self) -> Statuses:
        """Ask all other members except readers."""
        return self._by_member(await self._ask(self._readers()), self._readers())

    async def ask_members(self) -> Statuses:
        """Ask all other members."""
        return self._by_member(await self._ask(set()), set())

    def _by_member(self, found: dict[Member, pb.MasterStatus], left_out: set[int]) -> Statuses:
        names = {member.node: member.name for member in self.peers.listed}
        statuses = {status.node: status for status in found.values()}
        others = {node for nodes in self._node.members() for node in nodes} - {self._settings.node} - left_out
        return {names.get(node, f"member {node}"): statuses.get(node) for node in sorted(others)}

    def _readers(self) -> set[int]:
        """Return the nodes that have no vote, and are not meant to get one."""
        voters, _ = self._node.members()
        return {peer.node for peer in self.peers.listed if not peer.votes and peer.node not in voters}

    async def _ask(self, left_out: set[int]) -> dict[Member, pb.MasterStatus]:
        """Return the status of each peer that answers, except these nodes."""
        peers = [peer for peer in self.peers.listed if peer.node not in left_out]
        replies = await asyncio.gather(*(self._status(peer) for peer in peers))
        return {peer: reply for peer, reply in zip(peers, replies, strict=True) if reply is not None}

    async def _status(self, peer: Member) -> pb.MasterStatus | None:
        return await self.peers.call(peer, lambda stub: stub.GetStatus(pb.StatusRequest(), timeout=_ANSWER_SECONDS))

    def _note_space(self, found: dict[Member, pb.MasterStatus]) -> None:
        problems = self._problems
        # A peer that does not answer keeps its state: a master ends if its disk is full.
        silent = problems.short_peers - {peer.name for peer in found}
        short = silent | {peer.name for peer, status in found.items() if status.short_of_space}
        voters, _ = self._node.members()
        nodes = {peer.name: found[peer].node if peer in found else peer.node for peer in self.peers.listed}
        problems.short_peers = {name for name in short if nodes[name] in voters}
        self._changed()
        if problems.is_short and not problems.no_space and self._leads:
            self._node.transfer()
