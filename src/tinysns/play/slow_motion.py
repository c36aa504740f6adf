"""Reconstruct the steps of a failover from the logs of the masters, the faults, and the measurements of a client.

The playground sends a write after each fault. If that write is acknowledged without an election, the fault was
harmless. So an outage begins with the first fault after the last write that the old leader acknowledged.

The first row has the faults that the cards showed. Each step changes what is known of some masters, and
operators/overview.py decides the roles. If the steps do not explain the winner's quorum, there is no replay.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum, auto
from itertools import groupby
from typing import TypeAlias

from tinysns.domain.events import Elected, Event, FirstCommit
from tinysns.operators.overview import Member, Overview, Role, Writes, overview
from tinysns.play.users import Measured

Logs: TypeAlias = Mapping[str, Sequence[Event]]
"""The events of each host."""

_LONGEST_SECONDS = 10.0  # a master that follows the new leader later was down
_LATE_SECONDS = 1.0  # a fault from a terminal can be noticed so late that its write is sent after the election


class StepKind(StrEnum):
    """Steps with the same time are shown in this order."""

    LED = auto()  # the state before the first fault
    KILLED = auto()
    CRASHED = auto()
    ENDED = auto()  # in order, or in an unknown way
    CANNOT_START = auto()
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


ABSENCES = {
    StepKind.KILLED: Role.KILLED,
    StepKind.CRASHED: Role.CRASHED,
    StepKind.ENDED: Role.ENDED,
    StepKind.CANNOT_START: Role.CANNOT_START,
    StepKind.SWITCHED_OFF: Role.OFF,
    StepKind.FAILED: Role.SILENT,
    StepKind.STARTED: Role.STARTING,
}
FAULTS = {*ABSENCES, StepKind.PAUSED, StepKind.CUT_OFF} - {StepKind.STARTED}
_MAY_VOTE = (None, Role.STARTING, Role.SILENT)  # a master votes before it answers a query


@dataclass(frozen=True, slots=True, order=True)
class Moment:
    """Something that happened to the master of a host, at a Unix time. `host` is empty for the whole cluster."""

    at: float
    what: StepKind
    host: str = ""
    before: Sequence[Member] = field(default=(), compare=False)  # of a fault: what the cards showed
    pid: int = field(default=0, compare=False)  # of a start or an end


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

    def replaces(self, shown: "Failover | None") -> bool:
        """Steps become known one by one. Much later, they drop out of the recent logs."""
        return shown is None or (self.term, self._count_moments()) >= (shown.term, shown._count_moments())

    def _count_moments(self) -> int:
        """Two steps merge when an end gets its kind, so the number of steps can fall."""
        return sum(len(step.hosts) or 1 for step in self.steps)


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
    present = {won.lost, *(host for host, _ in _elected(near, won.term))}
    members = (Member(host, host not in readers) for host in {**logs, won.lost: ()})
    before = [m if m.name in present else replace(m, absence=Role.UNKNOWN, may_work=True) for m in members]
    cause = Moment(min(losses), StepKind.FAILED, won.lost, before)
    return failover(Outage(cause, won.lost, won.lost_term, won), near, ())


def failover(outage: Outage, logs: Logs, changes: Sequence[Moment]) -> Failover | None:
    """Return the steps of this outage, and the returns and failed starts of hosts until the next fault."""
    cause, answered_at = outage.cause, outage.answered_at or math.inf
    faults = (change for change in changes if change.what in FAULTS and change.what is not StepKind.CANNOT_START)
    end = min((fault.at for fault in faults if fault.at > answered_at), default=math.inf)
    moments = [*_logged(outage, logs), *(change for change in changes if change > cause)]
    if outage.answered_at:
        moments.append(Moment(outage.answered_at, StepKind.ANSWERED))
    began = cause.at
    if cause.host == outage.old_leader:  # the other masters can notice its end before the playground does
        losses = (moment.at for moment in moments if moment.what is StepKind.LOST)
        began = min([began, *(at for at in losses if at > began - _LATE_SECONDS)])
    moments = [moment for moment in moments if began <= moment.at < end]
    moments.sort(key=lambda moment: (moment.at, [*StepKind].index(moment.what)))
    steps = _Steps(outage, [moment.host for moment in moments if moment.what is StepKind.FOLLOWED])
    for (at, what), together in groupby([cause, *moments], key=lambda moment: (moment.at, moment.what)):
        ms = 0.0 if len(steps.steps) == 1 else round((at - began) * 1000, 1)
        steps.add(ms, what, [moment.host for moment in together])
    leaders = [step.roles[step.hosts[0]] for step in steps.steps if step.what in (StepKind.LED, StepKind.ELECTED)]
    if leaders != [Role.LEADER, Role.LEADER]:
        return None
    return Failover(began, outage.old_term, outage.won.term, outage.won.leader, steps.voters, steps.steps)


class _Steps:
    """Takes moments in the order of time. `followers`: of the new leader, the earliest first."""

    def __init__(self, outage: Outage, followers: Sequence[str]) -> None:
        self._won, self._followers = outage.won, followers
        before, old_leader = outage.cause.before, outage.old_leader
        self.voters = [member.name for member in before if member.votes]
        # A cut outlasts the processes of its host. At most one side has a quorum, so a set describes all cuts.
        self._cut_off = {member.name for member in before if old_leader in member.cut_from}
        self._members: dict[str, Member] = {}
        for m in before:
            leader = "" if m.absence or m.name in self._cut_off else old_leader
            known = Member(m.name, m.votes, m.absence, m.may_work)
            self._members[m.name] = replace(known, leader=leader, term=outage.old_term, serving=bool(leader))
        self.steps = [Step(0.0, 0.0, StepKind.LED, [old_leader], dict(self._overview().roles))]

    def add(self, ms: float, what: StepKind, hosts: Sequence[str]) -> None:
        had_quorum = self._overview().writes is not Writes.AWAIT_QUORUM
        for host in hosts:
            was_away = host and (self._members[host].absence or self._members[host].leads)
            if host and not self._apply(what, self._members[host]):
                continue
            index = self._place(ms, StepKind.BACK if what is StepKind.FOLLOWED and was_away else what, host)
            self.steps[-1].roles = dict(self._overview().roles)
            for step in self.steps[index:-1]:
                step.roles[host] = self.steps[-1].roles[host]
        may_have_quorum = any(member.may_work for member in self._members.values())
        if had_quorum and self._overview().writes is Writes.AWAIT_QUORUM and not may_have_quorum:
            for name, member in self._members.items():
                if not (member.leads and (member.absence or name in self._cut_off)):  # that one has a step of its own
                    self._members[name] = replace(member, leader="", serving=False)
            self.steps.append(Step(ms, ms, StepKind.NO_QUORUM, [], dict(self._overview().roles)))

    def _apply(self, what: StepKind, member: Member) -> bool:
        """Return False for a step that is noticed too late, or that a second fault of its host hides."""
        name, won = member.name, self._won
        match what:
            case StepKind.CUT_OFF | StepKind.RECONNECTED:
                self._cut_off = self._cut_off | {name} if what is StepKind.CUT_OFF else self._cut_off - {name}
                return not member.absence
            case _ if what in ABSENCES:
                member = Member(name, member.votes, ABSENCES[what])
            case StepKind.PAUSED:
                member = replace(member, absence=Role.PAUSED)
            case StepKind.RESUMED if member.absence is Role.PAUSED:
                member = replace(member, absence=None)
            case StepKind.STEPPED_DOWN if member.leads and not member.absence:
                member = replace(member, leader="", serving=False)
            case StepKind.LOST | StepKind.ASKED if self._takes_part(member):
                member = Member(name, member.votes, asks_for_votes=what is StepKind.ASKED)
            case StepKind.ELECTED | StepKind.FOLLOWED if self._takes_part(member) and member.term < won.term:
                member = Member(name, member.votes, leader=won.leader, term=won.term, serving=True)
            case _:
                return False
        self._members[name] = member
        if what is StepKind.ELECTED:
            self._count_votes()
        return True

    def _takes_part(self, member: Member) -> bool:
        return member.absence in _MAY_VOTE and member.name not in self._cut_off

    def _count_votes(self) -> None:
        """Votes are not logged. If the winner needs masters that were away, those that follow first have voted."""
        self._members = {name: replace(m, serving=True, asks_for_votes=False) for name, m in self._members.items()}
        for member in (self._members[name] for name in self._followers):
            found = self._overview()
            is_needed = not found.leader or found.running < found.quorum
            if is_needed and member.votes and member.term < self._won.term and self._takes_part(member):
                self._members[member.name] = Member(member.name, serving=True)

    def _overview(self) -> Overview:
        everyone, members = frozenset(self._members), self._members.values()
        cut = [replace(m, cut_from=everyone - {m.name}) if m.name in self._cut_off else m for m in members]
        return overview(cut, len(self.voters))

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
