"""Decide which master leads, whether writes succeed, and the role of each host. Every display uses this one rule.

`sns status`, `sns why` and `sns watch` pass in the answers of processes. The playground adds the faults that it has
injected. A replay passes in the state after each step.

A master leads only if a quorum can be following it. A master that does not answer the observer may still work for the
others. It never counts as running, and never as evidence that a quorum is lost.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto


class Role(StrEnum):
    LEADER = auto()
    OLD_LEADER = auto()  # it calls itself leader, but was replaced or is cut off
    STANDBY = auto()
    READER = auto()
    ASIDE = auto()  # it votes, but is too slow to serve clients, or has wrong data
    REFUSING = auto()  # it has a leader, but a problem of its own
    SEARCHING = auto()  # its master has no leader
    CANDIDATE = auto()  # it asks for votes
    STARTING = auto()
    PAUSED = auto()
    CUT_OFF = auto()  # it runs, but reaches no quorum, or not the leader
    KILLED = auto()
    CRASHED = auto()
    ENDED = auto()  # in order, or in an unknown way
    CANNOT_START = auto()  # until an operator changes something; its slave retries
    OFF = auto()
    SILENT = auto()  # it does not answer, for an unknown reason
    UNKNOWN = auto()  # in a replay: its log has nothing of that time


class Writes(StrEnum):
    SUCCEED = auto()
    REFUSED = auto()  # posts are, because the disks are full
    AWAIT_ELECTION = auto()
    AWAIT_QUORUM = auto()
    UNKNOWN = auto()


@dataclass(frozen=True, slots=True)
class Member:
    """What an observer knows of one master."""

    name: str
    votes: bool = True
    absence: Role | None = None  # why it does not answer
    may_work: bool = False  # in spite of its absence
    cut_from: frozenset[str] = frozenset()  # the hosts that it is known not to reach
    leader: str = ""  # by its own report, as the fields below
    term: int = 0
    serving: bool = False
    aside: bool = False
    refuses_posts: bool = False
    asks_for_votes: bool = False

    @property
    def leads(self) -> bool:
        return self.leader == self.name

    @property
    def works(self) -> bool:
        return self.serving or self.aside

    def reaches(self, other: "Member") -> bool:
        return other.name not in self.cut_from and self.name not in other.cut_from


@dataclass(frozen=True)
class Overview:
    """`running`: the voters that work with the leader. Without one, the most that answer and may reach each other."""

    roles: Mapping[str, Role]
    leader: str  # empty if none is known
    writes: Writes
    running: int
    voters: int
    quorum: int
    headline: str  # "3 of 4: h1 leads"
    detail: str  # whole sentences that follow the headline
    cause: str  # why no leader is known; else empty


def quorum_of(voters: int) -> int:
    return voters // 2 + 1


def overview(members: Sequence[Member], voters: int) -> Overview:
    """`voters`: their number, with those that `members` lacks; 0 if no master has reported it."""
    group = _Group(members, voters)
    roles = {member.name: group.role(member) for member in members}
    leader = group.leader.name if group.leader else ""
    return Overview(roles, leader, group.writes, group.running, voters, group.quorum, *group.sentences())


class _Group:
    def __init__(self, members: Sequence[Member], voters: int) -> None:
        self._members, self._voters, self.quorum = members, voters, quorum_of(voters)
        self._answering = [m for m in members if m.votes and not m.absence]
        self._unlisted = max(0, voters - sum(m.votes for m in members))
        self._unknown = self._unlisted + sum(m.votes and m.may_work for m in members)
        self.leader, self._term = self._find_leader()
        if self.leader:
            self.running = sum(m.works for m in self._followers(self.leader, self._term))
        else:
            self.running = max((sum(map(m.reaches, self._answering)) for m in self._answering), default=0)
        self.writes = self._writes()

    def _find_leader(self) -> tuple[Member | None, int]:
        """Check the newest leader that any master reports. If it does not answer, trust its followers."""
        term, name = max(((m.term, m.leader) for m in self._members if m.leader and not m.absence), default=(0, ""))
        for one in self._members:
            may_lead = one.name == name and (one.may_work if one.absence else one.leads)
            if may_lead and len(self._followers(one, term)) + self._unknown >= self.quorum:
                return one, term
        return None, term

    def _followers(self, leader: Member, term: int) -> list[Member]:
        """Include the leader, and voters that still serve: their reports can be from just before the election."""
        near = (m for m in self._answering if m.reaches(leader) and m.term <= term)
        return [m for m in near if m.leader == leader.name or (m.works and not m.leads)]

    def _writes(self) -> Writes:
        if self.leader is None:
            if self._unknown >= self.quorum or not self._members:
                return Writes.UNKNOWN
            return Writes.AWAIT_ELECTION if self.running >= self.quorum else Writes.AWAIT_QUORUM
        if any(m.refuses_posts for m in self._answering):
            return Writes.REFUSED
        return Writes.SUCCEED if self.running >= self.quorum and self.leader.works else Writes.UNKNOWN

    def role(self, member: Member) -> Role:
        if member.absence:
            return member.absence
        if member is self.leader:
            return Role.LEADER if member.works else Role.REFUSING
        if member.leads:
            return Role.OLD_LEADER if self._is_cut_off(member) or member.term < self._term else Role.SEARCHING
        if self._is_cut_off(member):
            return Role.CUT_OFF
        if member.asks_for_votes:
            return Role.CANDIDATE
        if not member.leader or member.term < self._term:
            return Role.SEARCHING
        if not member.serving:
            return Role.ASIDE if member.aside else Role.REFUSING
        return Role.STANDBY if member.votes else Role.READER

    def _is_cut_off(self, member: Member) -> bool:
        if self.leader:
            return not member.reaches(self.leader)
        return self._unlisted + sum(m.votes and m.reaches(member) for m in self._members) < self.quorum

    def sentences(self) -> tuple[str, str, str]:
        """Return the headline, the detail and the cause."""
        if not self._voters:
            outcome = "the leader is unknown" if self.writes is Writes.UNKNOWN else "no master leads, so writes wait"
            return "No answer", "", f"{outcome}: no master answers"
        noun = ("host" if all(m.votes for m in self._members) else "voter") + ("" if self._voters == 1 else "s")
        count, needs = f"{self.running} of {self._voters}", f"A write needs {self.quorum} of {self._voters} {noun}"
        if self.leader:
            return f"{count}: {self.leader.name} leads", needs + self._outlook(self.leader), ""
        if self.writes is Writes.UNKNOWN:
            why = f"{self._unknown} of {self._voters} {noun} cannot be reached from here, and may have a quorum"
            return f"{count}: leader unknown", f"{why}.", f"the leader is unknown: {why}"
        waits = f"no master leads, so writes wait: {count} {noun}"
        if self.writes is Writes.AWAIT_ELECTION:
            detail = f"{needs}, and a leader. Writes wait for an election."
            return f"{count}: no leader", detail, f"{waits} can be reached, but no election has succeeded"
        state = "can reach each other" if self.running < len(self._answering) else "can be reached"
        detail = f"{needs}, so {self.quorum - self.running} must return."
        return f"{count}: no quorum", detail, f"{waits} {state}, and a quorum is {self.quorum}"

    def _outlook(self, leader: Member) -> str:
        if self.writes is Writes.REFUSED:
            return " with free disk space, so posts are refused."
        if leader.absence:
            return f". Others follow {leader.name}, but it does not answer here."
        if self.writes is Writes.UNKNOWN:
            return ". Whether writes succeed is unknown."
        unknown = f" The state of {self._unknown} more is unknown." if self._unknown else ""
        return f", so {self.running - self.quorum or 'none'} may fail.{unknown}"
