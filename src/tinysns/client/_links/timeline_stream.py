"""Carry all timelines to a master on one stream (`Timelines` in sns.proto), which also has its heartbeats."""

import asyncio
from collections import deque
from collections.abc import Callable

import grpc
from grpc.aio import AioRpcError, Metadata

from tinysns.client._links.stream import Failure, LinkLost, OpenAgain, Stream
from tinysns.rpc import calls
from tinysns.rpc.bearer import bearer
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import Posts, TimelineEnd, TimelineNews, TimelineOrder, TimelineRequest

# Limit for the unread messages of one timeline. Beyond it, the timeline is closed, and its consumer continues later
# from its cursor. A single message may be longer.
MAX_UNREAD_BYTES = 256 * 1024
# The longest usual message with stored posts, which masters of release 0.4.0 send.
PAGE_BYTES = 256 * 1024

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class TimelineStream(Stream[TimelineOrder, TimelineNews]):
    """If it ends, each of its timelines ends with an error.

    `token`: the stream's metadata.
    `on_message`: called for each message. For the first one of a timeline, it also gets the time of the request.
    """

    def __init__(
        self,
        channel: grpc.aio.Channel,
        tasks: Tasks,
        token: str,
        on_message: Callable[[TimelineNews, float | None], None],
    ) -> None:
        super().__init__(calls.timelines(channel)(metadata=bearer(token)), tasks, "timelines")
        self._on_message = on_message
        self._open: dict[int, OpenTimeline] = {}
        self.opening: dict[int, float] = {}
        """The timelines that wait for their first message, with the time of the request."""
        self.behind = set[int]()
        """The timelines that still get stored posts."""
        self._posts_bytes = 0  # of the last message with posts
        self._last = 0
        self._orders = deque[TimelineOrder]()
        self._order(TimelineOrder(heartbeats=True))

    @property
    def is_busy(self) -> bool:
        return bool(self._open)

    @property
    def awaited_bytes(self) -> int:
        """The size to expect of the next message."""
        if not self._open:
            return 0
        return max(self._posts_bytes, PAGE_BYTES if self.behind else 0)

    def open(self, request: TimelineRequest, *, is_counted: bool, is_pinned: bool) -> "OpenTimeline":
        self._last += 1
        timeline = self._open[self._last] = OpenTimeline(self, self._last, is_pinned=is_pinned)
        self.opening[self._last] = asyncio.get_running_loop().time()
        self.behind.add(self._last)
        raw = request.SerializeToString()
        self._order(TimelineOrder(timeline=self._last, open=raw, is_counted_elsewhere=not is_counted))
        return timeline

    def close(self, number: int) -> None:
        """Close a timeline. Do nothing if it has ended."""
        self.opening.pop(number, None)
        self.behind.discard(number)
        if self._open.pop(number, None) is not None:
            self._order(TimelineOrder(timeline=number))

    def evict(self, error: LinkLost) -> None:
        """End the timelines that any master can serve."""
        leaving = [timeline for timeline in self._open.values() if not timeline.is_pinned]
        if leaving and len(leaving) == len(self._open):
            return self.end(error)  # this needs no order for each one
        for timeline in leaving:
            timeline.end(str(error))
            timeline.close()

    def _order(self, order: TimelineOrder) -> None:
        self._orders.append(order)
        self._send_soon()

    def _next_message(self) -> TimelineOrder | None:
        return self._orders.popleft() if self._orders else None

    def _received(self, message: TimelineNews) -> None:
        self._on_message(message, self.opening.pop(message.timeline, None))
        if timeline := self._open.get(message.timeline):
            if message.HasField("end"):
                self._open.pop(message.timeline).end(message.end)
            else:
                posts = message.posts
                self._posts_bytes = len(posts)
                timeline.take(posts)

    def _ended(self, error: Failure) -> None:
        end: TimelineEnd | str = str(error)
        if isinstance(error, AioRpcError):  # only an old release is a reason to try no other master
            code = error.code() if error.code() is grpc.StatusCode.UNIMPLEMENTED else grpc.StatusCode.UNAVAILABLE
            end = TimelineEnd(code=code.value[0], sentence=error.details() or error.code().name)
        for timeline in self._open.values():
            timeline.end(end)
        self._open.clear()
        self.opening.clear()


class OpenTimeline:
    """One timeline on its stream, for a single consumer. `is_pinned`: whether its caller has chosen the masters."""

    def __init__(self, stream: TimelineStream, number: int, *, is_pinned: bool) -> None:
        self.is_pinned = is_pinned
        self._stream, self._number = stream, number
        self._unread = deque[bytes]()
        self._unread_bytes = 0
        # Not an exception: a stored one would form a cycle with its traceback (runtime/garbage.py).
        self._end: TimelineEnd | str | None = None
        self._waiter: asyncio.Future[None] | None = None

    async def next(self, idle_seconds: float | None) -> Posts | None:
        """Return the next message, an empty one after `idle_seconds`, or None after the last one of a history.

        Raise OpenAgain or one of FAILURES.
        """
        if not self._unread and self._end is None:
            loop = asyncio.get_running_loop()
            self._waiter = loop.create_future()
            timer = loop.call_later(idle_seconds, self._wake) if idle_seconds else None
            try:
                await self._waiter
            finally:
                if timer is not None:
                    timer.cancel()
        if self._unread:
            self._unread_bytes -= len(self._unread[0])
            posts = Posts.FromString(self._unread.popleft())
            if posts.caught_up:
                self._stream.behind.discard(self._number)
            return posts
        if (end := self._end) is None:
            return Posts()
        if isinstance(end, str):
            raise LinkLost(end) if end else OpenAgain()
        if end.code:
            trailing = Metadata(("grpc-status-details-bin", end.status)) if end.status else Metadata()
            raise AioRpcError(_CODES.get(end.code, grpc.StatusCode.UNKNOWN), Metadata(), trailing, end.sentence)
        return None

    def take(self, posts: bytes) -> None:
        self._unread.append(posts)
        self._unread_bytes += len(posts)
        if self._unread_bytes > MAX_UNREAD_BYTES and len(self._unread) > 1:
            self.close()
        self._wake()

    def close(self) -> None:
        """Close the timeline. After the unread messages, its consumer gets OpenAgain."""
        self._stream.close(self._number)
        self.end("")

    def end(self, end: TimelineEnd | str) -> None:
        """`end`: the status from the master, or the text for LinkLost."""
        if self._end is None:
            self._end = end
            self._wake()

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)
