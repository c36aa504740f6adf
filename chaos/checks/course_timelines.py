"""Finds the place of course clients' timelines among the stored posts. Their deliveries have no positions.

A timeline begins with a *backlog*: the newest posts, newest first. So its first delivery fixes all others: first the
posts before that one, backwards, and then the posts after it.
"""

from collections import defaultdict, deque
from collections.abc import Iterator
from dataclasses import dataclass

from chaos.checks.disconnections import deliveries_excused_since_ns
from chaos.checks.timelines import Findings, StoredPost, Timeline, Wrong
from chaos.measures.downtime import NEVER
from chaos.records.history import CourseTimeline, Delivery, Histories, ReceiverHistory, number_of, text_of
from chaos.records.record import RunRecord
from chaos.records.streams import Stream

BACKLOG_POSTS = 20  # as the assignment demands


@dataclass(frozen=True, slots=True)
class _Client:
    name: str
    author: str  # the one that it follows
    last: int  # the number of the post that it had to reach; 0: none
    was_stopped: bool  # such a client follows its author only just before it opens its timeline
    findings: Findings


class _CourseCursor(Timeline):
    def __init__(self, record: RunRecord, client: _Client, timeline: CourseTimeline) -> None:
        def deliveries() -> Iterator[Delivery]:
            return (Delivery(0, 0, client.author, text_of(record.run, client.author, n)) for n in timeline.received)

        super().__init__(ReceiverHistory(client.name, Stream(deliveries), True), (client.author,), client.findings)
        self._record, self._timeline = record, timeline
        self._was_stopped = client.was_stopped  # if so, the router had accepted the timeline at `opened_ns`
        self._since_ns = timeline.opened_ns if client.was_stopped else -1
        self._last = client.last
        self._is_begun = False
        self._texts: dict[int, str] = {}  # of the missing posts, by number; a stored text can have a line end
        self._newest_sent_ns = 0  # of the posts that it has received

    @property
    def number(self) -> int | None:
        """The number of `head`."""
        return number_of(self.head.text) if self.head else None

    def is_due(self, post: StoredPost) -> bool | None:
        return self._is_begun or post.write.invoked_ns > self._since_ns or None

    def must_reach(self, post: StoredPost) -> bool:
        if self._timeline.ended_ns:
            since_ns = self._excused_since_ns()
            return since_ns == NEVER or 0 < post.write.invoked_ns < since_ns  # 0: its author's history lacks it
        return post.write.number <= self._last

    def describe(self, post: StoredPost, is_received: bool) -> str:
        sentence = super().describe(post, is_received)
        if self.head:
            return sentence
        if not self._timeline.ended_ns:
            how = "was silent from then on"
        elif self._excused_since_ns() == NEVER:
            how = "ended without a fault of that router"
        else:
            how = "was silent long before the fault of that router"
        return f"{sentence}: its timeline at {self._timeline.router} {how}"

    def begin(self, backlog: Iterator[StoredPost]) -> None:
        for n, post in enumerate(backlog):
            if n and self._was_stopped and self.is_due(post):  # it was sent too late for the backlog
                self.expect(post, is_received=False)
            elif self.head:
                self._compare(post)
        self._is_begun = True

    def follow(self, post: StoredPost) -> bool:
        """Compare with the next post of its author. Return False after its end, which gets only one finding."""
        while (number := self.number) is not None and number < post.write.number:
            self.reject_head(Wrong.DUPLICATED, "again")
        is_open = self.head is not None or not self.is_due(post)
        self._compare(post)
        return is_open

    def reject_head(self, kind: Wrong, what: str) -> None:
        assert self.head
        if self.number:
            self.reject(kind, self._texts.get(self.number, self.head.text), what)
        else:
            self.reject(Wrong.INVENTED, self.head.text, "with a wrong text or author, as its history shows")

    def _compare(self, post: StoredPost) -> None:
        is_received = self.number == post.write.number
        if is_received:
            self._newest_sent_ns = max(self._newest_sent_ns, post.write.invoked_ns)
        else:
            self._texts[post.write.number] = post.write.text
        self.expect(post, is_received)

    def _excused_since_ns(self) -> int:
        return deliveries_excused_since_ns(self._record, self._timeline, self._newest_sent_ns, self._was_stopped)


class CourseTimelines:
    """The timelines of all course clients. Only those that overlap a post cost time for it."""

    def __init__(self, record: RunRecord, seen: Histories, of_live: Findings, of_stopped: Findings) -> None:
        self._waiting = defaultdict[tuple[str, int], list[_CourseCursor]](list)  # by their first post
        self._open = defaultdict[str, list[_CourseCursor]](list)  # by author
        self._newest: dict[str, deque[StoredPost]] = {}  # by author
        self._all: list[tuple[str, _CourseCursor]] = []
        for live in seen.courses:
            client = _Client(live.name, live.reads, live.last if live.ended else 0, False, of_live)
            for timeline in live.timelines if live.reads else ():
                self._add(record, client, timeline)
        for one in seen.stopped_followers:
            client = _Client(one.name, one.author, one.last if one.ended else 0, True, of_stopped)
            if one.opened_ns:
                self._add(record, client, CourseTimeline(one.router, (), one.cut_off_ns, one.opened_ns, one.received))

    def expect(self, post: StoredPost) -> None:
        """Compare all timelines with the next stored post."""
        if (newest := self._newest.get(post.author)) is None:
            return
        newest.append(post)
        self._open[post.author] = [cursor for cursor in self._open[post.author] if cursor.follow(post)]
        for cursor in self._waiting.pop((post.author, post.write.number), ()):
            cursor.begin(reversed(newest))
            self._open[post.author].append(cursor)

    def finish(self, has_all_posts: bool) -> None:
        """Report what is left. Without `has_all_posts`, a timeline may continue after the last known post."""
        for author, cursor in self._all:
            stored = {post.write.number for post in self._newest[author]}
            while has_all_posts and cursor.head:
                if cursor.number in stored:
                    cursor.reject_head(Wrong.DUPLICATED, "again")
                else:
                    cursor.reject_head(Wrong.DISORDERED, "at a place where no master has it")
            cursor.finish()

    def _add(self, record: RunRecord, client: _Client, timeline: CourseTimeline) -> None:
        cursor = _CourseCursor(record, client, timeline)
        self._all.append((client.author, cursor))
        if cursor.number is None:
            self._open[client.author].append(cursor)
        else:
            self._waiting[client.author, cursor.number].append(cursor)
        self._newest.setdefault(client.author, deque(maxlen=BACKLOG_POSTS))
