"""Finds the elections in the masters' events, and splits a failover into its steps."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from chaos.measures.downtime import NS_PER_MS, Wait, downtime_ms
from chaos.records.journal import JournalEntry
from tinysns.domain.events import Elected


@dataclass(frozen=True, slots=True)
class Election:
    term: int
    host: str
    noticed_ns: int  # when the first master gave up the previous leader
    elected_ns: int


@dataclass(frozen=True, slots=True)
class Steps:
    """The times of a failover, in ms since the signal."""

    noticed: float
    elected: float
    acknowledged: float | None  # the first post that was sent during the failover; None: never


def elections(journal: Iterable[JournalEntry]) -> list[Election]:
    """Return the elections in order of time.

    A winner that is killed within pace.FAILOVER_SECONDS has logged nothing. Then the first other master counts.
    """
    noticed_ns: dict[int, int] = {}
    winners: dict[int, tuple[str, int]] = {}
    seen: dict[int, tuple[str, int]] = {}
    lost_terms = set[int]()
    for entry in journal:
        if isinstance(event := entry.event, Elected):
            lost_ns = entry.at_ns - round(event.lost_ms * NS_PER_MS)
            noticed_ns[event.term] = min(lost_ns, noticed_ns.get(event.term, lost_ns))
            if event.here:
                winners[event.term] = entry.host, entry.at_ns
            if event.lost:
                lost_terms.add(event.lost_term)
                winner = event.leader, entry.at_ns
                seen[event.term] = min(winner, seen.get(event.term, winner))
    winners = {term: seen[term] for term in seen.keys() & lost_terms} | winners
    found = (Election(term, host, noticed_ns[term], at_ns) for term, (host, at_ns) in winners.items())
    return sorted(found, key=lambda election: election.elected_ns)


def steps(election: Election, waits: Sequence[Wait], signal_ns: int, since_ns: int) -> Steps:
    """Return the steps of a failover. `since_ns`: posts that were sent from then on had to wait for it."""
    noticed, elected = (max(0, at_ns - signal_ns) / NS_PER_MS for at_ns in (election.noticed_ns, election.elected_ns))
    acknowledged = downtime_ms(waits, signal_ns, since_ns - signal_ns)
    return Steps(round(noticed, 1), round(elected, 1), acknowledged and round(acknowledged, 1))
