"""Checks what every reader of the crowd received, and computes how long the crowd waited.

The rules are those of delivery.py. Readers who received the same posts in the same order are checked together, so a
correct crowd costs as much as one reader for each process.

A reader waits for a post from its author's first attempt until the reader has that post, or a later one.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy
from numpy.typing import NDArray

from chaos.checks.delivery import Delivered, check_delivery
from chaos.checks.percentiles import summarise
from chaos.history import CrowdHistory, Histories, ReaderHistory, Result, WriterHistory

_RECEIPT = numpy.dtype([("reader", "<u2"), ("post", "<u4"), ("at_ms", "<u4")])  # as history.RECEIPT
_NS_PER_MS = 1e6


@dataclass(frozen=True, slots=True)
class CrowdWait:
    """The longest wait of each reader in some time, in ms: that of the median reader, and that of the last one."""

    median: float
    last: float


def check_crowd(seen: Histories) -> Delivered:
    """Compare the answers that the crowd's author received with the posts that each reader received."""
    authors = [_confirmed_by_readers(author, seen.crowd) for author in seen.crowd_authors]
    found = check_delivery(authors, [reader for part in seen.crowd for reader in _different_readers(part)])
    return replace(found, acknowledged=sum(len(author.acknowledged) for author in seen.crowd_authors))


def _confirmed_by_readers(author: WriterHistory, crowd: Sequence[CrowdHistory]) -> WriterHistory:
    """Count a post without an answer as acknowledged if any reader received it, so that no other may skip it.

    Readers stop at the last acknowledged post, so later ones stay unknown.
    """
    last = max((write.position for write in author.acknowledged), default=0)
    received = {post.text: post for part in crowd for post in part.posts if post.position < last}
    writes = (
        replace(write, result=Result.OK, position=post.position, answered_ns=max(post.at_ns, write.answered_ns))
        if write.result is Result.UNKNOWN and (post := received.get(write.text))
        else write
        for write in author.writes
    )
    return replace(author, writes=tuple(writes))


def _different_readers(part: CrowdHistory) -> Iterator[ReaderHistory]:
    """Yield one history for each sequence of posts that any reader received."""
    alike: dict[bytes, list[int]] = {}
    for number, receipts in enumerate(_by_reader(part), 1):
        alike.setdefault(receipts["post"].tobytes(), []).append(number)
    for sequence, (first, *others) in alike.items():
        name = f"reader {first} of {part.name}" + (f" (and {len(others)} more)" if others else "")
        indexes = numpy.frombuffer(sequence, _RECEIPT["post"]).tolist()
        yield ReaderHistory(name, tuple(part.posts[index] for index in indexes), part.ended)


def _by_reader(part: CrowdHistory) -> Iterator[NDArray[numpy.void]]:
    """Yield the receipts of each reader, in order."""
    receipts = numpy.frombuffer(part.receipts, _RECEIPT)
    readers = receipts["reader"].copy()  # comparisons are faster without the other fields in between
    for reader in range(part.readers):
        yield receipts[readers == reader]


class CrowdWaits:
    """When each post of the crowd's author was sent, and when each reader's wait for it ended."""

    def __init__(self, seen: Histories) -> None:
        writes = [write for author in seen.crowd_authors for write in author.writes]
        columns = {write.text: column for column, write in enumerate(writes)}
        self._sent_ms = numpy.array([write.invoked_ns / _NS_PER_MS for write in writes])
        self._arrived_ms = numpy.empty((seen.crowd_size, len(writes)))  # a row for each reader
        rows = iter(self._arrived_ms)
        for part in seen.crowd:
            column_of = numpy.array([columns.get(post.text, -1) for post in part.posts], dtype=int)
            for receipts in _by_reader(part):
                row, found = next(rows), column_of[receipts["post"]]
                at_ms = receipts["at_ms"] + part.began_ns / _NS_PER_MS
                row[:] = max(part.last_ns / _NS_PER_MS, at_ms.max(initial=0))  # for posts that never arrived
                numpy.minimum.at(row, found[found >= 0], at_ms[found >= 0])
                row[:] = numpy.minimum.accumulate(row[::-1])[::-1]
        self._everywhere_ms = self._arrived_ms.max(axis=0, initial=0)

    def during(self, fault_ns: int, end_ns: int) -> CrowdWait | None:
        """Return the waits for posts that were on their way in this time; None if there were none."""
        return self._of((self._sent_ms < end_ns / _NS_PER_MS) & (self._everywhere_ms >= fault_ns / _NS_PER_MS))

    def before(self, begin_ns: int, fault_ns: int) -> CrowdWait | None:
        """Return the waits for posts that all readers had before the fault; None if there were none."""
        return self._of((self._sent_ms >= begin_ns / _NS_PER_MS) & (self._everywhere_ms < fault_ns / _NS_PER_MS))

    def _of(self, chosen: NDArray[numpy.bool_]) -> CrowdWait | None:
        waits_ms = self._arrived_ms[:, chosen] - self._sent_ms[chosen]
        if not waits_ms.size:
            return None
        longest = summarise(waits_ms.max(axis=1, initial=0).round().tolist())
        return CrowdWait(longest.p50, longest.max)
