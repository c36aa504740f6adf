"""Carry all timelines to a master on one stream (`Timelines` in sns.proto), which also has its heartbeats."""

import asyncio
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Self

import grpc
from grpc.aio import AioRpcError, Metadata

from tinysns.rpc import calls
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import Posts, TimelineNews, TimelineOrder, TimelineRequest

# Limit for the unread messages of one timeline. Beyond it, the timeline is closed, and its reader continues later from
# its cursor. A single message may be longer.
MAX_UNREAD_BYTES = 256 * 1024

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class OpenAgain(Exception):
    """The timeline was closed because it is read slowly, or belongs on another master. Open it from its cursor."""


class SharedTimelines:
    """The timelines of one channel. If their stream ends, each of them ends with an error.

    `on_message`: called for each message, with the seconds until the next one is due; 0 if the master does not say.
    """

    def __init__(self, channel: grpc.aio.Channel, tasks: Tasks, on_message: Callable[[float], None]) -> None:
        self.over = False
        """Whether the stream has ended. The next timeline then needs a new one, even if the channel is connected."""
        self.unknown = False
        """Whether the master runs a release without this kind of stream."""
        self._on_message = on_message
        self._open: dict[int, SharedTimeline] = {}
        self._last = 0
        self._orders = asyncio.Queue[TimelineOrder]()
        self._orders.put_nowait(TimelineOrder(heartbeats=True))
        self._call = calls.timelines(channel)()
        self._sending = tasks.start("send timeline orders", self._send())
        tasks.start("read timelines", self._read())

    def open(self, request: TimelineRequest, idle_seconds: float | None) -> "SharedTimeline":
        self._last += 1
        timeline = self._open[self._last] = SharedTimeline(self, self._last, idle_seconds)
        self._orders.put_nowait(TimelineOrder(timeline=self._last, open=request.SerializeToString()))
        return timeline

    def close(self, number: int) -> None:
        """Close a timeline. Do nothing if it has ended."""
        if self._open.pop(number, None) is not None:
            self._orders.put_nowait(TimelineOrder(timeline=number))

    def cancel(self) -> None:
        """End the stream and all timelines."""
        self._end("it does not answer")

    async def _send(self) -> None:
        # Not a request iterator: when one is cancelled, gRPC formats a traceback. That delays a failover by 1 to 3 ms.
        with suppress(AioRpcError, asyncio.InvalidStateError):  # the call has ended, and `_read` learns why
            while True:
                await self._call.write(await self._orders.get())

    async def _read(self) -> None:
        why = "the stream of all timelines has ended"
        try:
            async for news in self._call:
                self._on_message(news.heartbeat_ms / 1000)
                if timeline := self._open.get(news.timeline):
                    if news.HasField("end"):
                        del self._open[news.timeline]
                    timeline.take(news)
        except AioRpcError as e:
            self.unknown = e.code() is grpc.StatusCode.UNIMPLEMENTED
            why = e.details() or e.code().name
        finally:
            self._end(why)

    def _end(self, why: str) -> None:
        self.over = not self.unknown
        self._call.cancel()
        self._sending.cancel()
        for timeline in self._open.values():
            timeline.end(_error(grpc.StatusCode.UNAVAILABLE, why))
        self._open.clear()


class SharedTimeline:
    """One timeline on a shared stream. A single reader uses it like the call of a timeline with its own stream.

    `idle_seconds`: once the timeline has caught up, return an empty message after each such time without one. The
    master does not send these, so they cost it nothing.
    """

    def __init__(self, stream: SharedTimelines, number: int, idle_seconds: float | None) -> None:
        self._stream = stream
        self._number = number
        self._idle_seconds = idle_seconds
        self._has_caught_up = False
        self._unread = deque[bytes]()
        self._unread_bytes = 0
        self._end: BaseException | None = None  # raised after the unread messages
        self._reader: asyncio.Future[None] | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Posts:
        if not self._unread and self._end is None:
            await self._wait()
        if self._unread:
            posts = self._unread.popleft()
            self._unread_bytes -= len(posts)
            message = Posts.FromString(posts)
            self._has_caught_up |= message.caught_up
            return message
        if self._end is not None:
            raise self._end
        return Posts()

    def take(self, news: TimelineNews) -> None:
        """Process a message for this timeline."""
        if news.HasField("end"):
            code = _CODES.get(news.end.code, grpc.StatusCode.UNKNOWN)
            end = _error(code, news.end.sentence, news.end.status)
            self.end(end if code is not grpc.StatusCode.OK else StopAsyncIteration())
            return
        posts = news.posts
        if posts or not self._unread:  # heartbeats of older masters must not pile up
            self._unread.append(posts)
            self._unread_bytes += len(posts)
        if self._unread_bytes > MAX_UNREAD_BYTES and len(self._unread) > 1:
            self.reopen()
        self._wake()

    def reopen(self) -> None:
        """Close the timeline. After the unread messages, its reader gets OpenAgain."""
        self._stream.close(self._number)
        self.end(OpenAgain())

    def end(self, error: BaseException) -> None:
        """End the timeline: after the unread messages, its reader gets this error."""
        self._end = self._end or error
        self._wake()

    def cancel(self) -> bool:
        """Close the timeline. After the unread messages, its reader gets a CancelledError, as from a gRPC call."""
        self._stream.close(self._number)
        self.end(asyncio.CancelledError())
        return True

    async def _wait(self) -> None:
        loop = asyncio.get_running_loop()
        self._reader = loop.create_future()
        timer = loop.call_later(self._idle_seconds, self._wake) if self._idle_seconds and self._has_caught_up else None
        try:
            await self._reader
        finally:
            if timer is not None:
                timer.cancel()

    def _wake(self) -> None:
        if self._reader is not None and not self._reader.done():
            self._reader.set_result(None)


def _error(code: grpc.StatusCode, sentence: str, status: bytes = b"") -> AioRpcError:
    trailing = Metadata(("grpc-status-details-bin", status)) if status else Metadata()
    return AioRpcError(code, Metadata(), trailing, details=sentence)
