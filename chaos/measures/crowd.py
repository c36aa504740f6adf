"""Reads what every client of the crowd received, and computes how long the crowd waited.

Clients that received the same posts in the same order are checked together, so a correct crowd costs as much as one
client for each process.

A client waits for a post from its author's first attempt until the client has that post, or a later one.
"""

import hashlib
from array import array
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import islice

import numpy
from numpy.typing import NDArray

from chaos.measures.percentiles import summarise
from chaos.records.history import RECEIPT, CrowdHistory, Delivery, Histories, ReceiverHistory, number_of
from chaos.records.streams import Slices, Stream

_RECEIPT = numpy.dtype([("client", "<u2"), ("post", "<u4"), ("at_ms", "<u4")])  # as history.RECEIPT
_NS_PER_MS = 1_000_000


@dataclass(frozen=True, slots=True)
class CrowdWait:
    """The longest wait of each client in some time, in ms: that of the median client, and that of the last one."""

    median: float
    last: float


def different_clients(part: CrowdHistory) -> Iterator[ReceiverHistory]:
    """Yield one history for each sequence of posts that any client received."""
    digests = [hashlib.sha256() for _ in range(part.clients)]
    for some in part.receipts:
        receipts = numpy.frombuffer(some, _RECEIPT)
        clients = receipts["client"].copy()  # comparisons are faster without the other fields in between
        for client, digest in enumerate(digests):
            digest.update(receipts["post"][clients == client].tobytes())
    alike: dict[bytes, list[int]] = {}
    for client, digest in enumerate(digests):
        alike.setdefault(digest.digest(), []).append(client)
    for first, *others in alike.values():
        name = f"client {first + 1} of {part.name}" + (f" (and {len(others)} more)" if others else "")
        yield ReceiverHistory(name, Stream(partial(_deliveries, part, first)), part.ended)


def _deliveries(part: CrowdHistory, client: int) -> Iterator[Delivery]:
    posts, passed = iter(part.posts), 0
    for some in part.receipts:
        receipts = numpy.frombuffer(some, _RECEIPT)
        for index in receipts["post"][receipts["client"] == client].tolist():
            if index < passed:  # only after a wrong delivery
                posts, passed = iter(part.posts), 0
            yield next(islice(posts, index - passed, None))
            passed = index + 1


@dataclass(frozen=True, slots=True)
class _Post:
    """When a post was sent, and when the wait for it ended."""

    sent_ns: int
    everywhere_ns: int
    arrived_ns: NDArray[numpy.int64]  # for each client


class CrowdWaits:
    """The waits of the crowd. Ask for them in order of time."""

    def __init__(self, seen: Histories) -> None:
        self._posts = Slices(_posts(seen), lambda post: (post.sent_ns, post.everywhere_ns))

    def around(self, begin_ns: int, fault_ns: int, end_ns: int) -> tuple[CrowdWait | None, CrowdWait | None]:
        """Return the waits for posts that all clients had before the fault, and for those on their way after it."""
        posts = self._posts.between(begin_ns, end_ns)
        before = [post for post in posts if post.sent_ns >= begin_ns and post.everywhere_ns < fault_ns]
        during = [post for post in posts if post.sent_ns < end_ns and post.everywhere_ns >= fault_ns]
        return _longest(before), _longest(during)


def _longest(posts: Sequence[_Post]) -> CrowdWait | None:
    if not posts:
        return None
    waits_ms = numpy.array([post.arrived_ns - post.sent_ns for post in posts]) / _NS_PER_MS
    longest = summarise(waits_ms.max(axis=0, initial=0).round().tolist())
    return CrowdWait(longest.p50, longest.max)


def _posts(seen: Histories) -> Iterator[_Post]:
    for author in seen.crowd_authors if seen.crowd_size else ():
        parts = (_arrivals_ns(part, len(author.writes)) for part in seen.crowd)
        for write, rows in zip(author.writes, zip(*parts, strict=True), strict=True):
            arrived_ns = numpy.array([at_ns for row in rows for at_ns in row], numpy.int64)
            yield _Post(write.invoked_ns, int(arrived_ns.max()), arrived_ns)


def _arrivals_ns(part: CrowdHistory, posts: int) -> Iterator[list[int]]:
    """Yield for each of the author's `posts` when each client had it or a later one; else when its history ended."""
    numbers = array("I", (number if (number := number_of(post.text)) <= posts else 0 for post in part.posts))
    rows, done = deque[dict[int, int]](), 0  # a row, by client, for each post after the `done` ones that all have
    reached, last_ns = [0] * part.clients, part.last_ns
    for client, index, at_ms in (receipt for some in part.receipts for receipt in RECEIPT.iter_unpack(some)):
        at_ns = part.began_ns + at_ms * _NS_PER_MS
        last_ns = max(last_ns, at_ns)
        while reached[client] < numbers[index]:
            if reached[client] == done + len(rows):
                rows.append({})
            rows[reached[client] - done][client] = at_ns
            reached[client] += 1
        while rows and len(rows[0]) == part.clients:
            yield [at_ns for _, at_ns in sorted(rows.popleft().items())]
            done += 1
    for _ in range(done, posts):
        row = rows.popleft() if rows else {}
        yield [row.get(client, last_ns) for client in range(part.clients)]
