"""The leader's part in comparing the masters' data: it asks for digests and reports verdicts (domain/comparison.py)."""

import asyncio
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

import raftnode

from tinysns.domain import comparison
from tinysns.domain.comparison import Cursor, Digest, Verdict
from tinysns.replication import own_data
from tinysns.replication.own_data import OwnData
from tinysns.replication.peers import Peers
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.storage.parts import PARTS, past_new_posts
from tinysns.wire.v1 import master_pb2 as pb

PASS_PAUSE_SECONDS = 10.0
NEW_LEADER_SECONDS = 2.0  # after an election, clients and the restarted master need the processors
_CALL_SECONDS = 3.0  # in addition to the wait for the log index
_CPU_SECONDS_PER_PEER = 0.001  # what the calls for one slice cost the leader
_MAX_ATTEMPTS = 3  # to find a log index that no member has passed, and to confirm a difference


@dataclass(frozen=True, slots=True)
class _Round:
    """The digests of one slice at one log index, by node id."""

    index: int
    replies: Mapping[int, pb.SliceDigests]
    verdict: Verdict

    @property
    def needs_confirmation(self) -> bool:
        return bool(self.verdict.disputed) or any(not self.replies[node].differs for node in self.verdict.wrong)

    def confirms(self, earlier: "_Round") -> bool:
        return (self.verdict.wrong, self.verdict.disputed) == (earlier.verdict.wrong, earlier.verdict.disputed)


class Comparer:
    """Runs passes while this member leads. `linked()` returns the node ids of the peers that it is connected to."""

    def __init__(
        self,
        settings: MasterSettings,
        cluster_id: str,
        node: raftnode.Node,
        peers: Peers,
        own: OwnData,
        linked: Callable[[], Collection[int]],
    ) -> None:
        self._settings, self._cluster_id, self._node = settings, cluster_id, node
        self._peers, self._own, self._linked = peers, own, linked
        self._rows = comparison.FIRST_SLICE_ROWS
        self._lead_entries = 0  # how far beyond the end of the log the next index lies
        self._slice_seconds = 0.0  # for the current slice, with all its attempts and its pause
        self._pass_index = 0  # the end of the log when the pass began, or this member continued it
        self._leads = asyncio.Event()

    def set_leading(self, is_leading: bool) -> None:
        if is_leading:
            self._leads.set()
        else:
            self._leads.clear()

    async def run(self) -> None:
        """Run for ever."""
        loop = asyncio.get_running_loop()
        while True:
            await self._leads.wait()
            await asyncio.sleep(NEW_LEADER_SECONDS)
            self._pass_index = self._node.status().last
            while self._leads.is_set():
                if not self._own.cursor:
                    self._pass_index = self._node.status().last
                began, self._slice_seconds = loop.time(), 0.0
                is_under_way = await self._compare_slice(self._own.cursor or dict.fromkeys(PARTS, ""))
                pause_seconds = began + self._slice_seconds - loop.time()
                await asyncio.sleep(max(pause_seconds, 0 if is_under_way else PASS_PAUSE_SECONDS))

    async def _compare_slice(self, cursor: Cursor) -> bool:
        """Return whether the pass has advanced and has more slices."""
        voters, learners = self._node.members()
        asked = [peer for peer in self._peers.listed if peer.node in self._linked() and peer.node in voters + learners]
        if not comparison.is_majority([self._settings.node, *(peer.node for peer in asked)], voters):
            return False
        if (found := await self._confirmed_round(cursor, asked)) is None:
            return False
        report = self._report(cursor, found)
        await asyncio.gather(
            self._own.take_report(report),
            *(self._peers.call(p, lambda stub: stub.ReportSlice(report, timeout=_CALL_SECONDS)) for p in asked),
        )
        return bool(found.verdict.next)

    async def _confirmed_round(self, cursor: Cursor, asked: Collection[Member]) -> _Round | None:
        """Repeat a slice until it shows no new difference, or the same one twice. If neither happens, skip it."""
        found = await self._round(cursor, asked)
        for _ in range(_MAX_ATTEMPTS):
            if found is None or not found.needs_confirmation:
                return found
            earlier, found = found, await self._round(cursor, asked)
            if found and found.confirms(earlier):
                return found
        return found and _Round(found.index, {}, Verdict(found.verdict.next))

    async def _round(self, cursor: Cursor, asked: Collection[Member]) -> _Round | None:
        """Compare a slice at one log index. Return None unless a majority has sent its digests."""
        best: _Round | None = None
        for _ in range(_MAX_ATTEMPTS):
            last_index = self._node.status().last
            index = last_index + self._lead_entries
            replies = await self._ask(cursor, index, asked)
            voters, _ = self._node.members()
            in_time = {node: reply for node, reply in replies.items() if reply.is_read}
            if comparison.is_majority(in_time, voters):
                digests = {node: _digests_in(reply) for node, reply in in_time.items()}
                known_wrong = [node for node, reply in in_time.items() if reply.differs]
                sources = {node: reply.sources for node, reply in in_time.items()}
                parts = [part for part in PARTS if part in cursor]
                best = _Round(index, in_time, comparison.judge(parts, digests, voters, known_wrong, sources))
            reached = max(reply.applied_index for reply in replies.values())
            if reached > index:  # a request has arrived too late
                self._lead_entries = self._lead_entries + reached - last_index
            elif reached < index:  # the writes have slowed down
                self._lead_entries = max(0, reached - last_index) // 2
            elif best or not any(reply.is_too_slow for reply in replies.values()):
                break
        return best

    async def _ask(self, cursor: Cursor, index: int, asked: Collection[Member]) -> dict[int, pb.SliceDigests]:
        rows = max(1, self._rows // len(cursor))
        request = pb.SliceRequest(cluster_id=self._cluster_id, index=index, cursor=cursor, rows=rows)
        seconds = own_data.INDEX_WAIT_SECONDS + _CALL_SECONDS
        replies = await asyncio.gather(
            *(self._peers.call(peer, lambda stub: stub.GetSlice(request, timeout=seconds)) for peer in asked),
            self._own.digests(request),
        )
        # An address can have passed to another member.
        nodes = (*(peer.node for peer in asked), self._settings.node)
        found = {node: reply for node, reply in zip(nodes, replies, strict=True) if reply and reply.node == node}
        if cpu_seconds := max(reply.cpu_seconds for reply in found.values()):
            utilization = max(reply.utilization for reply in found.values())
            calls_seconds = len(asked) * _CPU_SECONDS_PER_PEER
            self._slice_seconds += comparison.slice_seconds(cpu_seconds + calls_seconds, utilization)
            self._rows = comparison.next_slice_rows(self._rows, cpu_seconds, utilization)
        return found

    def _report(self, cursor: Cursor, found: _Round) -> pb.SliceReport:
        names, verdict = {member.node: member.name for member in self._settings.members}, found.verdict
        return pb.SliceReport(
            cluster_id=self._cluster_id,
            index=found.index,
            cursor=cursor,
            next_cursor=past_new_posts(verdict.next, self._pass_index),
            compared=found.replies,
            wrong=verdict.wrong,
            disputed=verdict.disputed,
            sides=[pb.Side(names={node: names[node] for node in side}) for side in verdict.sides],
            is_undecided=verdict.is_undecided,
        )


def _digests_in(reply: pb.SliceDigests) -> dict[str, Digest]:
    return {part: Digest(digest.sha256, digest.last_key) for part, digest in reply.digests.items()}
