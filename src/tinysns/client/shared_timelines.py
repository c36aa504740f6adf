"""Carry many timelines on one stream to a master, for processes that have thousands (`Timelines` in sns.proto)."""

import asyncio
from collections.abc import AsyncIterator
from typing import Self

import grpc
from grpc.aio import AioRpcError, Metadata

from tinysns.client import calls
from tinysns.wire.v1.sns_pb2 import Posts, TimelineNews, TimelineOrder, TimelineRequest

# Limit for the unread messages of one timeline. Beyond it, the timeline is closed, and its reader continues later from
# its cursor. A single message may be longer.
MAX_UNREAD_BYTES = 256 * 1024

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class SharedTimelines:
    """The timelines of one channel. If their stream ends, each of them ends with an error."""

    def __init__(self, channel: grpc.aio.Channel) -> None:
        self.channel = channel
        self.over = False
        """Whether the stream has ended. The next timeline then needs a new one, even if the channel is connected."""
        self.unknown = False
        """Whether the master runs a release without this kind of stream."""
        self._open: dict[int, SharedTimeline] = {}
        self._last = 0
        self._orders = asyncio.Queue[TimelineOrder | None]()
        self._reading = asyncio.get_running_loop().create_task(self._read(), name="shared timelines")

    def open(self, request: TimelineRequest) -> "SharedTimeline":
        self._last += 1
        timeline = self._open[self._last] = SharedTimeline(self, self._last)
        self._orders.put_nowait(TimelineOrder(timeline=self._last, open=request.SerializeToString()))
        return timeline

    def close(self, number: int) -> None:
        """Close a timeline. Do nothing if it has ended."""
        if self._open.pop(number, None) is not None:
            self._orders.put_nowait(TimelineOrder(timeline=number))

    async def _read(self) -> None:
        why = "the stream of all timelines has ended"
        try:
            async for news in calls.timelines(self.channel)(self._all_orders()):
                if timeline := self._open.get(news.timeline):
                    if news.HasField("end"):
                        del self._open[news.timeline]
                    timeline.take(news)
        except AioRpcError as e:
            self.unknown = e.code() is grpc.StatusCode.UNIMPLEMENTED
            why = e.details() or e.code().name
        except asyncio.CancelledError:  # the channel was closed
            pass
        finally:
            self.over = not self.unknown
            self._orders.put_nowait(None)  # otherwise, gRPC waits for the next order forever
            for timeline in self._open.values():
                timeline.end(_error(grpc.StatusCode.UNAVAILABLE, why))
            self._open.clear()

    async def _all_orders(self) -> AsyncIterator[TimelineOrder]:
        while (order := await self._orders.get()) is not None:
            yield order


class SharedTimeline:
    """One timeline on a shared stream. A single reader uses it like the call of a timeline with its own stream."""

    def __init__(self, stream: SharedTimelines, number: int) -> None:
        self._stream = stream
        self._number = number
        self._unread: list[bytes] = []
        self._unread_bytes = 0
        self._end: BaseException | None = None  # raised after the unread messages
        self._reader: asyncio.Future[None] | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Posts:
        while not self._unread:
            if self._end is not None:
                raise self._end
            self._reader = asyncio.get_running_loop().create_future()
            await self._reader
        posts = self._unread.pop(0)
        self._unread_bytes -= len(posts)
        return Posts.FromString(posts)

    def take(self, news: TimelineNews) -> None:
        """Process a message for this timeline."""
        if news.HasField("end"):
            code = _CODES.get(news.end.code, grpc.StatusCode.UNKNOWN)
            end = _error(code, news.end.sentence, news.end.status)
            self.end(end if code is not grpc.StatusCode.OK else StopAsyncIteration())
            return
        self._unread.append(news.posts)
        self._unread_bytes += len(news.posts)
        if self._unread_bytes > MAX_UNREAD_BYTES and len(self._unread) > 1:
            self._stream.close(self._number)
            self.end(_error(grpc.StatusCode.ABORTED, "too many posts are unread"))
        self._wake()

    def end(self, error: BaseException) -> None:
        """End the timeline: after the unread messages, its reader gets this error."""
        self._end = self._end or error
        self._wake()

    def cancel(self) -> bool:
        """Close the timeline. Its reader gets a CancelledError, as from a gRPC call."""
        self._stream.close(self._number)
        self._unread.clear()
        self._end = asyncio.CancelledError()
        self._wake()
        return True

    def _wake(self) -> None:
        if self._reader is not None and not self._reader.done():
            self._reader.set_result(None)


def _error(code: grpc.StatusCode, sentence: str, status: bytes = b"") -> AioRpcError:
    trailing = Metadata(("grpc-status-details-bin", status)) if status else Metadata()
    return AioRpcError(code, Metadata(), trailing, details=sentence)
