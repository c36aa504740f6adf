"""Checks that each term has one leader, and that masters have equal states at equal log indexes."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from chaos.records.journal import JournalEntry
from chaos.records.record import Leader, StateDigest
from tinysns.domain.events import DataDiffers


def two_leaders(leaders: Sequence[Leader]) -> list[str]:
    """Return a sentence for each term with more than one leader."""
    nodes: defaultdict[int, set[int]] = defaultdict(set)
    for leader in leaders:
        nodes[leader.term].add(leader.node)
    return [
        f"term {term} has {len(found)} leaders: the nodes {', '.join(map(str, sorted(found)))}"
        for term, found in sorted(nodes.items())
        if len(found) > 1
    ]


def different_states(digests: Sequence[StateDigest]) -> list[str]:
    """Return a sentence for each log index at which the states of masters differ."""
    states: defaultdict[int, defaultdict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for digest in digests:
        states[digest.applied_index][digest.sha256].append(digest.host)
    return [
        f"at log entry {index} the masters hold different states: {' / '.join(', '.join(h) for h in found.values())}"
        for index, found in states.items()
        if len(found) > 1
    ]


def alarms(journal: Iterable[JournalEntry]) -> list[str]:
    """Return a sentence for each table about which a master's own comparison has raised an alarm, however briefly."""
    hosts = defaultdict[str, set[str]](set)
    for entry in journal:
        if isinstance(entry.event, DataDiffers):
            hosts[entry.event.table].add(entry.host)
    return [
        f"{', '.join(sorted(names))} reported different data in the table {table}" for table, names in hosts.items()
    ]


def compared(digests: Sequence[StateDigest], masters: Sequence[str]) -> bool:
    """Check whether the states of all masters were recorded at the same log index."""
    return {digest.host for digest in digests} == set(masters) and len({d.applied_index for d in digests}) == 1
