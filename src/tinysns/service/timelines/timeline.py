"""One timeline: all posts by the authors that a user follows, after a cursor, in log order, without gaps or duplicates.

Terms:

- An *item* is a batch of posts, or the deletion of a post (batches.py). An *index* is that of a log entry.
- *Stored* items come from SQLite, in *pages* (opening.py).
- *Live* items come from the *hub* (hub.py), which queues them in the timeline's *subscription*.
- The *progress* says which items the timeline has handled (progress.py). It skips an item that comes both ways.
- The *seam* is the index at which the two sources meet.

Invariant: while the hub queues items, each one after the progress is queued, or has an index up to the seam.

So a timeline reads pages until it has reached the seam, and then takes items from its queue:

    STARTING --seam reached--> LIVE --queue dropped--> CATCHING_UP
                                 ^-----seam reached--------'

A task reads the pages. It reads the next one only after the stream has sent the last one. A live timeline has no task.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import partial
from typing import TypeAlias

import grpc

from tinysns.replication.interface import NotServing
from tinysns.rpc.budget import claim_for_replies
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.room import Claim, NoRoom
from tinysns.runtime.limiter import Deadline
from tinysns.service.call_limits import time_limit
from tinysns.service.reads.admission import check_cursor, check_token
from tinysns.service.reads.queries import Queries
from tinysns.service.reads.query_runner import Lane, LongQuery
from tinysns.service.timelines import framing, message_size
from tinysns.service.timelines.batches import size_of
from tinysns.service.timelines.hub import Activity, Hub
from tinysns.service.timelines.news import Delivery, Ended, News, Opened
from tinysns.service.timelines.opening import FIRST_PAGE_POSTS, Opening, TimelinePage, read_opening
from tinysns.service.timelines.progress import Progress, wants_deletions
from tinysns.service.timelines.read_queue import PageReader, ReadQueue
from tinysns.storage.schema import FOREVER
from tinysns.wire.v1.sns_pb2 import TimelineRequest

log = logging.getLogger(__name__)

# A page can have twice as many posts as the one before. So short posts need few queries. Long posts end a page early.
# The next page is then small, and reads few posts in vain.
_MAX_PAGE_POSTS = 512
_MIN_PAGE_POSTS = 8

_Read: TypeAlias = Callable[[Lane, Claim], Awaitable[Sequence[News]]]
"""Claims the room for its news before it changes anything. Raises NoRoom."""


class State(Enum):
    STARTING = auto()
    """The task opens the timeline, and reads the items from before the opening."""
    LIVE = auto()
    """The stream takes items from the hub's queue."""
    CATCHING_UP = auto()
    """The task reads the items of a dropped queue. That queue was too long, or a snapshot has replaced the state."""
    ENDED = auto()
    """No further news arise: the task has failed, or a request with `until_now` has reached the seam."""


@dataclass(frozen=True, slots=True)
class Sources:
    """The objects and limits that all timelines of one stream share.

    `turns`: limits the pages that wait for this stream. `long_turn`: allows one more, from a long query.
    `hold_seconds`: the limit for each step of an opening; None: there is none.
    `may_refuse`: whether the client can return later. Otherwise, a timeline waits even if many others are opening.
    """

    hub: Hub
    reads: Queries
    queue: ReadQueue
    turns: asyncio.Semaphore
    size: message_size.MessageSize
    hold_seconds: float | None
    may_refuse: bool
    long_turn: asyncio.Lock = field(default_factory=asyncio.Lock)

    @property
    def message_limit_bytes(self) -> int:
        return self.size.limit_bytes if self.hub.budget.free_bytes > 0 else message_size.MIN_BYTES


class Timeline:
    """One open timeline, from which its stream pulls news.

    Call `pull` after each call of `on_news`. Send the result, and pull again while `has_news`. End with `close`.

    `proof`: the SHA-256 of the client's token. `deadline`: for its opening; None: an overload does not refuse it.
    """

    def __init__(
        self,
        sources: Sources,
        request: TimelineRequest,
        proof: bytes,
        deadline: Deadline | None,
        on_news: Callable[[], None],
    ) -> None:
        self._sources = sources
        self._request = request
        self._proof = proof
        self._deadline = deadline
        self._subscription = sources.hub.open(request.user, wants_deletions(request), on_news)
        self._state = State.STARTING
        self._progress = Progress()
        self._seam_index = 0
        self._has_reached_seam = False
        self._needs_cursors = False  # when it has caught up, because a resumption from its last post is slow or fails
        self._page_posts = FIRST_PAGE_POSTS  # the limit of the next page
        self._unsent = deque[News]()  # from the task, for `pull`
        self._sent: asyncio.Future[None] | None = None  # the task waits on this until the stream has sent `_unsent`
        self._task: asyncio.Task[None] | None = asyncio.create_task(self._run(), name="open timeline")

    # -- called by the stream ------------------------------------------------------------------------------------------

    @property
    def has_news(self) -> bool:
        """Whether `pull` has work. That includes a dropped queue, for which the hub calls `on_news` only once."""
        subscription = self._subscription
        has_live_news = subscription.queued_bytes or subscription.passed_index
        return bool(self._unsent or self._sent or has_live_news) or not subscription.collecting

    @property
    def is_behind(self) -> bool:
        return self._state is not State.LIVE

    @property
    def next_weight_bytes(self) -> int:
        """The most that the result of the next `pull` weighs."""
        if self._unsent:
            news = self._unsent[0]
            return news.weight_bytes if isinstance(news, Delivery) else 0
        return self._subscription.queued_bytes

    def pull(self) -> News | None:
        """Return the next news, or None if there is none at the moment."""
        if self._subscription.ended:
            return Ended(NotServing(self._subscription.ended))
        if self._unsent:
            return self._unsent.popleft()
        if self._state is State.LIVE:
            return self._pull_live()
        if self._sent is not None:
            self._sent.set_result(None)
            self._sent = None
        return None

    def close(self) -> None:
        self._sources.hub.close(self._subscription)
        self._unsent.clear()
        if self._task is not None:
            self._task.cancel()
            self._task = None  # its traceback refers to this timeline. That must be no cycle (runtime/garbage.py)

    def _pull_live(self) -> Delivery | None:
        subscription = self._subscription
        if not subscription.collecting:
            self._become_catching_up()
            return None
        while subscription.queue:
            is_short = subscription.queued_bytes <= message_size.MIN_BYTES  # then it fits any limit
            taken = subscription.take(message_size.MIN_BYTES if is_short else self._sources.message_limit_bytes)
            whole_index = self._sources.hub.whole_index(subscription, taken) if taken.deleted else FOREVER
            if delivery := self._progress.deliver(taken, whole_index):
                return delivery
        if subscription.passed_index:
            self._progress.pass_entries(subscription.passed_index)
            subscription.passed_index = 0
            return framing.with_cursors([], self._progress)[0]
        return None

    # -- changes of the state ------------------------------------------------------------------------------------------

    def _become_catching_up(self) -> None:
        self._state = State.CATCHING_UP
        self._has_reached_seam = False
        self._task = asyncio.create_task(self._run(), name="catch up")

    def _become_ended(self, error: CallFailed | NotServing | None = None) -> None:
        self._state = State.ENDED
        self._unsent.append(Ended(error))

    async def _run(self) -> None:
        """Do the work of STARTING or CATCHING_UP, and leave that state."""
        try:
            await self._send_stored()
        except (CallFailed, NotServing) as e:
            self._become_ended(e.with_traceback(None))  # its frames would keep a page, outside the budget
        except Exception:  # a bug must end only this timeline, as gRPC would end only one call
            log.exception("a timeline failed")
            self._become_ended(CallFailed(grpc.StatusCode.UNKNOWN, "FAILED", "this timeline failed; open it again"))
        else:
            if self._request.until_now:
                self._become_ended()
            else:
                self._state = State.LIVE
        self._task = None
        self._subscription.on_news()

    # -- the task ------------------------------------------------------------------------------------------------------

    async def _send_stored(self) -> None:
        """Set the seam, and send the stored items up to it."""
        sources = self._sources
        if self._state is State.STARTING:
            async with time_limit(None, sources.hold_seconds):
                await sources.reads.barrier()
            if self._deadline is not None:  # the wait for the barrier is no queue delay
                self._deadline = Deadline.after(self._deadline.left_seconds)
        if self._subscription.admitted:
            self._seam_index = sources.hub.collect(self._subscription)
        else:  # the timeline is new, or a snapshot may have changed the token and the follows
            await self._take_turn(self._open, Lane.SHORT)
        with closing(PageReader(sources.queue, sources.reads, self._request.user)) as reader:
            while not self._has_reached_seam:
                await self._take_turn(partial(self._read_page, reader), reader.next_lane)

    async def _take_turn(self, read: _Read, lane: Lane) -> None:
        """Read news and send them. A query that proves long releases its turn, and waits for the long one."""
        if lane is Lane.SHORT:
            with suppress(LongQuery):
                async with self._sources.turns:
                    await self._read_and_send(read, Lane.SHORT)
                return
        async with self._sources.long_turn:
            await self._read_and_send(read, Lane.LONG)

    async def _read_and_send(self, read: _Read, lane: Lane) -> None:
        claim = claim_for_replies()
        try:
            while True:
                try:
                    news = await read(lane, claim)
                except NoRoom as e:
                    size_bytes = e.size_bytes
                else:
                    return await self._send(news)
                await claim.wait_for(size_bytes)
        finally:
            claim.set(0)

    async def _send(self, news: Sequence[News]) -> None:
        """Leave the news for `pull`. If they have items, count their memory and wait until the stream has sent them."""
        self._unsent += news
        if news:
            self._subscription.on_news()
        if size_bytes := sum(item.memory_bytes for one in news if isinstance(one, Delivery) for item in one.items):
            with self._sources.hub.budget.holding(size_bytes):
                self._sent = asyncio.get_running_loop().create_future()
                await self._sent

    async def _open(self, lane: Lane, claim: Claim) -> Sequence[News]:
        """Check the client's token and cursor, set the seam, and return the first page's news. Raise CallFailed."""
        request = self._request
        opening, activity = await self._read_opening(lane)
        check_token(request.user, opening.token, self._proof)
        claim.require(opening.page.memory_bytes + (size_of(opening.backlog).memory_bytes if opening.backlog else 0))
        self._subscription.admit(self._proof, opening.index)
        check_cursor(request.after_position, opening.index)
        self._progress = opening.progress
        self._needs_cursors = opening.has_forgotten_deletions
        if request.until_now:
            self._seam_index = opening.index
            page = opening.page
        else:
            page = self._join_hub(opening, activity)
        if self._state is State.CATCHING_UP:
            return self._messages(page)

        start_position = self._progress.position
        messages = self._messages(page)
        if request.backlog:
            messages = framing.with_backlog(messages, opening.backlog, start_position)
        if wants_deletions(request):
            messages = framing.with_start(messages, request, start_position, self._progress.deletions_cursor)
        return [Opened(), *messages]

    def _join_hub(self, opening: Opening, activity: Activity) -> TimelinePage:
        """Let the hub queue items, and set the seam. Return the first page."""
        hub = self._sources.hub
        if opening.follows is not None:
            hub.join(self._subscription, opening.index, opening.follows, activity)
        self._seam_index = max(hub.collect(self._subscription), opening.index)
        # The hub may have received entries during the query. If none of them concerns this user, a page that reaches
        # the opening also reaches the seam. That saves a second query.
        following = self._subscription.following
        reaches_opening = opening.page.whole_index == opening.index
        if reaches_opening and following.index <= opening.index and not activity.concerns(following):
            return replace(opening.page, whole_index=self._seam_index)
        return opening.page

    def _messages(self, page: TimelinePage) -> list[Delivery]:
        """Move the progress over a page, and return its messages."""
        self._page_posts = min(max(_MIN_PAGE_POSTS, 2 * len(page.posts)), _MAX_PAGE_POSTS)
        self._has_reached_seam = page.whole_index >= self._seam_index
        messages = framing.of_page(page, self._progress, self._sources.message_limit_bytes)
        if self._request.until_now:
            return messages if self._has_reached_seam else framing.with_end_position(messages, self._seam_index)
        self._needs_cursors |= bool(page.deletions)
        if self._needs_cursors and self._has_reached_seam:
            messages = framing.with_cursors(messages, self._progress)
        if self._state is State.STARTING and self._has_reached_seam:
            return framing.with_caught_up(messages, self._request, self._progress.position)
        return messages

    async def _read_opening(self, lane: Lane) -> tuple[Opening, Activity]:
        """Return the opening, and what the hub received during its query."""
        sources = self._sources
        is_new = self._state is State.STARTING
        progress = None if is_new else self._progress
        may_return_later = is_new and sources.may_refuse and not self._request.open_within_ms
        slot = sources.queue.lanes[lane].slot(self._deadline if is_new else None, may_refuse=may_return_later)
        async with slot as max_bytes:
            while True:
                following = self._subscription.following
                with_follows = not self._request.until_now and not following.known
                with sources.hub.activity() as activity:
                    async with time_limit(None, sources.hold_seconds):
                        opening = await sources.reads.run_in(
                            lane, read_opening, self._request, progress, max_bytes, with_follows
                        )
                if self._subscription.following is following:  # otherwise, a snapshot has replaced the state
                    return opening, activity

    async def _read_page(self, reader: PageReader, lane: Lane, claim: Claim) -> Sequence[News]:
        return self._messages(await reader.read(lane, self._progress, self._page_posts, claim))
