"""Timelines: all posts by the authors that a user follows, after a cursor, in log order, without gaps or duplicates.

A timeline first reads pages from SQLite, starting at its cursor. Meanwhile, the hub queues new posts. The timeline then
continues from the queue, and skips posts at or below the cursor.

If the queue overflows because the reader is slow, or if the state is replaced, the timeline reads from SQLite again.
This also works for a client that comes from another master with a cursor that is ahead of this one.
"""

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager, suppress

import grpc

from tinysns.domain.positions import end_of
from tinysns.replication.interface import NotServing
from tinysns.rpc.failures import CallFailed
from tinysns.service.admission import admit
from tinysns.service.batches import Batch, split
from tinysns.service.counters import Counters
from tinysns.service.fanout import Hub
from tinysns.service.queries import Queries
from tinysns.storage.reader import Reader, StoredPost

MOST_TIMELINES = 100_000  # open at once on a master; an idle one needs 10 KiB
# A page can have twice as many posts as the one before. So short posts need few queries. Long posts end a page early.
# The next page is then small, and reads few posts in vain.
_FIRST_PAGE_POSTS = 64
_MOST_PAGE_POSTS = 512
_LEAST_PAGE_POSTS = 8


class Timelines:
    """The timelines of a master."""

    def __init__(self, hub: Hub, reads: Queries, counters: Counters) -> None:
        self._hub = hub
        self._reads = reads
        self._counters = counters

    def is_open(self, user: str) -> bool:
        """Return whether this user has a timeline open on this master."""
        return self._hub.has_subscriber(user)

    @contextmanager
    def timeline(self, user: str, after_position: int = 0, proof: bytes = b"") -> Iterator["Timeline"]:
        """Return a timeline that is closed at the end of the block. Call its `open` first. `proof`: the SHA-256 of the
        reader's token. Raise CallFailed if too many timelines are open."""
        if self._counters.open_streams >= MOST_TIMELINES:
            sentence = f"{MOST_TIMELINES} timelines are open on this master; open this one on another"
            raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_TIMELINES", sentence)
        timeline = Timeline(self._hub, user, self._reads, after_position, proof)
        self._counters.stream_opened()
        try:
            yield timeline
        finally:
            self._counters.stream_closed()
            timeline.close()


class Timeline:
    """A reader's timeline. If this master stops serving, its methods raise NotServing; `serve_again` reopens it."""

    def __init__(self, hub: Hub, user: str, reads: Queries, cursor: int, proof: bytes) -> None:
        self._hub = hub
        self._proof = proof
        self._subscription = hub.open(user)
        self._reads = reads
        self._user = user
        self._cursor = cursor  # last position handled, whether sent or filtered out
        self._page_posts = _FIRST_PAGE_POSTS

    @property
    def cursor(self) -> int:
        """The position after which another timeline of this user can continue."""
        return self._cursor

    async def open(self) -> None:
        """Open the timeline. It includes all posts that were acknowledged before this call.

        Raise CallFailed if the user is unknown, if the token is wrong, or if the cursor is ahead of the log.
        """
        await self._reads.barrier()
        await self._admit()
        await self._join()
        # The known index is newer than the call, so it covers every position that this cluster has sent to a client.
        if self._cursor > end_of(self._known_index):
            raise CallFailed(
                grpc.StatusCode.OUT_OF_RANGE,
                "CURSOR_AHEAD",
                f"the cursor {self._cursor} is ahead of all posts of this cluster: it comes from another one, or from a"
                " state that was lost; begin again from 0",
            )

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
                return await self.open()

    async def skip_to_newest(self, count: int) -> None:
        """Skip ahead so that only the newest `count` posts by currently followed authors are still to be sent."""
        known = end_of(self._known_index)
        start = await self._reads.run(Reader.start_of_newest, self._user, count)
        self._cursor = max(self._cursor, start - 1 if start else known)

    async def history(self) -> AsyncIterator[list[Batch]]:
        """Yield the posts that existed when the timeline was opened, and possibly a few later ones."""
        async for batch in self._older(self._known_index):
            yield [batch]

    async def newest(self, limit: int) -> Sequence[StoredPost]:
        """Return the newest posts, newest first. `groups` continues after them."""
        page = await self._reads.run(Reader.newest, self._user, limit)
        self._cursor = max(self._cursor, end_of(page.applied_index))
        return sorted(page.posts, key=lambda post: post.position, reverse=True)

    async def groups(self, heartbeat_seconds: float | None = None) -> AsyncIterator[list[Batch]]:
        """Yield posts to send, in groups of about BATCH_BYTES at most, without end. Yield an empty group after each
        `heartbeat_seconds` without posts."""
        subscription = self._subscription
        while True:
            if not subscription.admitted:
                await self._admit()
            if not subscription.joined:
                await self._join()
            if not subscription.collecting:
                subscription.collect()
                # The queue gets all posts from here on. But up to following.index, the hub matches posts with newer
                # follows. So read the posts up to that index from SQLite.
                async for batch in self._older(self._known_index):
                    yield [batch]
            if not await subscription.wait(heartbeat_seconds):
                yield []
            elif group := self._not_sent(subscription.take()):
                yield group

    @property
    def _known_index(self) -> int:
        """The log index up to which the user's follows are known, from SQLite or from the hub."""
        return max(self._hub.index, self._subscription.following.index)

    async def _admit(self) -> None:
        """Check the reader's token. Repeat if the state is replaced during the check. Raise CallFailed."""
        subscription, index = self._subscription, -1
        while index < subscription.following.since_index:
            index = await admit(self._reads, self._user, self._proof)
        subscription.admit(self._proof, index)
        subscription.check()

    async def _join(self) -> None:
        """Read the authors that the user follows. Repeat if the state is replaced during the read."""
        subscription = self._subscription
        while not subscription.joined:
            subscription.check()
            index, following = await self._reads.run(Reader.following, self._user)
            if index >= subscription.following.since_index:
                self._hub.join(subscription, index, following)

    async def _older(self, index: int) -> AsyncIterator[Batch]:
        """Yield unsent posts from SQLite, at least up to this log index."""
        while True:
            self._subscription.check()
            page = await self._reads.run(Reader.timeline, self._user, self._cursor, self._page_posts)
            for batch in self._not_sent(split(page.posts)):
                yield batch
            if page.applied_index >= index and (page.complete or self._cursor >= end_of(index)):
                if page.complete:
                    self._cursor = max(self._cursor, end_of(page.applied_index))
                return
            self._page_posts = min(max(_LEAST_PAGE_POSTS, 2 * len(page.posts)), _MOST_PAGE_POSTS)

    def _not_sent(self, batches: Iterator[Batch] | list[Batch]) -> list[Batch]:
        """Return the posts after the cursor, and move the cursor to the last of them."""
        found: list[Batch] = []
        for batch in batches:
            if rest := batch.after(self._cursor):
                self._cursor = rest.last_position
                found.append(rest)
        return found
