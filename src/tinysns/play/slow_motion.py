"""Reconstruct the steps of a failover from the logs of the masters, the faults, and the measurements of a client.

The playground sends a write after each fault. If that write is acknowledged without an election, the fault was
harmless. So an outage begins with the first fault after the last write that the old leader acknowledged.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto
from typing import TypeAlias

from tinysns.domain.events import Elected, Event, FirstCommit
from tinysns.play.state import Role, quorum_of
from tinysns.play.users import Measured

Logs: TypeAlias = Mapping[str, Sequence[Event]]
"""The events of each host."""

_LONGEST_SECONDS = 10.0  # a master that follows the new leader later was down
_LATE_SECONDS = 1.0  # a fault from a terminal can be noticed so late that its write is sent after the election


class StepKind(StrEnum):
    """Steps with the same time are shown in this order."""

    LED = auto()  # the state before the first fault
    KILLED = auto()
    SWITCHED_OFF = auto()
    PAUSED = auto()
    CUT_OFF = auto()  # from a quorum
    FAILED = auto()  # for an unknown reason
    NO_QUORUM = auto()
    STARTED = auto()  # a new master process runs
    RESUMED = auto()
    RECONNECTED = auto()
    STEPPED_DOWN = auto()  # a leader has noticed that it is cut off
    LOST = auto()  # a master has lost contact with the leader
    ASKED = auto()  # it asks for votes
    ELECTED = auto()
    FOLLOWED = auto()  # it knows the new leader
    BACK = auto()  # it was down, and knows the new leader
    DURABLE = auto()  # the writes that waited are on the disks of a quorum
    ANSWERED = auto()  # the client has the answer to the first of them


FAULTS = {
    StepKind.KILLED: Role.KILLED,
    StepKind.SWITCHED_OFF: Role.OFF,
    StepKind.PAUSED: Role.PAUSED,
    StepKind.CUT_OFF: Role.CUT_OFF,
    StepKind.FAILED: Role.SILENT,
}
_DOWN = (*FAULTS.values(), Role.OLD_LEADER)
_ABSENT = (*_DOWN, Role.STARTING)
_UP = {*Role} - {*_DOWN}
# The roles in which a step is possible. In others, the master or the playground has noticed it too late, or the host
# has a second fault.
_POSSIBLE = {
    StepKind.CUT_OFF: _UP,
    StepKind.STARTED: {*_DOWN},
    StepKind.RESUMED: {Role.PAUSED},
    StepKind.RECONNECTED: {Role.CUT_OFF, Role.OLD_LEADER},
    StepKind.STEPPED_DOWN: {Role.OLD_LEADER},
    StepKind.LOST: _UP,
    StepKind.ASKED: _UP,
}
# A cut outlasts the processes of its host, so these steps do not replace those of the master.
_OF_NETWORK = (StepKind.CUT_OFF, StepKind.STEPPED_DOWN, StepKind.RECONNECTED)
# After these steps, the old leader still calls itself leader.
_UNNOTICED = (StepKind.PAUSED, StepKind.RESUMED, StepKind.CUT_OFF, StepKind.RECONNECTED)
_ROLES = FAULTS | {
    StepKind.STARTED: Role.STARTING,
    StepKind.RECONNECTED: Role.SEARCHING,
    StepKind.STEPPED_DOWN: Role.CUT_OFF,
    StepKind.LOST: Role.SEARCHING,
    StepKind.ASKED: Role.CANDIDATE,
    StepKind.ELECTED: Role.LEADER,
}


@dataclass(frozen=True, slots=True, order=True)
class Moment:
    """Something that happened to the master of a host, at a Unix time. `host` is empty for the whole cluster."""

    at: float
    what: StepKind
    host: str = ""


@dataclass(frozen=True, slots=True)
class Outage:
    """The time from the first fault to the first answer of the next leader. Without a client, there is no answer."""

    cause: Moment
    old_leader: str
    old_term: int
    won: Elected
    answered_at: float | None = None


@dataclass(slots=True)
class Step:
    """What some hosts did from `ms` to `last_ms` after the first fault, and the roles of all hosts after that."""

    ms: float
    last_ms: float
    what: StepKind
    hosts: list[str]
    roles: dict[str, Role]


@dataclass(frozen=True, slots=True)
class Failover:
    """`at`: Unix time of the first fault. `leader` was elected for `term`."""

    at: float
    old_term: int
    term: int
    leader: str
    voters: Sequence[str]
    steps: Sequence[Step]


def last_outage(logs: Logs, changes: Sequence[Moment], writes: Sequence[Measured], after_term: int) -> Outage | None:
    """Return the last outage that a fault has caused and a later term has ended. `changes`: faults and returns."""
    for won in _elections(logs, after_term):
        old_term, old_leader = _previous(logs, won)
        answers = [w.answered_at for w in writes if w.at < won.at + _LATE_SECONDS and w.answered_at > won.at]
        if not old_leader or not answers:
            continue
        led_since = min((event.at for _, event in _elected(logs, old_term)), default=0.0)
        worked_at = max([led_since, *(write.at for write in writes if write.answered_at <= won.at)])
        # A signal takes a moment, in which the leader can acknowledge one more write.
        before = [change for change in changes if change.host == old_leader and change.at < worked_at]
        since = [*before[-1:], *(change for change in changes if worked_at <= change.at <= min(answers))]
        if cause := next((change for change in since if change.what in FAULTS), None):
            return Outage(cause, old_leader, old_term, won, min(answers))
    return None


def logged_failover(logs: Logs, readers: Sequence[str] = ()) -> Failover | None:
    """Return the last failover that the logs alone show. It begins when the first master loses the leader."""
    won = next((won for won in _elections(logs, 0) if won.lost), None)
    if won is None:
        return None
    near = {host: [event for event in log if event.at < won.at + _LONGEST_SECONDS] for host, log in logs.items()}
    losses = (e.at - e.lost_ms / 1000 for _, e in _elected(near, won.term) if e.lost and e.lost_term == won.lost_term)
    cause = Moment(min(losses), StepKind.FAILED, won.lost)
    present = {won.lost, *(host for host, _ in _elected(near, won.term))}
    absent = [Moment(0.0, StepKind.FAILED, host) for host in logs if host not in present]
    return failover(Outage(cause, won.lost, won.lost_term, won), near, [*absent, cause], readers)


def failover(outage: Outage, logs: Logs, changes: Sequence[Moment], readers: Sequence[str] = ()) -> Failover:
    """Return the steps of this outage, and the returns of hosts until the next fault."""
    cause, answered_at = outage.cause, outage.answered_at or math.inf
    end = min((change.at for change in changes if change.what in FAULTS and change.at > answered_at), default=math.inf)
    moments = [*_logged(outage, logs), *(change for change in changes if change > cause)]
    if outage.answered_at:
        moments.append(Moment(outage.answered_at, StepKind.ANSWERED))
    began = cause.at
    if cause.host == outage.old_leader:  # the other masters can notice its end before the playground does
        losses = (moment.at for moment in moments if moment.what is StepKind.LOST)
        began = min([began, *(at for at in losses if at > began - _LATE_SECONDS)])
    roles = {host: _role_before(cause.at, host, log, changes, readers) for host, log in logs.items()}
    steps = _Steps(roles | {outage.old_leader: Role.LEADER}, outage.old_leader, readers)
    steps.add(0.0, cause.what, cause.host)
    for moment in sorted(moments, key=lambda moment: (moment.at, [*StepKind].index(moment.what))):
        if began <= moment.at < end:
            steps.add(round((moment.at - began) * 1000, 1), moment.what, moment.host)
    return Failover(began, outage.old_term, outage.won.term, outage.won.leader, steps.voters, steps.steps)


class _Steps:
    """Takes moments in the order of time, and tracks the role of each host."""

    def __init__(self, roles: dict[str, Role], leader: str, readers: Sequence[str]) -> None:
        self.voters = [host for host in roles if host not in readers]
        self.steps = [Step(0.0, 0.0, StepKind.LED, [leader], roles)]
        self._unaware = leader  # the old leader, as long as its master calls itself leader
        self._following = set[str]()  # the hosts that follow the new leader

    def add(self, ms: float, what: StepKind, host: str) -> None:
        role, had_quorum = self.steps[-1].roles.get(host), self._has_quorum()
        if what in _POSSIBLE and role not in _POSSIBLE[what]:
            return
        if what is StepKind.FOLLOWED:
            if host in self._following:
                return
            self._following.add(host)
            what = StepKind.BACK if role in _ABSENT else what
        if host == self._unaware and what not in _UNNOTICED:
            self._unaware = ""
        for step in self.steps[self._place(ms, what, host) :]:
            if host and host == self._unaware and what is not StepKind.PAUSED:
                step.roles[host] = Role.OLD_LEADER
            elif host:
                step.roles[host] = _ROLES.get(what, Role.STANDBY if host in self.voters else Role.READER)
        if what is StepKind.ELECTED:
            self._depose(but=host)
        if had_quorum and not self._has_quorum() and what is not StepKind.CUT_OFF:  # that step says it already
            self._place(ms, StepKind.NO_QUORUM, "")
            self._depose()

    def _place(self, ms: float, what: StepKind, host: str) -> int:
        """Add the host to a step, and return its index. All masters lose a leader in one step, and follow in one."""
        index = len(self.steps) - 1
        may_pass = {StepKind.LOST: (StepKind.ASKED,), StepKind.FOLLOWED: (StepKind.DURABLE, StepKind.ANSWERED)}
        passed = may_pass.get(what, ())
        while self.steps[index].what in passed and host not in self.steps[index].hosts:
            index -= 1
        if self.steps[index].what is not what:
            index = len(self.steps)
            self.steps.append(Step(ms, ms, what, [], dict(self.steps[-1].roles)))
        self.steps[index].last_ms = ms
        if host:
            self.steps[index].hosts.append(host)
        return index

    def _has_quorum(self) -> bool:
        roles = self.steps[-1].roles
        return sum(roles[host] not in _ABSENT for host in self.voters) >= quorum_of(len(self.voters))

    def _depose(self, but: str = "") -> None:
        roles = self.steps[-1].roles
        roles |= {host: Role.SEARCHING for host, role in roles.items() if role is Role.LEADER and host != but}


def _role_before(at: float, host: str, log: Sequence[Event], changes: Sequence[Moment], readers: Sequence[str]) -> Role:
    earlier = [change for change in changes if change.host == host and change.at < at]
    last = max((change for change in earlier if change.what not in _OF_NETWORK), default=None)
    last_of_network = max((change for change in earlier if change.what in _OF_NETWORK), default=None)
    if last and last.what in FAULTS:
        return FAULTS[last.what]
    if last_of_network and last_of_network.what is not StepKind.RECONNECTED:
        return Role.CUT_OFF
    if last and last.what is StepKind.STARTED and not any(isinstance(e, Elected) and last.at < e.at < at for e in log):
        return Role.STARTING
    return Role.READER if host in readers else Role.STANDBY


def _logged(outage: Outage, logs: Logs) -> Iterator[Moment]:
    """Yield what the masters have logged of the election."""
    won = outage.won
    for event in logs[won.leader]:
        if isinstance(event, FirstCommit) and event.term == won.term:
            yield Moment(event.at, StepKind.DURABLE)
    for host, event in _elected(logs, won.term):
        yield Moment(event.at, StepKind.ELECTED if event.here else StepKind.FOLLOWED, host)
        if event.lost and host != outage.old_leader:
            yield Moment(event.at - event.lost_ms / 1000, StepKind.LOST, host)
        if event.asked_ms:
            yield Moment(event.at - event.asked_ms / 1000, StepKind.ASKED, host)


def _elected(logs: Logs, term: int | None = None) -> list[tuple[str, Elected]]:
    found = ((host, event) for host, log in logs.items() for event in log if isinstance(event, Elected))
    return [(host, event) for host, event in found if term in (None, event.term)]


def _elections(logs: Logs, after_term: int) -> list[Elected]:
    """Return the events of the winners, newest first."""
    winners = (event for _, event in _elected(logs) if event.here and event.term > after_term)
    return sorted(winners, key=lambda event: -event.term)


def _previous(logs: Logs, won: Elected) -> tuple[int, str]:
    """Return the term and the leader before this election, or (0, "")."""
    known = (pair for _, e in _elected(logs) for pair in ((e.term, e.leader), (e.lost_term, e.lost)))
    return max((pair for pair in known if pair[0] < won.term and pair[1]), default=(0, ""))
