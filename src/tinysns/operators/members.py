"""Remove members from the consensus group, add new ones, give or take votes, and raise its level.

The leader decides whether a change is safe (native/member/src/changes.rs). A call returns once a majority of the voters
has applied the change durably. Every quorum then knows of it, so a removed host can be destroyed.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Self

import grpc

from tinysns.client.errors import Definite, Indefinite, Unreachable, UpgradeNeeded
from tinysns.domain.membership import Part
from tinysns.operators.states import MasterState
from tinysns.operators.status import Call, ClusterStatus, Reply, Request, cluster_status
from tinysns.rpc import calls
from tinysns.rpc.channels import Opener, open_channel
from tinysns.rpc.failures import info
from tinysns.rpc.reasons import reason
from tinysns.wire.v1 import master_pb2

ANSWER_SECONDS = 10.0
POLL_SECONDS = 0.1
# The part of its deadline for which `raise_level` waits for a member. A try that the deadline cuts off is indefinite.
_WAITING_SHARE = 0.5


async def remove(
    routers: Sequence[str],
    node: int,
    deadline_seconds: float,
    to_master: Opener = open_channel,
    ca: str | Path | None = None,
) -> ClusterStatus:
    """Remove this node, if it is a member.

    `to_master`: opens a channel to a master, with an operator's certificate if the cluster has certificates.
    `ca`: as in `Client`.
    Raise Definite if the change is unsafe or not permitted, and Indefinite at the deadline.
    """
    return await _MemberCalls(routers, ca, to_master).within(deadline_seconds, lambda it: it.give(node, Part.NONE))


async def promote(
    routers: Sequence[str],
    node: int,
    deadline_seconds: float,
    to_master: Opener = open_channel,
    ca: str | Path | None = None,
) -> ClusterStatus:
    """Make a new node or a reader a voter, and return when it has all data and a vote.

    Its master must be running. Steps that are done already are skipped. For parameters and errors, see `remove`.
    """
    return await _MemberCalls(routers, ca, to_master).within(deadline_seconds, lambda it: it.promote(node))


async def make_reader(
    routers: Sequence[str],
    node: int,
    deadline_seconds: float,
    to_master: Opener = open_channel,
    ca: str | Path | None = None,
) -> ClusterStatus:
    """Make a new node or a voter a member without a vote. Do not wait until a new one has all data.

    For parameters and errors, see `remove`.
    """
    return await _MemberCalls(routers, ca, to_master).within(deadline_seconds, lambda it: it.give(node, Part.LEARNER))


async def raise_level(
    routers: Sequence[str], deadline_seconds: float, to_master: Opener = open_channel, ca: str | Path | None = None
) -> ClusterStatus:
    """Raise the level of the cluster to that of its release. Earlier releases then cannot open its data.

    Raise Definite if a member runs an earlier release, or stays down. For parameters and other errors, see `remove`.
    """
    refusals = _Refusals(deadline_seconds)
    return await _MemberCalls(routers, ca, to_master).within(deadline_seconds, lambda it: it.raise_level(refusals))


async def look(routers: Sequence[str], deadline_seconds: float, ca: str | Path | None = None) -> ClusterStatus:
    """Return the status as soon as there is a leader. Raise Indefinite at the deadline."""
    return await _MemberCalls(routers, ca).within(deadline_seconds, _MemberCalls.status)


class _Refusals:
    """The failed tries to raise the level, which decide whether the error is definite."""

    def __init__(self, deadline_seconds: float) -> None:
        self._give_up = asyncio.get_running_loop().time() + deadline_seconds * _WAITING_SHARE
        self._may_have_applied = False

    def note(self, error: grpc.aio.AioRpcError) -> None:
        """If a member stays down, raise Definite, or Indefinite if an earlier try may have taken effect."""
        cause, is_definite = info(error)
        self._may_have_applied |= not is_definite
        if cause == "MEMBER_DOWN" and asyncio.get_running_loop().time() > self._give_up:
            sentence = error.details() or cause
            if self._may_have_applied:
                raise Indefinite(f"{sentence}; an earlier try may have raised the level") from None
            raise Definite(sentence) from None


class _MemberCalls:
    """The consensus group, as its leader reports it. `_obstacle`: why the current step is not done, for people."""

    def __init__(self, routers: Sequence[str], ca: str | Path | None, to_master: Opener = open_channel) -> None:
        self._routers, self._ca, self._to_master = routers, ca, to_master
        self._obstacle = ""

    async def within(self, seconds: float, work: Callable[[Self], Awaitable[ClusterStatus]]) -> ClusterStatus:
        try:
            async with asyncio.timeout(seconds):
                return await work(self)
        except TimeoutError:
            raise Indefinite(f"not done within {seconds:g} s: {self._obstacle}; try again") from None

    async def status(self) -> ClusterStatus:
        return (await self._read_status())[0]

    async def promote(self, node: int) -> ClusterStatus:
        """The leader checks the log of a learner. This also waits for its database, so that it can serve at the end."""
        found, leader = await self._read_status()
        if _part(leader, node) is Part.NONE:
            await self.give(node, Part.LEARNER)
            found, leader = await self._read_status()
        while _part(leader, node) is Part.LEARNER and node not in _reached(found, leader.commit_index):
            self._obstacle = f"node {node} has not caught up yet"
            found = await self.status()
        return await self.give(node, Part.VOTER)

    async def give(self, node: int, part: Part) -> ClusterStatus:
        """Ask the leader for the change until a majority of the voters has applied it."""
        index = None
        while True:
            found, leader = await self._read_status()
            if _part(leader, node) is not part:
                index = None
                request = master_pb2.ChangeMemberRequest(node=node, part=master_pb2.Part.Name(part))
                await self._ask(leader.address, calls.change_member, request)
                continue
            index = leader.commit_index if index is None else index
            agreeing = {m.node for m in found.masters if _part(m, node) is part} & _reached(found, index)
            if 2 * len(agreeing.intersection(leader.voters)) > len(leader.voters):
                return found
            self._obstacle = "no majority of the voters has applied the change yet"

    async def raise_level(self, refusals: _Refusals) -> ClusterStatus:
        while True:
            found, leader = await self._read_status()
            if any(master.release_level > leader.release_level for master in found.masters):
                raise UpgradeNeeded(
                    f"cannot raise the level while {leader.name} runs an older release; run playbooks/upgrade.yml"
                )
            if leader.level == leader.release_level:
                return found
            await self._ask(leader.address, calls.raise_level, master_pb2.RaiseLevelRequest(), refusals.note)

    async def _read_status(self) -> tuple[ClusterStatus, MasterState]:
        """Query the status until there is a leader. An election or a busy master can delay this."""
        while True:
            await asyncio.sleep(POLL_SECONDS)
            try:
                found = await cluster_status(self._routers, self._ca)
            except Unreachable as e:
                self._obstacle = str(e)
                continue
            if found.leader is not None:
                return found, found.leader
            self._obstacle = "no master leads"

    async def _ask(
        self,
        leader: str,
        call: "Call[Request, Reply]",
        request: Request,
        on_error: Callable[[grpc.aio.AioRpcError], None] = lambda _: None,
    ) -> None:
        """Ask the leader for a change. Raise Definite if it is unsafe or not permitted."""
        try:
            async with self._to_master(leader) as channel:
                await call(channel)(request, timeout=ANSWER_SECONDS)
        except grpc.aio.AioRpcError as e:
            self._obstacle = reason(e)
            on_error(e)
            if info(e)[0] in ("UNSAFE", "STRANGER", "UPGRADE_NEEDED", "UNIMPLEMENTED"):
                raise Definite(self._obstacle) from None


def _part(master: MasterState, node: int) -> Part:
    if node in master.voters:
        return Part.VOTER
    return Part.LEARNER if node in master.learners else Part.NONE


def _reached(found: ClusterStatus, index: int) -> set[int]:
    """Return the nodes that have applied this log index."""
    return {m.node for m in found.masters if m.applied_index >= index}
