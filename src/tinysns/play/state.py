"""What the page shows, and the rule for the role on each card. A leader counts only while a quorum runs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum, auto

MASTER, SLAVE, ROUTER, NETWORK = "master", "slave", "router", "network"


class Role(StrEnum):
    LEADER = auto()
    OLD_LEADER = auto()  # it calls itself leader, but was replaced or reaches no quorum
    STANDBY = auto()
    READER = auto()
    SEARCHING = auto()  # its master has no leader
    CANDIDATE = auto()  # it asks for votes
    STARTING = auto()
    PAUSED = auto()
    CUT_OFF = auto()  # it runs, but reaches no quorum
    KILLED = auto()
    OFF = auto()
    SILENT = auto()  # it does not answer, for an unknown reason


@dataclass(frozen=True, slots=True)
class Report:
    """The last answer of the master with this pid. `position`: the index of its last log entry."""

    pid: int
    leads: bool
    serving: bool
    term: int
    position: int
    timelines: int


@dataclass(slots=True)
class Host:
    """`pids`: of each kind of process on it; 0 while none runs. `silent`: its master did not answer the last query.

    `cut_from`: the hosts with which it cannot exchange data. `is_cut_off`: its side of a cut has no quorum.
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


@dataclass(frozen=True, slots=True)
class Overview:
    """`roles`: of the hosts with a master. `leader` is empty if there is none.

    `running`: the most `voters` that answer and reach each other.
    """

    hosts: Sequence[Host]
    roles: Mapping[str, Role]
    leader: str
    running: int
    voters: int
    quorum: int


def quorum_of(voters: int) -> int:
    return voters // 2 + 1


def overview(hosts: Sequence[Host], voters: int) -> Overview:
    reports = {host.name: report for host in hosts if (report := _current_report(host))}
    answering = [host for host in hosts if host.votes and host.name in reports]
    reached = {host.name: sum(other.name not in host.cut_from for other in answering) for host in answering}
    running = max(reached.values(), default=0)
    # A master that has lost its quorum, or was replaced, still reports for a moment that it leads.
    term = max((report.term for report in reports.values()), default=0)
    leaders = (name for name, report in reports.items() if report.leads and report.term == term)
    leader = next((name for name in leaders if reached.get(name, running) >= quorum_of(voters)), "")
    roles = {host.name: _role(host, leader, term) for host in hosts if MASTER in host.pids}
    return Overview(hosts, roles, leader, running, voters, quorum_of(voters))


def _current_report(host: Host) -> Report | None:
    answers = host.on and not host.paused and not host.silent
    return host.report if answers and host.report and host.report.pid == host.pids[MASTER] else None


def _role(host: Host, leader: str, term: int) -> Role:
    if not host.on:
        return Role.OFF
    if host.paused:
        return Role.PAUSED
    if host.silent:
        return Role.SILENT
    if not host.pids[MASTER]:
        return Role.KILLED
    if (report := _current_report(host)) is None:
        return Role.STARTING
    if host.name == leader:
        return Role.LEADER
    if report.leads and host.cut_from:
        return Role.OLD_LEADER
    if leader in host.cut_from or (host.is_cut_off and not leader):
        return Role.CUT_OFF
    if not leader or report.term < term:
        return Role.SEARCHING
    if not report.serving:
        return Role.STARTING
    return Role.STANDBY if host.votes else Role.READER
