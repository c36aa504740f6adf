"""What the cards show. operators/overview.py decides their roles."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from tinysns.operators.evidence import with_answer
from tinysns.operators.overview import Member, Overview, Role
from tinysns.operators.states import MasterState

MASTER, SLAVE, ROUTER, NETWORK = "master", "slave", "router", "network"


@dataclass(frozen=True, slots=True)
class Report:
    """The last answer of the master with this pid. `position`: the index of its last log entry."""

    pid: int
    leads: bool
    term: int
    position: int
    timelines: int
    member: Member

    @classmethod
    def of(cls, master: MasterState) -> "Report":
        member = with_answer(Member(master.name), master, {one.node: one.name for one in master.listed})
        return cls(master.pid, master.leads, master.term, master.last_index, master.open_streams, member)


@dataclass(slots=True)
class Host:
    """`pids`: of each kind of process on it; 0 while none runs. `silent`: its master did not answer the last query.

    `cut_from`: the hosts with which it cannot exchange data. `is_cut_off`: its side of a cut has no quorum.
    `ending`: how its last master has ended, if one has since the host was switched on.
    """

    name: str
    pids: dict[str, int] = field(default_factory=dict)
    votes: bool = True
    on: bool = True
    paused: bool = False
    silent: bool = False
    report: Report | None = None
    cut_from: frozenset[str] = frozenset()
    is_cut_off: bool = False
    ending: Role | None = None

    @property
    def has_answered(self) -> bool:
        """Whether the master that runs has answered a query."""
        return self.report is not None and self.report.pid == self.pids[MASTER]

    @property
    def is_retrying(self) -> bool:
        """Whether its last master could not start, and no later one has answered."""
        return self.ending is Role.CANNOT_START and not self.has_answered

    @property
    def member(self) -> Member:
        """The last report of its master, and the faults that the playground has injected."""
        absence = self._absence()
        reported = self.report.member if self.report and not absence else Member(self.name)
        return replace(reported, votes=self.votes, absence=absence, cut_from=self.cut_from)

    def _absence(self) -> Role | None:
        if not self.on:
            return Role.OFF
        if self.paused:
            return Role.PAUSED
        if self.is_retrying:
            return Role.CANNOT_START
        if self.silent:
            return Role.SILENT
        if not self.pids[MASTER]:
            return self.ending or Role.STARTING
        return None if self.has_answered else Role.STARTING


@dataclass(frozen=True)
class Cards(Overview):
    """An overview, and the processes of each host. A host with only a router has no role."""

    hosts: Sequence[Host]
