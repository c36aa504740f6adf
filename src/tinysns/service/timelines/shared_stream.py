"""`Timelines` in sns.proto: many timelines on one stream. The library and the routers read all timelines this way.

An idle gRPC call needs 20 KiB at each end, and its heartbeats would cost more than its posts.

A message costs several times as much as a short post in it. So the news that are ready share a message, if the client
asks for that. No news wait for further ones. A post is repeated for each of its timelines: otherwise, the buffers on
the way could hold minutes of work for a slow client.
"""

import asyncio
from functools import partial

import grpc

from tinysns.domain import pace
from tinysns.replication.interface import NotServing
from tinysns.rpc import budget
from tinysns.rpc.callers import MAX_REQUEST_BYTES
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context, parse, receive, receive_first
from tinysns.runtime.alarm import Alarm
from tinysns.runtime.garbage import drop_tracebacks
from tinysns.service.call_limits import failed
from tinysns.service.reads.admission import proof_of
from tinysns.service.timelines.feed import Feed, Timelines
from tinysns.service.timelines.news import Delivery, Ended, News
from tinysns.wire.v1.sns_pb2 import TimelineEnd, TimelineNews, TimelineOrder, TimelineRequest

MAX_MORE_ORDERS = 31  # the orders of one message take one turn of the event loop
_STREAM = -1  # in the feed: the number for news of the stream itself
_ORDER_LIMIT = -2  # in the feed: the number for the message that announces MAX_MORE_ORDERS


class SharedStream:
    """One task writes the news of the feed, and another reads the orders of the client."""

    def __init__(self, context: Context, feed: Feed, timelines: Timelines) -> None:
        self._context, self._feed = context, feed
        self._beating, self._cluster_clients = timelines.beating, timelines.cluster_clients
        self._wants_heartbeats = False
        self._wants_shared_messages = False
        self._heartbeat = Alarm(partial(feed.put, _STREAM, Delivery()))
        self._beat_at = self._replan_at = 0.0
        self._end_sent = asyncio.Event()

    async def carry(self) -> None:
        """Return when the client ends its side. Raise CallFailed."""
        reading = asyncio.create_task(self._read(), name="read timeline orders")
        try:
            # Each step of a task resumes all its frames. Those of gRPC's task would add a tenth to a delivery.
            await asyncio.create_task(self._write(), name="write timeline news")
            await reading
        finally:
            self._heartbeat.close()
            self._beating.pop(self._feed, None)
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)

    async def _write(self) -> None:
        """Return when the client has ended its side."""
        while True:
            number, news = await self._feed.next()
            if number == _STREAM and isinstance(news, Ended):
                return
            message = self._message(number, news)
            del news  # the budget counts only the message
            if message is not None:
                await budget.write(self._context, message)
            del message  # an idle stream must not keep it

    def _message(self, number: int, news: News) -> bytes | None:
        """Return the message that begins with these news, or None if they need none."""
        if isinstance(news, Ended):
            message = TimelineNews(timeline=number, end=_end(news.error))
            self._end_sent.set()
        elif not isinstance(news, Delivery):
            return None
        elif number == _ORDER_LIMIT:
            message = TimelineNews(max_more_orders=MAX_MORE_ORDERS)
        elif number != _STREAM:
            message = TimelineNews(timeline=number, posts=news.serialised())
        elif self._feed.numbers:
            message = TimelineNews()
        else:
            self._beating.pop(self._feed, None)
            return None
        if self._wants_shared_messages and number >= 0:
            for other_number, other in self._feed.more():
                if isinstance(other, Delivery):
                    message.more.add(timeline=other_number, posts=other.serialised())
                elif isinstance(other, Ended):
                    message.more.add(timeline=other_number, end=_end(other.error))
        if self._feed in self._beating:
            message.heartbeat_ms = self._plan_heartbeat()
        return message.SerializeToString()

    async def _read(self) -> None:
        try:
            raw = await receive_first(self._context)
            while raw is not None:
                await self._handle(parse(TimelineOrder, raw))
                raw = await receive(self._context)
        finally:
            self._feed.put(_STREAM, Ended())

    async def _handle(self, message: TimelineOrder) -> None:
        if len(message.more) > MAX_MORE_ORDERS:
            sentence = f"`more` has {len(message.more)} orders; send at most {MAX_MORE_ORDERS} in one message"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ORDER", sentence)
        self._wants_heartbeats |= message.heartbeats
        if message.shared_messages and not self._wants_shared_messages:
            self._wants_shared_messages = True
            self._feed.put(_ORDER_LIMIT, Delivery())  # at once, so that a spare link has it before a failover
        for order in (message, *message.more):
            if order.open:
                await self._open(order.timeline, order.open, is_counted=not order.is_counted_elsewhere)
            else:
                self._feed.close(order.timeline)

    async def _open(self, number: int, raw: bytes, *, is_counted: bool) -> None:
        if number in self._feed.numbers or len(raw) > MAX_REQUEST_BYTES:
            sentence = f"timeline {number} is open already, or its request is longer than {MAX_REQUEST_BYTES} bytes"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ORDER", sentence)
        try:
            request = parse(TimelineRequest, raw)
            self._feed.open(number, request, proof_of(self._context, request.token))
        except CallFailed as e:  # wait, so that refusals cannot pile up for a client that does not read
            drop_tracebacks(e)
            self._feed.put(number, Ended(e))
            self._end_sent.clear()
            await self._end_sent.wait()
            return
        if self._wants_heartbeats:  # also while its timelines wait for their turn
            is_new, self._beating[self._feed] = self._feed not in self._beating, is_counted
            if is_new:
                self._replan_at = 0.0
                self._plan_heartbeat()

    def _plan_heartbeat(self) -> int:
        """Return the milliseconds until the next heartbeat. Postpone it if half of its interval has passed."""
        now = self._heartbeat.now()
        if now >= self._replan_at:
            watchers = len(self._beating)
            seconds = pace.heartbeat_seconds(watchers, self._cluster_clients(), pace.MASTER_HEARTBEAT_SECONDS, now)
            self._heartbeat.set(seconds)
            self._beat_at, self._replan_at = now + seconds, now + seconds / 2
        return round(1000 * (self._beat_at - now))


def _end(error: CallFailed | NotServing | None) -> TimelineEnd:
    """Return the status with which a call of its own would have ended."""
    if error is None:
        return TimelineEnd()
    status = (failed(error) if isinstance(error, NotServing) else error).status(definite=True)
    return TimelineEnd(code=status.code, sentence=status.message, status=status.SerializeToString())
