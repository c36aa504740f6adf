"""The members of the consensus group, and their parts. native/member/src/changes.rs has the rules for changes.

A learner receives the log and has no vote. A reader stays a learner. A new voter is a learner until it has caught up.
If a member loses its data, remove it, and add its host again under a new node id.
"""

from dataclasses import dataclass
from enum import IntEnum


class Part(IntEnum):
    """The role of a node in the group. The numbers are those of master.proto."""

    NONE = 0
    LEARNER = 1
    VOTER = 2


@dataclass(frozen=True, slots=True)
class Group:
    """The node ids of the current members at one master."""

    voters: frozenset[int]
    learners: frozenset[int] = frozenset()

    def part(self, node: int) -> Part:
        if node in self.voters:
            return Part.VOTER
        return Part.LEARNER if node in self.learners else Part.NONE
