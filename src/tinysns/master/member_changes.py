"""List the members of the consensus group, and change them if this master leads."""

import asyncio

import grpc
import raftnode

from tinysns.domain.membership import Group, Part, missing, objection
from tinysns.replication.replica import Replica
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.settings import MasterSettings

CHANGE_SECONDS = 5.0
ASK_AGAIN_SECONDS = 0.05  # the native member drops a change that it cannot make yet

_WORDS = {Part.NONE: "remove", Part.LEARNER: "learner", Part.VOTER: "voter"}


class Members:
    """The consensus group, according to the log of this master."""

    def __init__(self, settings: MasterSettings, node: raftnode.Node, replica: Replica) -> None:
        self._settings, self._node, self._replica = settings, node, replica
        self._names = {member.node: f"{member.name} (member {member.node})" for member in settings.members}

    def now(self) -> Group:
        voters, learners = self._node.members()
        return Group(frozenset(voters), frozenset(learners))

    async def change(self, node: int, part: Part) -> Group:
        """Give `node` this part in the group, and return the group once the change is in force here.

        Raise CallFailed if the change was not made, and TimeoutError if it may still happen.
        """
        proposed = False
        async with asyncio.timeout(CHANGE_SECONDS):
            while self.now().part(node) is not part:
                try:
                    self._check(node, part)
                except CallFailed as e:
                    if proposed:  # another leader may commit it
                        raise TimeoutError from e
                    raise
                if node == self._settings.node:  # hand over first, or the group would have no leader
                    await self._replica.transfer_leadership(CHANGE_SECONDS)
                    continue
                self._node.change([(_WORDS[part], node)])
                proposed = True
                await asyncio.sleep(ASK_AGAIN_SECONDS)
        return self.now()

    def _check(self, node: int, part: Part) -> None:
        """Raise CallFailed if this master cannot make the change, or if the change is not safe."""
        if not self._replica.view.leads:
            raise CallFailed(grpc.StatusCode.UNAVAILABLE, "NOT_LEADER", f"{self._settings.name} does not lead")
        group = self.now()
        if why := objection(group, node, part, self._name):
            raise CallFailed(grpc.StatusCode.FAILED_PRECONDITION, "UNSAFE", f"nothing was changed: {why}")
        if away := missing(group, node, part, self._replica.connected | {self._settings.node}):
            names = ", ".join(self._name(other) for other in sorted(away))
            raise CallFailed(
                grpc.StatusCode.UNAVAILABLE,
                "MISSING",
                f"nothing was changed: the leader has no contact to {names}, so the change could cost the quorum",
            )

    def _name(self, node: int) -> str:
        return self._names.get(node, f"member {node}")
