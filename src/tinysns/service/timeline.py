"""One timeline: all posts by the authors that a user follows, after a cursor, in log order, without gaps or duplicates.

Terms:

- The *cursor* is the position of the last post that the timeline has handled. An *index* is that of a log entry.
- *Stored* posts come from SQLite, in pages. *Live* posts come from the *hub* (fanout.py), which queues each new post
  for the open timelines of its author's followers.
- A timeline is *behind* while it needs stored posts. `_stored_index` is the index up to which it needs them.
- *News* is what the timeline passes to its gRPC stream: Opened, then deliveries, then Ended.
- The request (`TimelineRequest` in sns.proto) can ask for a *backlog*: the newest posts, in one first message. With
  `until_now`, the timeline ends after the stored posts.

Invariant: while the hub queues posts, each one after the cursor is queued, or has an index up to `_stored_index`.

Steps:

1. One query opens the timeline, and includes its first page (opening.py). From then on, the hub queues new posts.
2. While the timeline is behind, a task reads one page after the other. It reads the next page only after the stream has
   sent the last one. Then the task ends: a timeline that has caught up has none.
3. The stream pulls live posts (feed.py). Posts at or below the cursor are skipped.
4. If the queue overflows, or if a snapshot replaces the state, the timeline is behind again.
5. A timeline that asks for deletions is also behind after each one. It reads them from SQLite with each page, up to
   the page's index. So none comes before its post, or after a post of a later entry.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

import grpc

from tinysns.domain.positions import end_of, entry_of
from tinysns.replication.interface import NotServing
from tinysns.rpc.failures import CallFailed
from tinysns.service.admission import check_cursor, check_token
from tinysns.service.batches import Batch, split
from tinysns.service.call_limits import time_limit
from tinysns.service.fanout import Hub
from tinysns.service.message_size import MessageSize
from tinysns.service.opening import FIRST_PAGE_POSTS, Opening, read_opening
from tinysns.service.queries import Queries
from tinysns.service.read_queue import ReadQueue
from tinysns.storage.lookups import Lookups, StoredPost
from tinysns.wire.v1.sns_pb2 import Posts, TimelineRequest

log = logging.getLogger(__name__)

# A page can have twice as many posts as the one before. So short posts need few queries. Long posts end a page early.
# The next page is then small, and reads few posts in vain.
_MAX_PAGE_POSTS = 512
_MIN_PAGE_POSTS = 8


class Opened:
    """The timeline has its starting point: all later posts come after it."""


class Delivery(NamedTuple):
    """One `Posts` message of sns.proto. Without any field, it is a heartbeat."""

    batches: Sequence[Batch] = ()
    cursor: int = 0
    caught_up: bool = False
    end_position: int = 0
    deleted: Sequence[tuple[int, str]] = ()  # position and author
    deletions_cursor: int = 0

    def serialised(self) -> bytes:
        posts = b"".join([batch.native for batch in self.batches])
        if self.cursor or self.caught_up or self.end_position or self.deletions_cursor:
            fields = Posts(cursor=self.cursor, caught_up=self.caught_up, end_position=self.end_position)
            fields.deletions_cursor = self.deletions_cursor
            for position, author in self.deleted:
                fields.deleted.add(position=position, author=author)
            return posts + fields.SerializeToString()
        return posts


class Ended(NamedTuple):
    """The last news of a timeline. It has no error after the posts of `until_now`."""

    error: CallFailed | NotServing | None = None


News: TypeAlias = Opened | Delivery | Ended


@dataclass(frozen=True, slots=True)
class Sources:
    """The objects and limits that all timelines of one stream share.

    `turns`: limits the pages that wait for this stream.
    `hold_seconds`: the limit for each step of an opening; None: there is none.
    `may_refuse`: whether the client can return later. Otherwise, a timeline waits even if many others are opening.
    """

    hub: Hub
    reads: Queries
    queue: ReadQueue
    turns: asyncio.Semaphore
    size: MessageSize
    hold_seconds: float | None
    may_refuse: bool


class Timeline:
    """One open timeline, from which its stream pulls news.

    Call `pull` after each call of `on_news`. Send the result, and pull again while `has_news`. End with `close`.

    `proof`: the SHA-256 of the client's token.
    """

    def __init__(self, sources: Sources, request: TimelineRequest, proof: bytes, on_news: Callable[[], None]) -> None:
        self._sources, self._request, self._proof = sources, request, proof
        self._subscription = sources.hub.open(request.user, on_news)
        self._cursor = 0  # last position handled, whether sent or filtered out
        self._stored_index: int | None = None  # None: no stored post is missing
        self._collected_index = 0  # the value of `_stored_index` when the hub began to queue
        self._deletions_index = 0  # deletions up to this index are sent; 0: the request asks for none
        self._page_posts = FIRST_PAGE_POSTS
        self._unsent = deque[News]()
        self._sent: asyncio.Future[None] | None = None  # the task waits on this until the stream has sent `_unsent`
        self._is_starting = True  # until it has caught up for the first time
        self._task: asyncio.Task[None] | None = asyncio.create_task(self._catch_up(is_new=True), name="open timeline")

    @property
    def has_news(self) -> bool:
        """Whether `pull` has work. That includes a dropped queue, for which the hub calls `on_news` only once."""
        return bool(self._unsent or self._sent or self._subscription.queued_bytes) or self._must_catch_up

    @property
    def _must_catch_up(self) -> bool:
        return not self._subscription.collecting or (self._subscription.has_deletions and self._deletions_index > 0)

    @property
    def is_behind(self) -> bool:
        return self._task is not None

    def pull(self) -> News | None:
        """Return the next news, or None if there is none at the moment."""
        subscription = self._subscription
        if subscription.ended:
            return Ended(NotServing(subscription.ended))
        if self._unsent:
            return self._unsent.popleft()
        if self._task is not None:
            if self._sent is not None:
                self._sent.set_result(None)
                self._sent = None
            return None
        if self._must_catch_up:
            self._task = asyncio.create_task(self._catch_up(is_new=False), name="catch up")
            return None
        while batches := subscription.take(self._sources.size.limit_bytes):
            if batches := self._not_sent(batches):
                return Delivery(batches)
        return None

    def close(self) -> None:
        self._sources.hub.close(self._subscription)
        self._unsent.clear()
        if self._task is not None:
            self._task.cancel()
            self._task = None  # its traceback refers to this timeline. That must be no cycle (runtime/garbage.py)

    async def _catch_up(self, *, is_new: bool) -> None:
        """Send stored posts until the hub's queue has all others. Open first if new, or after a snapshot."""
        sources, subscription = self._sources, self._subscription
        try:
            if is_new:
                async with time_limit(None, sources.hold_seconds):
                    await sources.reads.barrier()
            elif subscription.admitted:
                self._collect()
            if not subscription.admitted:
                async with sources.turns:
                    await self._send(await self._open(is_new))
            while self._stored_index is not None:
                async with sources.turns:
                    await self._send(await self._read_page())
            if 0 < self._deletions_index < self._collected_index:
                async with sources.turns:
                    await self._send(await self._with_deletions([], self._collected_index))
            self._task = None
        except (CallFailed, NotServing) as e:
            self._unsent.append(Ended(e))
        except Exception:  # a bug must end only this timeline, as gRPC would end only one call
            log.exception("a timeline failed")
            failure = CallFailed(grpc.StatusCode.UNKNOWN, "FAILED", "this timeline failed; open it again")
            self._unsent.append(Ended(failure))
        subscription.on_news()

    async def _send(self, news: Sequence[News]) -> None:
        """Leave the news for `pull`. If they have posts, hold their bytes and wait until the stream has sent them."""
        self._unsent += news
        if size_bytes := sum(b.weight_bytes for one in news if isinstance(one, Delivery) for b in one.batches):
            with self._sources.queue.holding(size_bytes):
                sent = self._sent = asyncio.get_running_loop().create_future()
                self._subscription.on_news()
                await sent
        elif news:
            self._subscription.on_news()

    async def _open(self, is_new: bool) -> list[News]:
        """Check the client's token, read the first page, and join the hub. Raise CallFailed."""
        hub, subscription = self._sources.hub, self._subscription
        request = self._request if is_new else TimelineRequest(user=self._request.user, after_position=self._cursor)
        async with self._sources.queue.slot(may_refuse=is_new and self._sources.may_refuse) as characters:
            opening, active = await self._read_opening(request, characters)
        index = covered_index = opening.page.applied_index
        check_token(request.user, opening.token, self._proof)
        subscription.admit(self._proof, index)
        check_cursor(request.after_position, index)
        self._cursor, self._stored_index = opening.cursor, index
        if not request.until_now:
            hub.join(subscription, index, opening.authors)
            self._collect()
            # The hub may have received entries during the query. If none of them is by this user or a followed author,
            # the page also covers those entries, which saves a second query.
            following = subscription.following
            if following.index <= index and request.user not in active and active.isdisjoint(following.authors):
                covered_index = max(index, hub.index)
        news = list[News]()
        if request.backlog:
            news.append(Delivery([Batch(opening.backlog)] if opening.backlog else (), self._cursor))
        news += self._deliveries(opening.page.posts, covered_index, opening.page.complete)
        if request.deletions and not request.until_now:
            after_index = max(1, entry_of(request.after_position) - 1) if request.after_position else index
            self._deletions_index = min(request.deletions_cursor or after_index, index)
        news = await self._with_deletions(news, index, is_first=is_new and self._deletions_index > 0)
        return [Opened(), *news] if is_new else news

    async def _read_opening(self, request: TimelineRequest, characters: int) -> tuple[Opening, set[str]]:
        """Return the opening, and the users who were active during its query. Repeat it if the state is replaced."""
        sources, subscription = self._sources, self._subscription
        while True:
            following = subscription.following
            with_authors = not request.until_now and not following.known
            with sources.hub.active_users() as active:
                async with time_limit(None, sources.hold_seconds):
                    opening = await sources.reads.run(read_opening, request, characters, with_authors)
            if subscription.following is following:
                return opening, active

    async def _read_page(self) -> list[News]:
        sources, user = self._sources, self._request.user
        async with sources.queue.slot() as characters:
            page = await sources.reads.run(Lookups.timeline, user, self._cursor, self._page_posts, characters)
        news = self._deliveries(page.posts, page.applied_index, page.complete)
        return await self._with_deletions(news, page.applied_index)

    async def _with_deletions(self, news: list[News], last_index: int, *, is_first: bool = False) -> list[News]:
        """Add the unsent deletions up to `last_index` to the first message. `is_first`: always add their cursor."""
        sources, deleted = self._sources, list[tuple[int, str]]()
        if 0 < self._deletions_index < last_index:
            deleted = await sources.reads.run(Lookups.deletions, self._request.user, self._deletions_index, last_index)
            self._deletions_index = last_index
        if not deleted and not is_first:
            return news
        first = news[0] if news else Delivery()
        assert isinstance(first, Delivery)
        return [first._replace(deleted=deleted, deletions_cursor=self._deletions_index), *news[1:]]

    def _deliveries(self, posts: Sequence[StoredPost], applied_index: int, is_complete: bool) -> list[News]:
        """Move the cursor over a page of stored posts, and return its messages."""
        assert self._stored_index is not None
        self._page_posts = min(max(_MIN_PAGE_POSTS, 2 * len(posts)), _MAX_PAGE_POSTS)
        groups = [[batch] for batch in self._not_sent(split(posts, self._sources.size.limit_bytes))]
        if applied_index >= self._stored_index and (is_complete or self._cursor >= end_of(self._stored_index)):
            self._stored_index = None
            if is_complete:
                self._cursor = max(self._cursor, end_of(applied_index))
        request = self._request
        if request.until_now:
            if self._stored_index is None:
                return [*map(Delivery, groups), Ended()]
            return [Delivery(group, end_position=end_of(self._stored_index)) for group in groups]
        if self._stored_index is not None or not self._is_starting:
            return [*map(Delivery, groups)]
        self._is_starting = False
        # With `newest`, a client needs the cursor even if it has no post. Otherwise, it would ask the next master for
        # the newest posts again, and miss those in between (G4).
        cursor = self._cursor if request.newest and not request.backlog else 0
        last = Delivery(groups.pop() if groups else (), cursor, request.quiet)
        return [*map(Delivery, groups), *([last] if any(last) else [])]

    def _collect(self) -> None:
        """Let the hub queue all posts from here on."""
        self._subscription.collect()
        # The follows can come from a later index than the hub has reached. Up to that index, the hub may queue the
        # wrong posts, so those must come from SQLite.
        self._stored_index = self._collected_index = max(self._sources.hub.index, self._subscription.following.index)

    def _not_sent(self, batches: Iterable[Batch]) -> list[Batch]:
        """Return the posts after the cursor, and move the cursor to the last of them."""
        found: list[Batch] = []
        for batch in batches:
            if rest := batch.after(self._cursor):
                self._cursor = rest.last_position
                found.append(rest)
        return found
