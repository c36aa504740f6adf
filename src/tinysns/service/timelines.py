"""Timelines: all posts by the authors that a user follows, after a cursor, in log order, without gaps or duplicates.

A timeline opens with one query, which includes its first page (opening.py). From then on, the hub queues new posts for
it. The timeline reads further pages from SQLite until it has reached that queue. It then continues from the queue, and
skips posts at or below the cursor.

If the queue overflows because the reader is slow, or if the state is replaced, the timeline reads from SQLite again.
This also works for a client that comes from another master with a cursor that is ahead of this one.
"""

from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace

import grpc

from tinysns.domain.positions import end_of
from tinysns.replication.interface import NotServing
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context
from tinysns.service.admission import check_cursor, check_token
from tinysns.service.batches import Batch, split
from tinysns.service.call_limits import time_limit
from tinysns.service.counters import Counters
from tinysns.service.fanout import Hub
from tinysns.service.opening import FIRST_PAGE_POSTS, Opening, Start, read_opening
from tinysns.service.queries import Queries
from tinysns.service.read_queue import ReadQueue
from tinysns.storage.reader import Page, Reader, StoredPost

MAX_TIMELINES = 100_000  # open at once on a master; an idle one needs 10 KiB
# A page can have twice as many posts as the one before. So short posts need few queries. Long posts end a page early.
# The next page is then small, and reads few posts in vain.
_MAX_PAGE_POSTS = 512
_MIN_PAGE_POSTS = 8


@dataclass(frozen=True, slots=True)
class _Sources:
    """What all timelines of a master read from."""

    hub: Hub
    reads: Queries
    queue: ReadQueue
    hold_seconds: float


class Timelines:
    """The timelines of a master."""

    def __init__(self, hub: Hub, reads: Queries, counters: Counters, hold_seconds: float) -> None:
        self._sources = _Sources(hub, reads, ReadQueue(), hold_seconds)
        self._counters = counters
        self._count = 0

    def is_open(self, user: str) -> bool:
        """Return whether this user has a timeline open on this master."""
        return self._sources.hub.has_subscriber(user)

    @contextmanager
    def timeline(self, user: str, proof: bytes = b"", *, live: bool = True) -> Iterator["Timeline"]:
        """Return a timeline that is closed at the end of the block. Call its `open` first.

        `proof`: the SHA-256 of the reader's token. `live`: if false, you can read only its `history`. It then costs the
        hub nothing, and is no load for routers to balance. Raise CallFailed if too many timelines are open.
        """
        if self._count >= MAX_TIMELINES:
            sentence = f"{MAX_TIMELINES} timelines are open on this master; open this one on another"
            raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_TIMELINES", sentence)
        timeline = Timeline(self._sources, user, proof, live)
        self._count += 1
        if live:
            self._counters.stream_opened()
        try:
            yield timeline
        finally:
            self._count -= 1
            if live:
                self._counters.stream_closed()
            timeline.close()


class Timeline:
    """A reader's timeline. If this master stops serving, its methods raise NotServing; `serve_again` reopens it."""

    def __init__(self, sources: _Sources, user: str, proof: bytes, live: bool) -> None:
        self._hub, self._reads, self._queue = sources.hub, sources.reads, sources.queue
        self._hold_seconds = sources.hold_seconds
        self._user, self._proof, self._live = user, proof, live
        self._subscription = self._hub.open(user)
        self._cursor = 0  # last position handled, whether sent or filtered out
        self._first_page: Page | None = None  # of the opening, until it is sent
        self._stored_index: int | None = None  # posts up to this log index must come from SQLite; None: all are sent

    @property
    def cursor(self) -> int:
        """The position after which another timeline of this user can continue."""
        return self._cursor

    @property
    def has_caught_up(self) -> bool:
        """Whether all posts from SQLite were yielded."""
        return self._stored_index is None

    async def open(self, start: Start, call: "Context | None" = None) -> Sequence[StoredPost]:
        """Open the timeline, and return its backlog. It includes all posts that were acknowledged before this call.

        `call`: that of a client which can try again. Without it, the timeline waits even if many others are opening.
        Raise CallFailed if the user is unknown, if the token is wrong, if the cursor is ahead of the log, or if the
        client must return later.
        """
        async with time_limit(call, self._hold_seconds):
            await self._reads.barrier()
        return await self._join(start, call)

    def close(self) -> None:
        self._hub.close(self._subscription)

    async def serve_again(self) -> None:
        """Reopen the timeline after NotServing, as soon as this master serves again. Then call `groups` again: it
        continues from the cursor.

        Raise NotServing if the master is stopping.
        """
        while True:
            await self._reads.serving()
            self.close()
            self._subscription = self._hub.open(self._user)
            with suppress(NotServing):
                await self.open(Start(self._cursor))
                return

    async def history(self) -> AsyncIterator[list[Batch]]:
        """Yield the unsent posts from SQLite: those that existed at the opening, and possibly a few later ones."""
        page, self._first_page = self._first_page, None
        page_posts = FIRST_PAGE_POSTS
        while (index := self._stored_index) is not None:
            self._subscription.check()
            if page is None:
                async with self._queue.slot():
                    page = await self._reads.run(Reader.timeline, self._user, self._cursor, page_posts)
            batches = self._not_sent(split(page.posts))
            for batch in batches[:-1]:
                yield [batch]
            if page.applied_index >= index and (page.complete or self._cursor >= end_of(index)):
                if page.complete:
                    self._cursor = max(self._cursor, end_of(page.applied_index))
                self._stored_index = None
            if batches:
                yield batches[-1:]
            page_posts = min(max(_MIN_PAGE_POSTS, 2 * len(page.posts)), _MAX_PAGE_POSTS)
            page = None

    async def groups(self, heartbeat_seconds: float | None = None) -> AsyncIterator[list[Batch]]:
        """Yield posts to send, in groups of about BATCH_BYTES at most, without end.

        Yield an empty group after each `heartbeat_seconds` without posts.
        """
        subscription = self._subscription
        while True:
            if not subscription.admitted:
                await self._join(Start(self._cursor), None)
            elif not subscription.collecting:
                self._collect()
            if not self.has_caught_up:
                async for group in self.history():
                    yield group
            if not await subscription.wait(heartbeat_seconds):
                yield []
            elif group := self._not_sent(subscription.take()):
                yield group

    async def _join(self, start: Start, call: "Context | None") -> Sequence[StoredPost]:
        """Check the reader's token, read the first page, and join the hub. Return the backlog. Raise CallFailed."""
        subscription = self._subscription
        async with self._queue.slot(may_refuse=call is not None):
            opening, active = await self._read_opening(start, call)
        index = opening.page.applied_index
        check_token(self._user, opening.token, self._proof)
        subscription.admit(self._proof, index)
        subscription.check()
        check_cursor(start.cursor, index)
        self._cursor, self._first_page, self._stored_index = opening.cursor, opening.page, index
        if self._live:
            self._hub.join(subscription, index, opening.authors)
            self._collect()
            # The hub has moved on during the query. If nothing in between concerns this user, the page covers that too.
            following = subscription.following
            if following.index <= index and self._user not in active and active.isdisjoint(following.authors):
                self._first_page = replace(opening.page, applied_index=max(index, self._hub.index))
        return opening.backlog

    async def _read_opening(self, start: Start, call: "Context | None") -> tuple[Opening, set[str]]:
        """Return the opening, and the users who were active during its query. Repeat it if the state is replaced."""
        subscription = self._subscription
        while True:
            subscription.check()
            following = subscription.following
            with self._hub.active_users() as active:
                async with time_limit(call, self._hold_seconds):
                    with_authors = self._live and not following.known
                    opening = await self._reads.run(read_opening, self._user, start, with_authors)
            if subscription.following is following:
                return opening, active

    def _collect(self) -> None:
        """Let the hub queue all posts from here on."""
        self._subscription.collect()
        # The follows can be newer than the hub, which may then misroute posts up to their index.
        self._stored_index = max(self._hub.index, self._subscription.following.index)

    def _not_sent(self, batches: Iterable[Batch]) -> list[Batch]:
        """Return the posts after the cursor, and move the cursor to the last of them."""
        found: list[Batch] = []
        for batch in batches:
            if rest := batch.after(self._cursor):
                self._cursor = rest.last_position
                found.append(rest)
        return found
