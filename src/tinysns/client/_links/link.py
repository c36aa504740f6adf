"""One connection to a master, from its start until it is lost.

gRPC would reconnect by itself, but it waits at least 100 ms. If a process is stopped, gRPC shows its channel as ready
for a minute. So a link ends at the first failure or silence, and masters.py opens the next one.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

import grpc
from grpc import ChannelConnectivity

from tinysns.client._links import timing
from tinysns.client._links.backoff import turn_in_crowd
from tinysns.client._links.timeline_stream import SharedTimeline, SharedTimelines
from tinysns.client._links.watchdog import Watchdog
from tinysns.client._links.write_stream import WriteCalls
from tinysns.domain.pace import MASTER_HEARTBEAT_SECONDS
from tinysns.rpc import calls
from tinysns.rpc.bearer import bearer
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import Posts, TimelineRequest


class Cancellable(Protocol):
    def cancel(self) -> bool: ...


class TimelineCall(Cancellable, Protocol):
    """The part of a timeline's call that its reader uses. Timelines on a shared stream have it as well."""

    def __aiter__(self) -> AsyncIterator[Posts]: ...


class Link:
    """The channel to one master. It connects at once.

    `on_change`: called with this link when it becomes `ready`, and when it is `over`.
    Watchdog describes the last three parameters.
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
        self.address, self.channel = address, channel
        self.writes = WriteCalls(channel, tasks)
        self.ready = False
        self.has_worked = False
        """whether it was connected, and did not end in silence before any message"""
        self.timelines = 0  # number of open ones
        self.movable = set[SharedTimeline]()  # those that may continue on another master
        self.calls = set[Cancellable]()  # all open ones, which `lose` cancels
        self._loop = asyncio.get_running_loop()
        self.used_at = self._loop.time()
        """when it was opened, or when its last call ended"""
        self._tasks, self._on_change, self._crowd_seconds = tasks, on_change, crowd_seconds
        self._ended = asyncio.Event()
        self._shared: SharedTimelines | None = None
        self._watchdog = Watchdog(
            channel, self._ask, MASTER_HEARTBEAT_SECONDS, answer_seconds, crowd_seconds, timeout_factor
        )
        self._following = tasks.start(f"link to {address}", self._follow())
        self._watching = tasks.start(f"watchdog of {address}", self._watch())
        tasks.start(f"channel to {address}", self._close_at_end())

    @property
    def over(self) -> bool:
        return self._ended.is_set()

    @contextmanager
    def carrying(self, call: Cancellable) -> Iterator[None]:
        """Cancel the call if the master is lost, and at the end of the block."""
        self.calls.add(call)
        try:
            yield
        finally:
            call.cancel()
            self.calls.discard(call)
            self.used_at = self._loop.time()

    @contextmanager
    def timeline(
        self, request: TimelineRequest, idle_seconds: float | None, token: str = "", *, may_move: bool = True
    ) -> Iterator[TimelineCall]:
        """Open a timeline, and watch the master until the end of the block. SharedTimeline describes `idle_seconds`.

        A history gets a call of its own. It is read in one go, so gRPC's flow control should set its pace.
        `token`: send it as metadata, which also needs a call of its own.
        `may_move`: whether spreading.py may close it with OpenAgain.
        """
        shared = None if request.until_now or token else self.shared_timelines()
        call: TimelineCall
        if shared is None or shared.unknown:
            call = calls.timeline(self.channel)(request, metadata=bearer(token))
        else:
            call = shared.open(request, idle_seconds)
            if may_move:
                self.movable.add(call)
        self.timelines += 1
        self._watchdog.watch(True)
        try:
            with self.carrying(call):
                yield call
        finally:
            self.timelines -= 1
            self.movable -= {call}
            self._watchdog.watch(self.timelines > 0)

    def shared_timelines(self) -> SharedTimelines:
        """Return the stream of all timelines. Open it if there is none."""
        if self._shared is None or self._shared.over:
            self._shared = SharedTimelines(self.channel, self._tasks, self._watchdog.note_message)
        return self._shared

    def probe(self) -> None:
        """Check that the master still runs, and end the link otherwise. Call this when an answer is late."""
        self._watchdog.probe()

    def lose(self) -> None:
        """End the link and its calls at once. The master is silent or reported dead, so its sockets may stay open."""
        self._end()
        if self._shared is not None:
            self._shared.cancel()
        for call in tuple(self.calls):
            call.cancel()

    def _end(self) -> None:
        if not self.over:
            self.ready = False
            self._ended.set()
            self._following.cancel()
            self._watching.cancel()
            self._on_change(self)

    async def _follow(self) -> None:
        state = self.channel.get_state(try_to_connect=True)
        while state in (ChannelConnectivity.IDLE, ChannelConnectivity.CONNECTING):
            await self.channel.wait_for_state_change(state)
            state = self.channel.get_state(try_to_connect=True)
        if state is ChannelConnectivity.READY:
            self.ready = self.has_worked = True
            self._on_change(self)
            await self.channel.wait_for_state_change(state)
        self._end()  # the calls end by themselves, with their reasons

    async def _watch(self) -> None:
        await self._watchdog.silence()
        self.has_worked = self._watchdog.messages > 0
        self.lose()

    async def _close_at_end(self) -> None:
        try:
            await self._ended.wait()
            if self.has_worked:  # otherwise, gRPC would go on dialing
                await asyncio.sleep(timing.FAILOVER_SECONDS + turn_in_crowd(self._crowd_seconds()))
        finally:
            await self.channel.close()

    async def _ask(self) -> None:
        await calls.health(self.channel)(b"")
