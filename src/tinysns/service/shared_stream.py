"""Many timelines on one stream, each served like one with its own call.

See `Timelines` in proto/tinysns/wire/v1/sns.proto. The library and the routers read all timelines this way. An idle
gRPC call needs 20 KiB at each end, and its heartbeats would cost more than its posts.
"""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, cast

import grpc

from tinysns.domain import pace
from tinysns.rpc.callers import MAX_REQUEST_BYTES
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context, parse, receive, receive_first
from tinysns.wire.v1.sns_pb2 import TimelineEnd, TimelineNews, TimelineOrder

log = logging.getLogger(__name__)

MAX_SHARED_TIMELINES = 50_000  # on one stream

Serve = Callable[[bytes, Context], Awaitable[None]]


class SharedStream:
    """One stream and its timelines.

    `serve`: the handler of a timeline with its own call.
    `beating`: the streams of this master that send heartbeats. They share one budget.
    """

    def __init__(self, context: Context, serve: Serve, beating: set["SharedStream"]) -> None:
        self.context = context
        self._serve = serve
        self._beating = beating
        self._wants_heartbeats = False
        self._heartbeats: asyncio.Task[None] | None = None
        self._heartbeat_at = 0.0
        self._loop = asyncio.get_running_loop()
        self._open: dict[int, _Call] = {}
        self._writing = asyncio.Lock()  # gRPC accepts one write at a time on a stream

    async def carry(self) -> None:
        """Open and close timelines until the client ends its side or disconnects. Raise CallFailed."""
        try:
            raw = await receive_first(self.context)
            while raw is not None:
                order = parse(TimelineOrder, raw)
                self._wants_heartbeats |= order.heartbeats
                if order.open:
                    await self._start(order.timeline, order.open)
                elif call := self._open.get(order.timeline):
                    call.close()
                raw = await receive(self.context)
        finally:
            self._beating.discard(self)
            tasks = [call.task for call in self._open.values()] + ([self._heartbeats] if self._heartbeats else [])
            self._heartbeats = None  # see `_forget`
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def send(self, news: TimelineNews) -> None:
        """Send a message after those of earlier calls. Raise _TimelineEnded if the client has disconnected."""
        if self in self._beating:
            news.heartbeat_ms = max(1, round(1000 * (self._heartbeat_at - self._loop.time())))
        message = news.SerializeToString()
        async with self._writing:
            try:
                await self.context.write(message)
            except Exception as e:  # gRPC has no common class for this; `carry` notices the end as well
                raise _TimelineEnded from e

    async def _start(self, number: int, request: bytes) -> None:
        if number in self._open or len(request) > MAX_REQUEST_BYTES:
            sentence = f"timeline {number} is open already, or its request is longer than {MAX_REQUEST_BYTES} bytes"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ORDER", sentence)
        call = _Call(self, number)
        if len(self._open) >= MAX_SHARED_TIMELINES:  # awaited, so that a client must read this before we read on
            with contextlib.suppress(_TimelineEnded):
                await call.end(grpc.StatusCode.RESOURCE_EXHAUSTED, "this stream has too many timelines; open another")
            return
        self._open[number] = call
        call.task = asyncio.create_task(self._timeline(call, request), name="shared timeline")
        call.task.add_done_callback(lambda _: self._forget(number))
        if self._wants_heartbeats and self not in self._beating:
            self._beating.add(self)
            self._plan_heartbeat()
            self._heartbeats = asyncio.create_task(self._beat(), name="heartbeats of timelines")

    def _forget(self, number: int) -> None:
        # The traceback of a cancelled task refers to its call and stream. That must be no cycle (runtime/garbage.py).
        del self._open.pop(number).task

    def _plan_heartbeat(self) -> None:
        now = self._loop.time()
        self._heartbeat_at = now + pace.heartbeat_seconds(len(self._beating), pace.MASTER_HEARTBEAT_SECONDS, now)

    async def _beat(self) -> None:
        """Send heartbeats while timelines are open, also while they wait for their turn to open."""
        with contextlib.suppress(_TimelineEnded):
            while True:
                await asyncio.sleep(self._heartbeat_at - self._loop.time())
                if not self._open:
                    break
                self._plan_heartbeat()
                await self.send(TimelineNews())
        self._beating.discard(self)

    async def _timeline(self, call: "_Call", request: bytes) -> None:
        try:
            await self._serve(request, cast(Context, call))
            await call.end(grpc.StatusCode.OK)
        except _TimelineEnded:
            pass
        except Exception:  # gRPC does the same for a call
            log.exception("a timeline failed")
            with contextlib.suppress(_TimelineEnded):
                await call.end(grpc.StatusCode.UNKNOWN, "this timeline failed; open it again")


class _TimelineEnded(Exception):
    """The timeline is over: its status was sent, or the client has disconnected."""


class _Call:
    """The part of grpc.aio.ServicerContext that the handler of a timeline uses."""

    task: asyncio.Task[None]
    """runs the handler"""

    def __init__(self, stream: SharedStream, number: int) -> None:
        self._stream = stream
        self._number = number
        self._writes = False
        self._closed = False

    def close(self) -> None:
        """Cancel the handler, but not while it writes a message. Otherwise, gRPC would still be sending it when the
        next message follows, and would end the whole stream."""
        self._closed = True
        if not self._writes:
            self.task.cancel()

    def time_remaining(self) -> None:
        """Return None: the timeline has no deadline."""

    def invocation_metadata(self) -> Any:
        """Return the metadata of the stream, which applies to all of its timelines."""
        return self._stream.context.invocation_metadata()

    def auth_context(self) -> Any:
        return self._stream.context.auth_context()

    async def send_initial_metadata(self, _: Sequence[Any]) -> None:
        """Do nothing: a timeline on a shared stream has no headers of its own."""

    async def write(self, posts: bytes) -> None:
        await self._send(TimelineNews(timeline=self._number, posts=posts))

    async def abort_with_status(self, status: grpc.Status) -> None:
        details = dict(status.trailing_metadata or ()).get("grpc-status-details-bin", b"")
        await self.end(status.code, status.details, cast(bytes, details))
        raise _TimelineEnded

    async def end(self, code: grpc.StatusCode, sentence: str = "", status: bytes = b"") -> None:
        end = TimelineEnd(code=code.value[0], sentence=sentence, status=status)
        await self._send(TimelineNews(timeline=self._number, end=end))

    async def _send(self, news: TimelineNews) -> None:
        self._writes = True
        await self._stream.send(news)
        self._writes = False
        if self._closed:
            raise asyncio.CancelledError
