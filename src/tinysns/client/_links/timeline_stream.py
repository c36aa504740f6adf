"""Carry all timelines to a master on one stream (`Timelines` in sns.proto), which also has its heartbeats."""

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Protocol, TypeAlias

import grpc
from grpc.aio import AioRpcError, Metadata

from tinysns.client._links.stream import Failure, LinkLost, OpenAgain, Stream
from tinysns.client.errors import Definite
from tinysns.rpc import calls
from tinysns.rpc.bearer import bearer
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import Posts, TimelineEnd, TimelineNews, TimelineOrder, TimelineRequest

# The longest typical message with stored posts.
PAGE_BYTES = 256 * 1024
# Timelines share messages of 4 KiB on a slow line, and four masters may send theirs at the same time.
_MAX_SHARED_BYTES = 16 * 1024
_SHARED_BYTES_PER_TIMELINE = 1024
_MAX_ORDERS_BYTES = 1024  # of those that share a message: one packet

_CODES = {code.value[0]: code for code in grpc.StatusCode}

End: TypeAlias = Failure | OpenAgain | Definite | None
"""Why a timeline has left its stream. Definite: the client stops. None: a history is complete."""


class Receiver(Protocol):
    """Gets the messages of one timeline as they arrive, and then its end."""

    def on_message(self, timeline: "OpenTimeline", raw: bytes, message: Posts) -> None:
        """`message`: the parsed `raw`. Do not change it: other timelines share it."""

    def on_end(self, end: End) -> None: ...


class TimelineStream(Stream[TimelineOrder, TimelineNews]):
    """If it ends, each of its timelines ends with an error.

    `token`: the stream's metadata.
    `on_message`: called for each message, and for the first news of each timeline, with the time of its request.
    """

    def __init__(
        self,
        channel: grpc.aio.Channel,
        tasks: Tasks,
        token: str,
        on_message: Callable[[TimelineNews, float | None], None],
    ) -> None:
        super().__init__(partial(calls.timelines(channel), metadata=bearer(token)), tasks, "timelines")
        self._on_message = on_message
        self._open: dict[int, OpenTimeline] = {}
        self.opening: dict[int, float] = {}
        """The timelines that wait for their first message, with the time of the request."""
        self.behind = set[int]()
        """The timelines that still get stored posts."""
        self._posts_bytes = 0  # of the last message with posts
        self._last = 0
        self._orders = deque[TimelineOrder]()
        self._max_more_orders = 0  # until the master has named its limit
        self._order(TimelineOrder(heartbeats=True, shared_messages=True))

    @property
    def is_busy(self) -> bool:
        return bool(self._open)

    @property
    def awaited_bytes(self) -> int:
        """The size to expect of the next message."""
        if not self._open:
            return 0
        shared_bytes = min((len(self._open) - 1) * _SHARED_BYTES_PER_TIMELINE, _MAX_SHARED_BYTES)
        return max(self._posts_bytes, PAGE_BYTES if self.behind else shared_bytes)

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
            timeline.end(error)
            timeline.close()

    def _order(self, order: TimelineOrder) -> None:
        self._orders.append(order)
        self._send_soon()

    def _next_message(self) -> TimelineOrder | None:
        if not self._orders:
            return None
        message = self._orders.popleft()
        room_bytes = _MAX_ORDERS_BYTES - message.ByteSize()
        while self._orders and len(message.more) < self._max_more_orders:
            room_bytes -= self._orders[0].ByteSize()
            if room_bytes < 0:
                break
            message.more.append(self._orders.popleft())
        return message

    def _received(self, message: TimelineNews) -> None:
        self._on_message(message, self.opening.pop(message.timeline, None))
        self._max_more_orders = self._max_more_orders or message.max_more_orders
        posts_bytes = 0
        raw, posts = b"", Posts()  # followers of one author get equal bytes, which are parsed once
        for news in (message, *message.more):
            if self.opening and news.timeline in self.opening:
                news.heartbeat_ms = message.heartbeat_ms
                self._on_message(news, self.opening.pop(news.timeline))
            if (received := news.posts) != raw:
                raw, posts = received, Posts.FromString(received)
            posts_bytes += len(raw)
            self._pass_on(news, raw, posts)
        self._posts_bytes = posts_bytes or self._posts_bytes

    def _pass_on(self, news: TimelineNews, raw: bytes, posts: Posts) -> None:
        """Pass news to their timeline, unless it is closed."""
        if timeline := self._open.get(news.timeline):
            if not raw and news.HasField("end"):
                self._open.pop(news.timeline).end(_error_of(news.end))
            elif timeline.receiver is not None:
                timeline.receiver.on_message(timeline, raw, posts)

    def _ended(self, error: Failure) -> None:
        if isinstance(error, AioRpcError):  # only an old release is a reason to try no other master
            code = error.code() if error.code() is grpc.StatusCode.UNIMPLEMENTED else grpc.StatusCode.UNAVAILABLE
            error = AioRpcError(code, Metadata(), Metadata(), error.details() or error.code().name)
        for timeline in self._open.values():
            timeline.end(Definite("the client was closed before the answer") if self.is_stopped else error)
        self._open.clear()
        self.opening.clear()


class OpenTimeline:
    """One timeline on its stream. `is_pinned`: whether its caller has chosen the masters."""

    def __init__(self, stream: TimelineStream, number: int, *, is_pinned: bool) -> None:
        self.is_pinned = is_pinned
        self.receiver: Receiver | None = None
        """Set it before the next turn of the loop."""
        self._stream = stream
        self._number = number

    def note_caught_up(self) -> None:
        self._stream.behind.discard(self._number)

    def drop_receiver(self) -> None:
        self.receiver = None

    def close(self) -> None:
        """Leave the stream. The receiver gets OpenAgain."""
        self._stream.close(self._number)
        self.end(OpenAgain())

    def end(self, end: End) -> None:
        if (receiver := self.receiver) is not None:
            self.drop_receiver()
            receiver.on_end(end)


def _error_of(end: TimelineEnd) -> AioRpcError | None:
    if not end.code:
        return None
    trailing = Metadata(("grpc-status-details-bin", end.status)) if end.status else Metadata()
    return AioRpcError(_CODES.get(end.code, grpc.StatusCode.UNKNOWN), Metadata(), trailing, end.sentence)
