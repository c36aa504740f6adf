"""The timelines of one stream. The task that writes the stream pulls from those that are ready, in turns.

    with timelines.feed(hold_seconds) as feed:
        feed.open(1, request, proof)
        while True:
            await send(serialise(await feed.next()))

The next call of `next` means that the stream has taken the last news. So a slow client stops its own queries. Until
that call, the budget counts the serialised message. Keep only that while you send, and nothing while you wait for news.

A task for each timeline would instead hold its page while it waits for the stream. A timeline of the library that has
caught up has no task and no timer. Only one that asks for its own heartbeats (`heartbeat_ms`) has a timer.
"""

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial

import grpc

from tinysns.rpc.failures import CallFailed
from tinysns.runtime.alarm import Alarm
from tinysns.runtime.limiter import Deadline
from tinysns.runtime.waker import Waker
from tinysns.service.counters import Counters
from tinysns.service.reads.load import MAX_RUNNING
from tinysns.service.reads.queries import Queries
from tinysns.service.requests import Method, Result, result_of
from tinysns.service.timelines import read_queue
from tinysns.service.timelines.hub import Hub
from tinysns.service.timelines.message_size import MessageSize
from tinysns.service.timelines.news import Delivery, Ended, News
from tinysns.service.timelines.timeline import Sources, Timeline
from tinysns.wire.v1.sns_pb2 import TimelineRequest

# Open timelines on a master, and on one stream. One more fails with RESOURCE_EXHAUSTED. If the master is full, the
# client library opens it on another one.
MAX_TIMELINES = 100_000
MAX_STREAM_TIMELINES = 50_000
MAX_BACKLOG_POSTS = 50  # a request for more is rejected: a backlog is one message, however long its posts are
_MESSAGE_COPIES = 2  # while a stream takes a message: ours, and that of gRPC
# News share a message only up to this part of its limit, because the first of them waits until the last has arrived.
# After a pause, that is 0.13 s at 256 kbit/s. On a fast line, it is a few milliseconds of work for each side.
_SHARED_PART = 1 / 4
_MIN_NEWS_BYTES = 96  # the weight of news without items
_MIN_HEARTBEAT_MS = 20  # with shorter intervals, hundreds of streams would take most of a master's time


class Timelines:
    """What the feeds of a master share."""

    def __init__(self, hub: Hub, reads: Queries, counters: Counters) -> None:
        self.hub, self.reads, self.counters = hub, reads, counters
        self.queue, self.waker = read_queue.ReadQueue(hub.budget, reads.load), Waker()
        self.count = 0  # of the open timelines in all feeds
        self.beating = dict[Feed, bool]()  # the feeds with heartbeats, and whether this master counts their client
        self.cluster_clients: Callable[[], int] = lambda: 0

    @contextmanager
    def feed(self, hold_seconds: float | None, *, may_refuse: bool = True) -> Iterator["Feed"]:
        """Return a feed, and close its timelines at the end of the block. Sources describes the parameters."""
        turns = asyncio.Semaphore(MAX_RUNNING)
        size = MessageSize(asyncio.get_running_loop().time)
        feed = Feed(self, Sources(self.hub, self.reads, self.queue, turns, size, hold_seconds, may_refuse))
        try:
            yield feed
        finally:
            feed.close_all()


@dataclass(slots=True)
class _Open:
    timeline: Timeline
    is_live: bool  # a history is no load for routers to balance
    requested_at: float | None  # None after its first news
    heartbeat_seconds: float = 0.0
    heartbeat: Alarm | None = None
    is_heartbeat_due: bool = False


class Feed:
    """Timelines by a number that the caller chooses. An `Ended` timeline is closed."""

    def __init__(self, timelines: Timelines, sources: Sources) -> None:
        self._shared, self._sources = timelines, sources
        self._budget = timelines.hub.budget
        self._loop = asyncio.get_running_loop()
        self._open: dict[int, _Open] = {}
        self.numbers = self._open.keys()
        self._ready = OrderedDict[int, None]()
        self._put = deque[tuple[int, News]]()
        self._sleep: asyncio.Future[None] | None = None  # on which `next` waits, until there is a reason to wake
        self._sending_bytes = 0  # the memory of the message that the stream is taking

    def open(self, number: int, request: TimelineRequest, proof: bytes, limit_seconds: float | None = None) -> None:
        """Open a timeline, which includes all posts that were acknowledged before this call. Raise CallFailed.

        `limit_seconds`: the deadline of its call. A live timeline without a time limit waits out an overload.
        """
        try:
            self._check(request)
        except CallFailed as e:
            self._shared.counters.requests.record(_method(is_live=not request.until_now), result_of(e))
            raise
        limit_seconds = request.open_within_ms / 1000 or limit_seconds
        deadline = Deadline.after(limit_seconds) if request.until_now or limit_seconds is not None else None
        timeline = Timeline(self._sources, request, proof, deadline, partial(self._wake, number))
        opened = self._open[number] = _Open(timeline, not request.until_now, self._loop.time())
        if request.heartbeat_ms and not request.quiet and opened.is_live:
            opened.heartbeat_seconds = max(request.heartbeat_ms, _MIN_HEARTBEAT_MS) / 1000
            opened.heartbeat = Alarm(partial(self._beat, number))
        self._shared.count += 1
        if opened.is_live:
            self._shared.counters.add_streams(1)

    def close(self, number: int) -> None:
        """Close a timeline. Do nothing if it has ended."""
        if (opened := self._open.pop(number, None)) is None:
            return
        self._ready.pop(number, None)
        if opened.requested_at is not None:
            self._record_opening(opened, Result.CANCELLED)
        opened.timeline.close()
        if opened.heartbeat is not None:
            opened.heartbeat.close()
        self._shared.count -= 1
        if opened.is_live:
            self._shared.counters.add_streams(-1)

    def close_all(self) -> None:
        for number in [*self.numbers]:
            self.close(number)
        self._end_message()

    def put(self, number: int, news: News) -> None:
        """Let `next` return these news first. `number` is not that of an open timeline."""
        self._put.append((number, news))
        self._wake()

    async def next(self) -> tuple[int, News]:
        """Wait for the next news, and return them with the number of their timeline."""
        self._end_message()
        while not self._put:
            if not self._ready:
                self._sleep = self._loop.create_future()
                await self._sleep
                continue
            number = next(iter(self._ready))
            if (news := self._pull(number)) is not None:
                if isinstance(news, Delivery):
                    self._add_to_message(news.weight_bytes)
                return number, news
        return self._put.popleft()

    def more(self) -> list[tuple[int, News]]:
        """Return the news that are ready, as far as they fit into one message with the last result of `next`."""
        if not self._ready:
            return []
        room_bytes = int(_SHARED_PART * self._sources.message_limit_bytes) - self._sending_bytes // _MESSAGE_COPIES
        taken = []
        taken_bytes = 0
        while self._ready:
            number = next(iter(self._ready))
            weight_bytes = max(self._open[number].timeline.next_weight_bytes, _MIN_NEWS_BYTES)
            if taken_bytes + weight_bytes > room_bytes:
                break  # it keeps its turn
            if (news := self._pull(number)) is not None:
                taken.append((number, news))
                taken_bytes += weight_bytes
        self._add_to_message(taken_bytes)
        return taken

    def _pull(self, number: int) -> News | None:
        """Give a ready timeline its turn."""
        del self._ready[number]
        opened = self._open[number]
        news = opened.timeline.pull()
        if opened.requested_at is not None and news is not None:
            self._record_opening(opened, result_of(news.error if isinstance(news, Ended) else None))
        if news is None:
            if not opened.is_heartbeat_due or opened.timeline.is_behind:
                return None  # clients would take a heartbeat for the end of the stored posts
            news = Delivery()
        elif isinstance(news, Delivery):
            self._shared.counters.posts_delivered += news.post_count
        elif isinstance(news, Ended):
            self.close(number)
            return news
        if opened.timeline.has_news:
            self._ready[number] = None
        if opened.heartbeat is not None:
            opened.is_heartbeat_due = False
            opened.heartbeat.set(opened.heartbeat_seconds)
        return news

    def _record_opening(self, opened: _Open, result: Result) -> None:
        assert opened.requested_at is not None
        seconds = self._loop.time() - opened.requested_at
        self._shared.counters.requests.record(_method(is_live=opened.is_live), result, seconds)
        opened.requested_at = None

    def _add_to_message(self, weight_bytes: int) -> None:
        self._sources.size.note_sent(weight_bytes)
        self._sending_bytes += _MESSAGE_COPIES * weight_bytes
        self._budget.held_bytes += _MESSAGE_COPIES * weight_bytes

    def _end_message(self) -> None:
        self._budget.held_bytes -= self._sending_bytes
        self._sending_bytes = 0

    def _wake(self, number: int | None = None) -> None:
        """End the sleep of `next`. `number`: a timeline that is ready."""
        if number is not None:
            self._ready[number] = None
        if self._sleep is not None:
            self._shared.waker.wake(self._sleep)
            self._sleep = None

    def _beat(self, number: int) -> None:
        self._open[number].is_heartbeat_due = True
        self._wake(number)

    def _check(self, request: TimelineRequest) -> None:
        if request.backlog and request.newest > MAX_BACKLOG_POSTS:
            sentence = f"a backlog has {MAX_BACKLOG_POSTS} posts at most, not {request.newest}; or turn `backlog` off"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "LONG_BACKLOG", sentence)
        if len(self._open) >= MAX_STREAM_TIMELINES:
            sentence = f"{MAX_STREAM_TIMELINES} timelines are open on this stream; open this one on another"
            raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_TIMELINES", sentence)
        if self._shared.count >= MAX_TIMELINES:
            sentence = f"{MAX_TIMELINES} timelines are open on this master; open this one on another"
            raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_TIMELINES", sentence)


def _method(*, is_live: bool) -> Method:
    return Method.TIMELINE if is_live else Method.HISTORY
