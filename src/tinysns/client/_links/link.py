"""One connection to a master, with one stream for writes and one for timelines.

    CONNECTING ---> READY ---> OVER
         +----------------------^

gRPC would reconnect by itself, but it waits at least 100 ms. If a process is stopped, gRPC shows its channel as ready
for a minute. So a link ends at the first failure or silence, and masters.py opens the next one.
"""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from enum import Enum, auto
from typing import Any, TypeAlias, TypeVar

import grpc
from grpc import ChannelConnectivity

from tinysns.client._links import timing
from tinysns.client._links.backoff import turn_in_crowd
from tinysns.client._links.stream import MAX_MESSAGE_TOKEN_CHARACTERS, LinkLost
from tinysns.client._links.timeline_stream import OpenTimeline, TimelineStream
from tinysns.client._links.watchdog import Watchdog
from tinysns.client._links.write_stream import WriteStream
from tinysns.domain.pace import MASTER_HEARTBEAT_SECONDS
from tinysns.rpc import calls
from tinysns.rpc.bearer import bearer
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import TimelineRequest

Q = TypeVar("Q")
A = TypeVar("A")
Method: TypeAlias = Callable[[grpc.aio.Channel], "grpc.aio.UnaryUnaryMultiCallable[Q, A]"]


class State(Enum):
    CONNECTING = auto()
    READY = auto()
    OVER = auto()


class Link:
    """The channel to one master. It connects at once.

    `on_change`: called with this link after each change of its state. Watchdog describes the last three parameters.
    """

    def __init__(
        self,
        address: str,
        channel: grpc.aio.Channel,
        tasks: Tasks,
        on_change: Callable[["Link"], None],
        answer_seconds: float,
        crowd_seconds: Callable[[], float],
        timeout_factor: int,
    ) -> None:
        self.address, self.state = address, State.CONNECTING
        self.has_worked = False
        """whether it was connected, and did not end in silence before any message"""
        self.timelines = 0  # number of open ones
        self.is_counted = False  # whether its master counts this client; see Masters.note_timeline
        self.movable = set[OpenTimeline]()  # those that may continue on another master
        self.calls = set[grpc.aio.UnaryUnaryCall[Any, Any]]()
        self._loop = asyncio.get_running_loop()
        self.used_at = self._loop.time()
        """when it was opened, or when a call last used it"""
        self._channel, self._tasks, self._on_change, self._crowd_seconds = channel, tasks, on_change, crowd_seconds
        # The streams, by the token in their metadata. That is empty, unless a token cannot travel in messages.
        self._writes: dict[str, WriteStream] = {}
        self._timelines: dict[str, TimelineStream] = {}
        self._takes_tokens = True
        self._watchdog = Watchdog(
            channel,
            tasks,
            lambda: calls.health(channel)(b""),
            self._on_silence,
            MASTER_HEARTBEAT_SECONDS,
            answer_seconds,
            crowd_seconds,
            timeout_factor,
        )
        self._running = tasks.start(f"link to {address}", self._run())
        self._running.add_done_callback(lambda _: self._end())  # it can be cancelled before it starts

    @property
    def ready(self) -> bool:
        return self.state is State.READY

    @property
    def is_busy(self) -> bool:
        return bool(self.calls or self.timelines or any(stream.is_busy for stream in self._writes.values()))

    def writes(self, token: str) -> WriteStream:
        """Return the stream for a session with this token. Open it if there is none."""
        self.used_at = self._loop.time()
        stream = self._writes.get("")
        if stream is not None and stream.rejects_tokens:
            self._takes_tokens = False
        key = "" if self._takes_tokens and len(token) <= MAX_MESSAGE_TOKEN_CHARACTERS else token
        if (stream := self._writes.get(key)) is None or stream.over:
            stream = self._writes[key] = WriteStream(self._channel, self._tasks, key, self._watchdog.probe)
        return stream

    def timeline_stream(self, token: str = "") -> TimelineStream:
        """Return the stream with this token in its metadata. Open it if there is none."""
        if (stream := self._timelines.get(token)) is None or stream.over:
            stream = TimelineStream(self._channel, self._tasks, token, self._watchdog.note_message)
            self._timelines[token] = stream
        return stream

    @contextmanager
    def timeline(self, request: TimelineRequest, token: str, *, may_move: bool) -> Iterator[OpenTimeline]:
        """Open a timeline until the end of the block. `may_move`: whether spreading.py may close it."""
        key = token if len(token) > MAX_MESSAGE_TOKEN_CHARACTERS else ""
        request.token = "" if key else token
        timeline = self.timeline_stream(key).open(request, is_counted=self.is_counted)
        if may_move:
            self.movable.add(timeline)
        self.timelines += 1
        self._watchdog.expect_heartbeats(True)
        try:
            yield timeline
        finally:
            timeline.close()
            if key and key in self._timelines and not self._timelines[key].is_busy:
                self._timelines.pop(key).end(LinkLost("is not used"))
            self.movable.discard(timeline)
            self.timelines -= 1
            self._watchdog.expect_heartbeats(self.timelines > 0)
            self.used_at = self._loop.time()

    async def call(self, method: "Method[Q, A]", request: Q, try_seconds: float, token: str = "") -> A:
        """Return the answer to a read. Raise one of FAILURES.

        Wait as long as the master runs, and check that every `try_seconds`. Another master would need the same time.
        """
        call, ended = method(self._channel)(request, metadata=bearer(token)), asyncio.Event()
        call.add_done_callback(lambda _: ended.set())
        self.calls.add(call)
        self._watchdog.expect_answer(try_seconds)
        try:
            await ended.wait()  # not the call itself: it raises CancelledError when the link is lost
        finally:
            call.cancel()
            self.calls.discard(call)
            if not self.calls:
                self._watchdog.expect_no_answer()
            self.used_at = self._loop.time()
        if call.cancelled():
            raise LinkLost("does not answer")
        answer = await call
        self._watchdog.note_answer()
        return answer

    def lose(self) -> None:
        """End the link and its calls at once. The master is silent or reported dead, so its sockets may stay open."""
        if self.state is not State.OVER:
            self._running.cancel()
        self._end()
        for writes in self._writes.values():
            writes.end(LinkLost("does not answer"))
        for timelines in self._timelines.values():
            timelines.end(LinkLost("does not answer"))
        for call in tuple(self.calls):
            call.cancel()

    def close(self) -> None:
        """End the link, and close its channel without a delay."""
        self.has_worked = False
        self.lose()

    def _on_silence(self) -> None:
        self.has_worked = self._watchdog.messages > 0
        self.lose()

    def _end(self) -> None:
        if self.state is not State.OVER:
            self.state = State.OVER
            self._watchdog.close()
            self._on_change(self)

    async def _run(self) -> None:
        try:
            await self._follow()
        finally:
            self._end()  # if the connection has failed, its calls end by themselves, with their reasons
            try:
                if self.has_worked:  # otherwise, gRPC would go on dialing
                    await asyncio.sleep(timing.FAILOVER_SECONDS + turn_in_crowd(self._crowd_seconds()))
            finally:
                self.lose()
                await self._channel.close()

    async def _follow(self) -> None:
        """Return when the connection has failed."""
        state = self._channel.get_state(try_to_connect=True)
        while state in (ChannelConnectivity.IDLE, ChannelConnectivity.CONNECTING):
            await self._channel.wait_for_state_change(state)
            state = self._channel.get_state(try_to_connect=True)
        if state is ChannelConnectivity.READY:
            self.state, self.has_worked = State.READY, True
            self._on_change(self)
            await self._channel.wait_for_state_change(state)
