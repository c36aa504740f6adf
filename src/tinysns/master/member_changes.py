"""List the members of the consensus group, and pass changes to the native member, which decides on them."""

import asyncio

import grpc
import raftnode

from tinysns.domain.membership import Group, Part
from tinysns.replication.replica import Replica
from tinysns.rpc.failures import CallFailed

CHANGE_SECONDS = 5.0
ASK_AGAIN_SECONDS = 0.05

_WORDS = {Part.NONE: "remove", Part.LEARNER: "learner", Part.VOTER: "voter"}


class Members:
    """The consensus group, according to the log of this master."""

    def __init__(self, node: raftnode.Node, replica: Replica) -> None:
        self._node, self._replica = node, replica

    def now(self) -> Group:
        voters, learners = self._node.members()
        return Group(frozenset(voters), frozenset(learners))

    async def change(self, node: int, part: Part) -> Group:
        """Give `node` this part in the group, and return the group once the change is in effect here.

        Raise CallFailed if the change was not made, and TimeoutError if it may still happen.
        """
        proposed = False
        async with asyncio.timeout(CHANGE_SECONDS):
            while self.now().part(node) is not part:
                decided = await self._replica.change_member(_WORDS[part], node)
                if decided.objection in ("", "BUSY"):
                    proposed = proposed or not decided.objection
                    await asyncio.sleep(ASK_AGAIN_SECONDS)
                elif decided.objection == "LEADS":
                    await self._replica.transfer_leadership(CHANGE_SECONDS)
                elif proposed:  # another leader may commit it
                    raise TimeoutError
                else:
                    lasts = decided.objection == "UNSAFE"
                    code = grpc.StatusCode.FAILED_PRECONDITION if lasts else grpc.StatusCode.UNAVAILABLE
                    sentence = f"nothing was changed: {self._replica.with_names(decided.text)}"
                    raise CallFailed(code, decided.objection, sentence)
        return self.now()
