"""Checks all timelines against the stored posts, and those against what their authors wrote, in one pass.

The truth is the *full read*: all posts, read from each master at the end of a run. It must contain every post that was
delivered to anyone. So the check merges all timelines by position, and compares each with the result, also each full
read (timelines.py). In a correct run, the merge equals the full read. Without one, it is still as much as is known.

The rules for the stored posts:

    acknowledged write   its post is stored, at the acknowledged position
    unknown write        its post is stored or not
    refused write        its post is not stored
    any post             it is stored at most once, and only if its author wrote it
    order                each position has one post; the posts of one author keep the order in which they were written;
                         a post that was sent after another one was acknowledged has a higher position

A write is *open* from when it is read until its post is found. Memory grows only with wrong and unstored posts.
"""

import heapq
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain

from chaos.checks.timelines import Finding, Findings, StoredPost, Timeline, Wrong
from chaos.records.history import Delivery, ReceiverHistory, Result, Write, WriterHistory, number_of


@dataclass(frozen=True, slots=True)
class Delivered:
    """The result. Each tuple is empty if all posts are right."""

    acknowledged: int
    lost: tuple[Finding, ...]
    duplicated: tuple[Finding, ...]
    disordered: tuple[Finding, ...]
    invented: tuple[Finding, ...]  # received, although refused or never written
    unstored: frozenset[str]  # texts of unknown writes that no full read of a master has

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
    """Check receivers that follow all these writers. Texts end with a slash and their number, as in `text_of`."""
    found, authors = Findings(), {writer.author for writer in writers}
    merge = Merge(writers, [Timeline(receiver, authors, found) for receiver in receivers], found)
    for _ in merge.posts():
        pass
    return merge.finish(has_full_read=False)


class _Author:
    """The writes of one author, which are read on demand."""

    def __init__(self, history: WriterHistory) -> None:
        self.history = history
        self.unread = self._writes()
        self.acknowledged = 0
        self.open: dict[int, tuple[Write, Write | None]] = {}  # by number; with the last acknowledged write before it
        self.newest: dict[int, Write] = {}  # by stream: the stored write with the highest number
        self._last: Write | None = None  # that was read
        self._unrecorded: set[int] = set()  # numbers of the posts after the end of an incomplete history

    def has_written(self, text: str, number: int) -> bool:
        """Check a text, and open all writes up to it."""
        while (not self._last or self._last.number < number) and (pair := next(self.unread, None)):
            self._last = pair[0]
            self.open[self._last.number] = pair
        if number in self.open:
            return self.open[number][0].text == text
        if self._last and number <= self._last.number:
            return number > 0 and _prefix(text) == _prefix(self._last.text)
        if self.history.ended:
            return False
        if number not in self._unrecorded:  # such a history lacks its last writes, and their streams
            self._unrecorded.add(number)
            self.open[number] = (Write(text, number, 0, stream=-number), None)
        return True

    def _writes(self) -> Iterator[tuple[Write, Write | None]]:
        earlier = None
        for write in self.history.writes:
            yield write, earlier
            if write.result is Result.OK:
                earlier = write
                self.acknowledged += 1


class Merge:
    """One pass over the authors, and the timelines that have positions. Read all `posts`, then call `finish`."""

    def __init__(self, writers: Sequence[WriterHistory], timelines: Sequence[Timeline], findings: Findings) -> None:
        self._writers = writers
        self._authors = {writer.author: _Author(writer) for writer in writers}
        self._timelines = timelines
        self._findings = findings
        self._misplaced: set[str] = set()  # texts of open writes that a timeline has at a wrong place
        self._kept_from = max((timeline.history.kept_from for timeline in timelines), default=0)

    def posts(self) -> Iterator[StoredPost]:
        """Yield the stored posts in order, each after the timelines were compared with it."""
        passed = 0
        while heads := [(one.head.position, n, one.head) for n, one in enumerate(self._timelines) if one.head]:
            _, n, first = min(heads)
            if not (post := self._place(first, self._timelines[n], passed)):
                continue
            passed = post.position
            has_it = [
                head is not None and head.position == passed and head.text == first.text and head.author == first.author
                for head in (one.head for one in self._timelines)
            ]
            pairs = list(zip(self._timelines, has_it, strict=True))
            post.is_delivered = any(is_received and timeline.history.live for timeline, is_received in pairs)
            for timeline, is_received in pairs:
                timeline.expect(post, is_received)
            yield post

    def finish(self, has_full_read: bool) -> Delivered:
        """Check the writes that no timeline has, and return all findings."""
        unstored = set()
        for name, author in self._authors.items():
            for write, _ in chain(author.open.values(), author.unread):
                if write.text in self._misplaced:
                    continue
                if write.result is Result.OK:
                    post = StoredPost(write.position, name, write, is_expired=write.position < self._kept_from)
                    for timeline in self._timelines:
                        timeline.expect(post, is_received=False)
                elif write.result is Result.UNKNOWN and has_full_read:
                    unstored.add(write.text)
        for timeline in self._timelines:
            timeline.finish()
        self._check_real_time()
        lost, duplicated, disordered, invented = map(self._findings.of, Wrong)
        acknowledged = sum(author.acknowledged for author in self._authors.values())
        return Delivered(acknowledged, lost, duplicated, disordered, invented, frozenset(unstored))

    def _place(self, head: Delivery, timeline: Timeline, passed: int) -> StoredPost | None:
        """Return the head of a timeline as the stored post after the position `passed`, or reject it."""
        text, number, position = head.text, number_of(head.text), head.position
        author = self._authors.get(head.author)
        if not author or not author.has_written(text, number):
            timeline.reject(Wrong.INVENTED, text, f"under the name of {head.author}, who did not write it")
            return None
        write, earlier = author.open.get(number, (None, None))
        if not write:
            timeline.reject(Wrong.DUPLICATED, text, f"again, at position {position}")
        elif write.result is Result.FAIL:
            timeline.reject(Wrong.INVENTED, text, "although the service had refused it")
        elif write.result is Result.OK and write.position != position:  # the write took effect twice
            timeline.reject(Wrong.DUPLICATED, text, f"at position {position}, not at the acknowledged {write.position}")
        elif position <= passed:
            timeline.reject(Wrong.DISORDERED, text, f"at position {position}, after another post at {passed}")
        else:
            del author.open[number]
            self._check_written_order(author, write, earlier, position)
            return StoredPost(position, head.author, write, is_expired=position < self._kept_from)
        self._misplaced.add(text)
        return None

    def _check_written_order(self, author: _Author, write: Write, earlier: Write | None, position: int) -> None:
        if earlier and position <= earlier.position:
            self._report_overtaking(write, earlier)
        newest = author.newest.get(write.stream)
        if newest and newest.number > write.number:
            self._report_overtaking(newest, write)
        else:
            author.newest[write.stream] = write

    def _report_overtaking(self, later: Write, earlier: Write) -> None:
        sentence = f"is stored before {earlier.text}, which its author wrote earlier"
        self._findings.add(Wrong.DISORDERED, later.text, sentence)

    def _check_real_time(self) -> None:
        """Find posts with a lower position than a post that was acknowledged before they were sent."""
        in_flight: list[tuple[int, int, str]] = []  # a heap of (answered_ns, position, text)
        highest = (0, "")
        for write in heapq.merge(*(writer.acknowledged for writer in self._writers), key=lambda one: one.invoked_ns):
            while in_flight and in_flight[0][0] < write.invoked_ns:
                highest = max(highest, heapq.heappop(in_flight)[1:])
            if write.position < highest[0]:
                sentence = f"is at position {write.position}, before {highest[1]}, which was acknowledged earlier"
                self._findings.add(Wrong.DISORDERED, write.text, sentence)
            heapq.heappush(in_flight, (write.answered_ns, write.position, write.text))


def _prefix(text: str) -> str:
    """Return the part of a text that all posts of its author share."""
    return text.rpartition("/")[0]
