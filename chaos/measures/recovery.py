"""Decides whether clients recovered while a fault lasted, from their usual wait in its last third and before it.

The usual wait is a median over time, not over calls, because a waiting client makes few calls.
"""

from dataclasses import dataclass
from enum import StrEnum

from chaos.measures.downtime import usual_ms
from chaos.measures.waits import Client, Excerpt

MIN_SECONDS = 6.0  # the last third then begins after 4 s; a client can need 3 s to leave a silent master
FACTOR = 3.0  # of the usual wait before the fault; the quick probe can double it on a small machine
MARGIN_MS = 3.0  # is added, because another leader easily triples a wait of 1 ms


class Outcome(StrEnum):
    RECOVERED = "recovered"
    NOT_RECOVERED = "not recovered"
    TOO_SHORT = "too short to tell"


@dataclass(frozen=True, slots=True)
class Recovery:
    """The usual waits of one kind of client. None: it made no call in that time."""

    before_ms: float | None
    last_third_ms: float | None
    fault_seconds: float

    @property
    def limit_ms(self) -> float:
        """The longest usual wait of a client that has recovered."""
        return FACTOR * (self.before_ms or 0) + MARGIN_MS

    @property
    def outcome(self) -> Outcome:
        if self.fault_seconds < MIN_SECONDS or self.before_ms is None or self.last_third_ms is None:
            return Outcome.TOO_SHORT
        is_usual = self.last_third_ms <= self.limit_ms
        is_answered = self.last_third_ms < 1000 * self.fault_seconds / 3  # an outage can begin before the fault
        return Outcome.RECOVERED if is_usual and is_answered else Outcome.NOT_RECOVERED


def last_third_ns(since_ns: int, seconds: float) -> tuple[int, int]:
    """Return the begin and the end of the last third of a fault that held for `seconds` from `since_ns`."""
    return since_ns + round(seconds * 2e9 / 3), since_ns + round(seconds * 1e9)


def recoveries(excerpt: Excerpt, before_ns: tuple[int, int], since_ns: int, seconds: float) -> dict[Client, Recovery]:
    """Compare the time `before_ns` with the last third of a fault that held for `seconds` from `since_ns`."""
    before_ms = excerpt.slowest(lambda waits: usual_ms(waits, *before_ns))
    last_third_ms = dict(excerpt.slowest(lambda waits: usual_ms(waits, *last_third_ns(since_ns, seconds))))
    if Client.WRITES in last_third_ms:  # while authors wait, they send nothing for which a follower could wait
        last_third_ms.setdefault(Client.TIMELINE, last_third_ms[Client.WRITES])
    kinds = (kind for kind in Client if excerpt.of(kind))
    return {kind: Recovery(before_ms.get(kind), last_third_ms.get(kind), seconds) for kind in kinds}
