"""The rules for safe changes of the members of the consensus group.

If a member loses its data, remove it, and add its host again under a new node id. The host first becomes a learner,
which receives the log and has no vote. Then it becomes a voter.

Each change affects one member, and needs contact with all other voters. So no change costs the quorum, and all voters
receive it before the next one.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from enum import IntEnum

FEWEST_VOTERS = 2  # a change never leaves the data on one member alone


class Part(IntEnum):
    """The role of a node in the group. The numbers are those of master.proto."""

    NONE = 0
    LEARNER = 1
    VOTER = 2


@dataclass(frozen=True, slots=True)
class Group:
    """The node ids of the members in force at one master."""

    voters: frozenset[int]
    learners: frozenset[int] = frozenset()

    def part(self, node: int) -> Part:
        if node in self.voters:
            return Part.VOTER
        return Part.LEARNER if node in self.learners else Part.NONE


def missing(group: Group, node: int, part: Part, present: Collection[int]) -> frozenset[int]:
    """Return the members that must be connected before this node can get this part.

    `present` holds the leader, and the members that it is connected to.
    """
    if group.part(node) is part:
        return frozenset()
    needed = group.voters - {node} | ({node} if part is Part.VOTER else frozenset())
    return needed - set(present)


def objection(group: Group, node: int, part: Part, name: Callable[[int], str] = str) -> str:
    """Return why this node cannot get this part in this group, as a sentence; empty if it can, or has it.

    Unlike the result of `missing`, the answer does not depend on connections. `name` returns the name of a node.
    """
    match group.part(node), part:
        case Part.VOTER, Part.NONE if len(group.voters) <= FEWEST_VOTERS:
            return f"without {name(node)} one master alone would hold the data"
        case Part.VOTER, Part.LEARNER:
            return f"{name(node)} is already a voter; remove it first"
        case Part.NONE, Part.LEARNER if node <= max(group.voters | group.learners):
            return f"node id {node} may have been used before: a new member needs one that is greater than all others"
        case Part.NONE, Part.VOTER:
            return f"{name(node)} must be a learner first"
    return ""
