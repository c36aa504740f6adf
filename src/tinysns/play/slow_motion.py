"""Reconstruct the steps of a failover from the logs of the masters and the measurements of a client."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto
from typing import TypeAlias

from tinysns.domain.events import Elected, Event, FirstCommit
from tinysns.play.users import Measured

_LONGEST_SECONDS = 10.0  # a master that follows the new leader later was down, or was started again


class What(StrEnum):
    KILLED = auto()
    FAILED = auto()  # for an unknown reason, such as a kill or a cut network
    LOST = auto()  # a master has lost contact with the leader
    ASKED = auto()  # it asks for votes
    ELECTED = auto()
    FOLLOWED = auto()  # it knows the new leader
    DURABLE = auto()  # the writes that waited are on the disks of a quorum
    ANSWERED = auto()  # the client has the answer to the first of them
    BACK = auto()  # the host of the old leader has a master again, which serves


@dataclass(frozen=True, slots=True)
class ReplayStep:
    """`ms`: since the first step. `host` is empty for the client."""

    ms: float
    what: What
    host: str = ""


@dataclass(frozen=True, slots=True)
class Failover:
    """`at`: Unix time of the first step. `hosts`: all of them. `steps`: in order of time."""

    at: float
    hosts: Sequence[str]
    steps: Sequence[ReplayStep]


_Moment: TypeAlias = tuple[float, What, str]  # Unix time, and the host or ""


def failover(
    killed: str, at: float, back_at: float, events: Mapping[str, Iterable[Event]], writes: Iterable[Measured]
) -> Failover | None:
    """Return None until another master leads and the client has an answer from it.

    `at`: when the master of this host was killed, or when its end was seen: the other masters can know it earlier.
    `back_at`: when its next master began to serve; 0: not yet. `events`: of each host, those since about the kill.
    """
    elections = [(host, event) for host, found in events.items() for event in found if isinstance(event, Elected)]
    after_loss = {event.term for _, event in elections if event.lost == killed}
    won = min((event for _, event in elections if event.here and event.term in after_loss), key=_term, default=None)
    if won is None:
        return None
    answers = [write.at + write.ms / 1000 for write in writes]
    answered_at = min((answer for answer in answers if answer > won.at), default=None)
    if answered_at is None:
        return None
    moments = [(answered_at, What.ANSWERED, ""), *_logged(won, killed, events)]
    if back_at:
        moments.append((back_at, What.BACK, killed))
    return _in_order(at, What.KILLED, killed, events, moments)


def logged_failover(events: Mapping[str, Sequence[Event]]) -> Failover | None:
    """Return the last failover in the logs of all hosts, or None. It begins when the first master loses the leader."""
    elections = [event for found in events.values() for event in found if isinstance(event, Elected)]
    won = max((event for event in elections if event.here and event.lost), key=_term, default=None)
    if won is None:
        return None
    near = {host: [event for event in found if event.at < won.at + _LONGEST_SECONDS] for host, found in events.items()}
    return _in_order(math.inf, What.FAILED, won.lost, events, _logged(won, won.lost, near))


def _logged(won: Elected, lost: str, events: Mapping[str, Iterable[Event]]) -> Iterator[_Moment]:
    """Yield what the masters have logged of this election, except for the host of the lost leader."""
    for host, found in events.items():
        for event in found:
            if isinstance(event, FirstCommit) and event.term == won.term and host == won.leader:
                yield event.at, What.DURABLE, ""
            if not isinstance(event, Elected) or event.term != won.term or host == lost:
                continue
            yield event.at, What.ELECTED if event.here else What.FOLLOWED, host
            if event.lost:
                yield event.at - event.lost_ms / 1000, What.LOST, host
            if event.asked_ms:
                yield event.at - event.asked_ms / 1000, What.ASKED, host


def _in_order(at: float, what: What, lost: str, hosts: Iterable[str], found: Iterable[_Moment]) -> Failover:
    """Build the failover. `at` and `what` describe its first step, unless another moment is earlier."""
    moments = sorted(found)
    began = min(at, *(moment for moment, _, _ in moments))
    steps = [ReplayStep(round((moment - began) * 1000, 1), step, host) for moment, step, host in moments]
    return Failover(began, [*hosts], [ReplayStep(0.0, what, lost), *steps])


def _term(event: Elected) -> int:
    return event.term
