"""Checks that every receiver received each acknowledged post exactly once and in order.

A *receiver* is a follower, a client of the crowd, or the full read of one master at the end of a run.

The complete model:

    acknowledged write   every receiver receives its post, at the acknowledged position
    unknown write        receivers may receive its post or not, but all at the same position
    refused write        no receiver receives its post
    any post             a receiver receives it at most once, and only if an author wrote it
    order                positions grow at each receiver, and each position has the same post for all receivers;
                         the posts of one author keep the order in which they were written;
                         a post that was sent after another one was acknowledged has a higher position

If the history of a receiver ends early, only the part before its end is checked.

The check merges the deliveries of all receivers by position, and reads each author's writes as far as these need. A
post is *open* until every receiver has it, and is then dropped. So a delivery of a dropped post is a duplicate, and an
acknowledged post that is open at the end is lost. Memory grows only with wrong posts and unanswered writes.
"""

import heapq
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain

from chaos.history import Delivery, ReceiverHistory, Result, Write, WriterHistory, number_of


@dataclass(frozen=True, slots=True)
class Finding:
    """A wrong post, with a sentence that says what is wrong."""

    text: str
    sentence: str


@dataclass(frozen=True, slots=True)
class Delivered:
    """The result. Each tuple is empty if all posts are right."""

    acknowledged: int
    lost: tuple[Finding, ...]
    duplicated: tuple[Finding, ...]
    disordered: tuple[Finding, ...]
    invented: tuple[Finding, ...]  # received, although refused or never written
    unstored: frozenset[str] = frozenset()  # texts of unknown writes that no full read of a master has

    def __add__(self, other: "Delivered") -> "Delivered":
        """Combine the results for different authors."""
        return Delivered(
            self.acknowledged + other.acknowledged,
            self.lost + other.lost,
            self.duplicated + other.duplicated,
            self.disordered + other.disordered,
            self.invented + other.invented,
            self.unstored | other.unstored,
        )

    @property
    def wrong(self) -> dict[str, tuple[Finding, ...]]:
        """The findings, by a description of their kind. Kinds without findings are left out."""
        kinds = {
            "lost": self.lost,
            "duplicated": self.duplicated,
            "out of order": self.disordered,
            "received although refused or never written": self.invented,
        }
        return {kind: findings for kind, findings in kinds.items() if findings}


def check_delivery(writers: Sequence[WriterHistory], receivers: Sequence[ReceiverHistory]) -> Delivered:
    """Compare the answers that writers received with the posts that arrived. Texts are those of `text_of`."""
    return _Check(writers, receivers).run()


@dataclass(slots=True)
class _Post:
    """An open post."""

    write: Write
    position: int  # 0: not known yet
    placed_by: str  # the client that first received this position
    earlier: Write | None  # the last acknowledged write of its author before it
    received: int = 0  # has a bit for each receiver that has received it


class _Author:
    """The writes of one author, which are read on demand."""

    def __init__(self, history: WriterHistory) -> None:
        self.history, self.unread = history, self._posts(history)
        self.last_read, self.acknowledged = 0, 0
        self.open: dict[int, _Post] = {}  # by number
        self.newest: dict[int, _Post] = {}  # by stream: the post with the highest number that a receiver has received

    def post(self, number: int) -> _Post | None:
        """Return an open post; None if it was dropped or never written."""
        while self.last_read < number and (post := next(self.unread, None)):
            self.last_read = post.write.number
            self.open[self.last_read] = post
        return self.open.get(number)

    def _posts(self, history: WriterHistory) -> Iterator[_Post]:
        earlier = None
        for write in history.writes:
            is_acknowledged = write.result is Result.OK
            yield _Post(write, write.position if is_acknowledged else 0, "its writer", earlier)
            if is_acknowledged:
                earlier, self.acknowledged = write, self.acknowledged + 1


class _Check:
    """One pass over all histories. Each post gets at most one finding of each kind."""

    def __init__(self, writers: Sequence[WriterHistory], receivers: Sequence[ReceiverHistory]) -> None:
        self._writers, self._receivers = writers, receivers
        firsts = ((next(iter(writer.writes), None), writer) for writer in writers)
        self._authors = {_prefix(first.text): _Author(writer) for first, writer in firsts if first}
        self._cut_short = {writer.author for writer in writers if not writer.ended}
        self._everyone = (1 << len(receivers)) - 1
        self._interrupted: dict[int, int] = {}  # the last position of each receiver that has ended early, by its bit
        self._lost, self._duplicated, self._disordered, self._invented = (dict[str, str]() for _ in range(4))

    def run(self) -> Delivered:
        before = Delivery(0, -1, "", "")
        for position, n, delivery in heapq.merge(*map(self._deliveries, range(len(self._receivers)))):
            if position == before.position and delivery.text != before.text:
                sentence = f"at position {position} {self._receivers[n].name} received it instead of {before.text}"
                self._disordered.setdefault(delivery.text, sentence)
            else:
                before = delivery
            self._receive(delivery, self._receivers[n].name, 1 << n)
        unstored = frozenset(self._finish())
        self._check_real_time()
        kinds = (self._lost, self._duplicated, self._disordered, self._invented)
        lost, duplicated, disordered, invented = (tuple(Finding(*one) for one in kind.items()) for kind in kinds)
        acknowledged = sum(author.acknowledged for author in self._authors.values())
        return Delivered(acknowledged, lost, duplicated, disordered, invented, unstored)

    def _deliveries(self, n: int) -> Iterator[tuple[int, int, Delivery]]:
        receiver, before, highest = self._receivers[n], 0, 0
        for delivery in receiver.deliveries:
            if (position := delivery.position) < before:
                sentence = f"{receiver.name} received position {position} after position {before}"
                self._disordered.setdefault(delivery.text, sentence)
            before, highest = position, max(highest, position)
            yield position, n, delivery
        if not receiver.ended:
            self._interrupted[1 << n] = highest

    def _receive(self, delivery: Delivery, receiver: str, bit: int) -> None:
        text, number = delivery.text, number_of(delivery.text)
        author = self._authors.get(_prefix(text))
        post = author.post(number) if author else None
        if author and not post and 0 < number <= author.last_read:
            self._duplicated.setdefault(text, f"{receiver} received it again, at position {delivery.position}")
        elif not author or not post or post.write.text != text:
            if delivery.author not in self._cut_short:  # such a history lacks the last writes
                self._invented.setdefault(text, f"{receiver} received it: no client wrote it")
        else:
            self._compare(author, post, delivery, receiver, bit)
            post.received |= bit
            if post.received | self._excused(post) == self._everyone:
                del author.open[number]

    def _compare(self, author: _Author, post: _Post, delivery: Delivery, receiver: str, bit: int) -> None:
        text, position = delivery.text, delivery.position
        if delivery.author != author.history.author:
            sentence = f"{receiver} received it: under the name of {delivery.author}, who did not write it"
            self._invented.setdefault(text, sentence)
        elif post.write.result is Result.FAIL:
            self._invented.setdefault(text, f"{receiver} received it: the service had refused it")
        if not post.position:
            post.position, post.placed_by = position, receiver
        if post.received & bit:
            self._duplicated.setdefault(text, f"{receiver} received it again, at position {position}")
        elif position != post.position:  # the write took effect twice
            sentence = f"{post.placed_by} received position {post.position}, but {receiver} received it at {position}"
            self._duplicated.setdefault(text, sentence)
        if not post.received:
            self._check_written_order(author, post)

    def _check_written_order(self, author: _Author, post: _Post) -> None:
        """Compare a post, whose position is known, with the neighbours that its author wrote."""
        if post.earlier and post.position <= post.earlier.position:
            self._wrote_earlier(post, post.earlier.text)
        newest = author.newest.get(post.write.stream)
        if not newest or newest.write.number < post.write.number:
            author.newest[post.write.stream] = post
        elif newest.position <= post.position:
            self._wrote_earlier(newest, post.write.text)

    def _wrote_earlier(self, post: _Post, text: str) -> None:
        sentence = f"is at position {post.position}, before {text}, which its author wrote earlier"
        self._disordered.setdefault(post.write.text, sentence)

    def _excused(self, post: _Post) -> int:
        """Return the bits of the receivers that have ended early, before the position of this post."""
        return sum(bit for bit, last in self._interrupted.items() if last < post.position) if self._interrupted else 0

    def _finish(self) -> Iterator[str]:
        """Find the lost posts among the open and unread ones. Yield the texts for `Delivered.unstored`."""
        full_reads = sum(1 << n for n, receiver in enumerate(self._receivers) if receiver.ended and not receiver.live)
        for author in self._authors.values():
            for post in chain(author.open.values(), author.unread):
                if post.write.result is Result.OK:
                    if not post.received:
                        self._check_written_order(author, post)
                    if missing := self._everyone & ~(post.received | self._excused(post)):
                        receiver = next(one.name for n, one in enumerate(self._receivers) if missing >> n & 1)
                        sentence = f"acknowledged at position {post.position}, and {receiver} never received it"
                        self._lost[post.write.text] = sentence
                elif post.write.result is Result.UNKNOWN and full_reads and not post.received & full_reads:
                    yield post.write.text

    def _check_real_time(self) -> None:
        """Find posts with a lower position than a post that was acknowledged before they were sent."""
        in_flight: list[tuple[int, int, str]] = []  # a heap of (answered_ns, position, text)
        highest = (0, "")
        for write in heapq.merge(*(writer.acknowledged for writer in self._writers), key=lambda one: one.invoked_ns):
            while in_flight and in_flight[0][0] < write.invoked_ns:
                highest = max(highest, heapq.heappop(in_flight)[1:])
            if write.position < highest[0]:
                sentence = f"is at position {write.position}, before {highest[1]}, which was acknowledged earlier"
                self._disordered.setdefault(write.text, sentence)
            heapq.heappush(in_flight, (write.answered_ns, write.position, write.text))


def _prefix(text: str) -> str:
    """Return the part of a text that all posts of its author share."""
    return text.rpartition("/")[0]
