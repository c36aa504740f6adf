"""Remove members from the consensus group, and add new ones.

The leader checks whether a change is safe (domain/membership.py). Each master counts the quorum by the members that it
knows. The next change therefore starts only when all masters have applied the previous one.
"""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import grpc

from tinysns.client import calls
from tinysns.client.errors import Definite, Indefinite, Unreachable
from tinysns.client.reasons import reason
from tinysns.client.status import ClusterStatus, MasterState, cluster_status
from tinysns.domain.membership import Part
from tinysns.rpc.channels import Opener, open_channel
from tinysns.rpc.failures import info
from tinysns.wire.v1 import master_pb2

ANSWER_SECONDS = 10.0
LOOK_SECONDS = 0.1


async def dismiss(
    routers: Sequence[str],
    node: int,
    deadline_seconds: float,
    to_master: Opener = open_channel,
    ca: str | Path | None = None,
) -> ClusterStatus:
    """Remove this node, and return when all masters have applied the change.

    `to_master`: opens a channel to a master, with an operator's certificate if the cluster has certificates.
    `ca`: as in `Client`.
    Raise Definite if the change is unsafe or not permitted, and Indefinite at the deadline.
    """
    return await _MemberCalls(routers, ca, to_master).within(deadline_seconds, [(node, Part.NONE)])


async def admit(
    routers: Sequence[str],
    node: int,
    deadline_seconds: float,
    to_master: Opener = open_channel,
    ca: str | Path | None = None,
) -> ClusterStatus:
    """Add this node, and return when it has all data and a vote, and all masters have applied the change.

    Its master must be running. Steps that are done already are skipped. For parameters and errors, see `dismiss`.
    """
    return await _MemberCalls(routers, ca, to_master).within(
        deadline_seconds, [(node, Part.LEARNER), (node, Part.VOTER)]
    )


async def look(routers: Sequence[str], deadline_seconds: float, ca: str | Path | None = None) -> ClusterStatus:
    """Return the status as soon as there is a leader. Raise Indefinite at the deadline."""
    return await _MemberCalls(routers, ca).within(deadline_seconds, [])


class _MemberCalls:
    """The consensus group, as its leader reports it. `_obstacle`: why the current step is not done, for people."""

    def __init__(self, routers: Sequence[str], ca: str | Path | None, to_master: Opener = open_channel) -> None:
        self._routers, self._ca, self._to_master = routers, ca, to_master
        self._obstacle = ""

    async def within(self, seconds: float, steps: Sequence[tuple[int, Part]]) -> ClusterStatus:
        try:
            async with asyncio.timeout(seconds):
                found, _ = await self._look()
                for node, part in steps:
                    found = await self._step(node, part)
                return found
        except TimeoutError:
            raise Indefinite(f"not done within {seconds:g} s: {self._obstacle}; try again") from None

    async def _step(self, node: int, part: Part) -> ClusterStatus:
        """Ask the leader for the change until all voters have applied it, and a new learner has caught up."""
        index = None
        while True:
            found, leader = await self._look()
            if _part(leader, node) < part or (part is Part.NONE and _part(leader, node)):
                await self._ask(leader.address, node, part)
                continue
            index = leader.commit_index if index is None else index
            self._obstacle = "not all masters have applied the change yet"
            if {m.node for m in found.masters if _part(m, node) is _part(leader, node)} >= set(leader.voters):
                self._obstacle = f"node {node} has not caught up yet"
                if part is not Part.LEARNER or any(m.node == node and m.applied_index >= index for m in found.masters):
                    return found

    async def _look(self) -> tuple[ClusterStatus, MasterState]:
        """Query the status until there is a leader. An election or a busy master can delay this."""
        while True:
            await asyncio.sleep(LOOK_SECONDS)
            try:
                found = await cluster_status(self._routers, self._ca)
            except Unreachable as e:
                self._obstacle = str(e)
                continue
            if found.leader is not None:
                return found, found.leader
            self._obstacle = "no master leads"

    async def _ask(self, leader: str, node: int, part: Part) -> None:
        """Ask the leader for the change. Raise Definite if it is unsafe or not permitted."""
        request = master_pb2.ChangeMemberRequest(node=node, part=master_pb2.Part.Name(part))
        try:
            async with self._to_master(leader) as channel:
                await calls.change_member(channel)(request, timeout=ANSWER_SECONDS)
        except grpc.aio.AioRpcError as e:
            self._obstacle = reason(e)
            if info(e)[0] in ("UNSAFE", "STRANGER"):
                raise Definite(self._obstacle) from None


def _part(master: MasterState, node: int) -> Part:
    if node in master.voters:
        return Part.VOTER
    return Part.LEARNER if node in master.learners else Part.NONE
