"""The rules by which masters compare their data.

Invariant: a master is called wrong only if, twice in a row, it cannot read rows that another one can, or its rows
differ from those of a majority of the voters, read from the same key on and right after the same log entry. The state
is a function of the log, so no crash, delay or lost message can cause that: those only leave a master out. Nor can they
make a master right again, which takes a whole pass in which it differs from nobody but a minority.

A member that was copied from another one has that one's faults, so the two are one *witness*. A majority counts only if
it has more voting witnesses than there are other voters. The copy becomes a witness of its own after a whole pass in
which such a majority, or else every voter, has agreed with it.

A *part* is a table or an index (storage/parts.py). A *slice* is the next rows of each part after a cursor, and a *pass*
is the slices that cover all parts. For each slice, the leader

1. names a log index that no member has applied yet, or the current one if the cluster is idle,
2. asks each member for the digests of the slice at that index,
3. judges them, repeats the slice if they differ, and reports the result to the members.

Slices are short, so no read transaction holds up a checkpoint, and memory does not grow with the data. Each report has
the next cursor, from which a new leader continues. The leader's own data has no more weight than another voter's.

A member that misses a slice does not hold up the others. It keeps the ranges of keys in which it was compared, also
across restarts, and later passes fill the gaps. For a member, a *whole pass* is such a *coverage* without gaps.

Rejected: a log item that requests digests, because it needs a level and makes an idle cluster write; and a running hash
of the applied writes, because it misses what happens to rows afterwards.
"""

import json
from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple, Self

Cursor = Mapping[str, str]
"""For each unfinished part, the key of its last compared row; empty at its start."""

_Bound = tuple[int | str, ...]  # 0 and the values of a key, which Python sorts as SQLite does
_Range = tuple[_Bound, _Bound]  # the keys after the first bound, up to the second
_START, _END = (0,), (1,)
MAX_RANGES = 256  # of one part in a coverage; the rows of further ones must be compared again

CPU_SHARE = 0.008  # of a core, for each idle master
_MIN_SPEED = 0.25  # of the comparison on a saturated master, compared with an idle one
MIN_SLICE_ROWS, FIRST_SLICE_ROWS, MAX_SLICE_ROWS = 256, 8192, 65536  # of all parts together
_SLICE_CPU_SECONDS = 0.015  # a shorter slice would spend much of its share on calls
# Under load, such a slice would triple the p99 latency of a master that shares its core.
_LOADED_SLICE_CPU_SECONDS, _LOADED_UTILIZATION = 0.004, 0.15


class Digest(NamedTuple):
    """One member's rows of one part in a slice."""

    sha256: bytes  # empty: the rows cannot be read
    last_key: str  # empty: the part ends here


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of one slice. Members are node ids."""

    next: Cursor
    wrong: Mapping[int, str] = field(default_factory=dict)
    """the members that differ from a majority, each with the first such part"""
    disputed: str = ""
    """the first part in which members differ and no majority agrees"""
    sides: tuple[tuple[int, ...], ...] = ()
    """the groups of members that agree on the disputed part"""
    is_undecided: bool = False
    """whether no majority agrees on a part that is in doubt, even if that is no dispute"""


@dataclass(frozen=True, slots=True)
class Coverage:
    """The sorted ranges of keys of each part that some slices have covered. Slices may overlap, and leave gaps."""

    ranges: Mapping[str, tuple[_Range, ...]] = field(default_factory=dict)

    def with_slice(self, parts: Collection[str], cursor: Cursor, next_cursor: Cursor) -> Self:
        """Add the slice between two cursors. Parts that the leader's release does not know count as covered."""
        ranges = dict(self.ranges)
        for part in parts:
            if part in cursor or is_first_slice(cursor):
                last = _bound(next_cursor[part]) if part in next_cursor else _END
                ranges[part] = _merged((*ranges.get(part, ()), (_bound(cursor.get(part, "")), last)))
        return type(self)(ranges)

    def has_first_slice(self) -> bool:
        return any(ranges[0][0] == _START for ranges in self.ranges.values())

    def is_whole(self, parts: Collection[str]) -> bool:
        return all(self.ranges.get(part) == ((_START, _END),) for part in parts)


def is_first_slice(cursor: Cursor) -> bool:
    return not any(cursor.values())


def judge(
    parts: Collection[str],
    digests: Mapping[int, Mapping[str, Digest]],
    voters: Collection[int],
    known_wrong: Collection[int],
    sources: Mapping[int, Collection[int]],
) -> Verdict:
    """Compare the digests of one slice and log index, by member and part. A member may leave a part out.

    A single voter is no majority by itself: nothing shows that it is right and its only replica is wrong. Members in
    `known_wrong` cause no dispute, or the absence of one voter would cast doubt on all others. `sources` has the
    members from which each one was copied.
    """
    cursor, wrong, disputes = dict[str, str](), dict[int, str](), list[tuple[str, tuple[tuple[int, ...], ...]]]()
    is_undecided = False
    for part in parts:
        found = {node: of_node[part] for node, of_node in sorted(digests.items()) if part in of_node}
        if not found:
            continue
        readable = {node: digest for node, digest in found.items() if digest.sha256} or found
        sides = _sides(readable)
        best = max(sides, key=lambda side: (_outvotes(side, voters, sources), _count(side, voters), len(side)))
        if found[best[0]].last_key:
            cursor[part] = found[best[0]].last_key
        if _outvotes(best, voters, sources):
            wrong = {node: part for node in found if node not in best} | wrong
        elif len(best) < len(found):
            wrong, is_undecided = {node: part for node in found if node not in readable} | wrong, True
            if sum(_count(side, known_wrong) < len(side) for side in sides) > 1:
                disputes.append((part, sides))
        elif is_majority(best, voters) and _count(voters, digests) < len(voters):
            is_undecided = True  # only copies agree, and an absent voter may differ from them
    disputed, sides = disputes[0] if disputes else ("", ())
    return Verdict(cursor, wrong, disputed, sides, is_undecided)


def is_majority(members: Collection[int], voters: Collection[int]) -> bool:
    """Return whether these members are enough to outvote another one, unless some are copies of others."""
    return len(members) > 1 and 2 * _count(members, voters) > len(voters)


def slice_seconds(cpu_seconds: float, utilization: float) -> float:
    """Return the time for a slice and its pause. The comparison leaves a busy master's capacity to its clients."""
    return cpu_seconds / (CPU_SHARE * max(_MIN_SPEED, 1 - utilization))


def next_slice_rows(rows: int, cpu_seconds: float, utilization: float) -> int:
    """Return the size of the next slice, after one with `rows` has cost the slowest member `cpu_seconds`."""
    wanted_seconds = _SLICE_CPU_SECONDS if utilization < _LOADED_UTILIZATION else _LOADED_SLICE_CPU_SECONDS
    factor = wanted_seconds / max(cpu_seconds, wanted_seconds / 2)
    return min(max(round(rows * factor), MIN_SLICE_ROWS), MAX_SLICE_ROWS)


def _bound(key: str) -> _Bound:
    return (*_START, *json.loads(key or "[]"))


def _merged(ranges: Collection[_Range]) -> tuple[_Range, ...]:
    merged = list[_Range]()
    for after, last in sorted(ranges):
        if merged and after <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], last)
        else:
            merged.append((after, last))
    return tuple(merged[:MAX_RANGES])


def _outvotes(side: Collection[int], voters: Collection[int], sources: Mapping[int, Collection[int]]) -> bool:
    witnesses = list[set[int]]()  # each has its members and their sources
    for node in side:
        origins = {node, *sources.get(node, ())}
        related = [witness for witness in witnesses if witness & origins]
        witnesses = [witness for witness in witnesses if witness not in related] + [origins.union(*related)]
    voting = sum(any(node in side and node in voters for node in witness) for witness in witnesses)
    return len(witnesses) > 1 and voting > len(voters) - _count(side, voters)


def _sides(found: Mapping[int, Digest]) -> tuple[tuple[int, ...], ...]:
    """Group the members by digest. One that cannot read its rows agrees with nobody."""
    groups = defaultdict[Digest | int, list[int]](list)
    for node, digest in found.items():
        groups[digest if digest.sha256 else node].append(node)
    return tuple(map(tuple, groups.values()))


def _count(members: Collection[int], among: Collection[int]) -> int:
    return sum(member in among for member in members)
