"""Keep a channel to each master connected, so that a retry need not connect first.

gRPC alone is too slow for this. It waits at least 100 ms before it reconnects. If a process is stopped, gRPC shows its
channel as ready for seconds. A link therefore replaces failed channels itself, and sends health checks when a master is
silent.
"""

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Protocol, TypeVar

import grpc
from grpc import ChannelConnectivity

from tinysns.client import calls
from tinysns.client.shared_timelines import SharedTimelines
from tinysns.rpc.channels import Opener
from tinysns.wire.v1.sns_pb2 import Posts, TimelineRequest

T = TypeVar("T")

# Pause before a reconnect. A lost master is not back sooner, and the failover needs the processor during this time.
_FIRST_PAUSE_SECONDS = 0.05
_LONGEST_PAUSE_SECONDS = 2.0
_ALIVE_SECONDS = 0.5  # timeout of a health check during a long read


def spread(seconds: float) -> float:
    """Return `seconds` with random jitter, so that clients do not all reconnect at the same moment."""
    return seconds * random.uniform(0.5, 1.5)


def cancelled_from_outside() -> bool:
    """Return whether this task was cancelled. A CancelledError can also come from a call whose channel was closed."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


async def answers(channel: grpc.aio.Channel, seconds: float) -> bool:
    """Return whether the process at the other end is alive. A stopped one keeps its connections open, but is silent."""
    try:
        await calls.health(channel)(b"", timeout=seconds)
    except grpc.aio.AioRpcError as e:
        # Any other error is a reply, or a connection error that the state of the channel shows as well.
        return e.code() is not grpc.StatusCode.DEADLINE_EXCEEDED
    return True


async def answer_of(call: Awaitable[T], link: "Link", seconds: float) -> T:
    """Return the result of a long read. Wait as long as the master answers a health check every `seconds`.

    Another master would need the same time. Raise TimeoutError if a health check fails, and the errors of the call.
    """
    answer = asyncio.ensure_future(call)
    try:
        while not (await asyncio.wait({answer}, timeout=seconds))[0]:
            if not await answers(link.channel, _ALIVE_SECONDS):
                raise TimeoutError
        return answer.result()
    finally:
        answer.cancel()


class TimelineCall(Protocol):
    """The part of a timeline's call that its reader uses. Timelines on a shared stream have it as well."""

    def __aiter__(self) -> AsyncIterator[Posts]: ...
    def cancel(self) -> bool: ...


class Link:
    """The channel to one master.

    `on_change`: called when `ready` changes.
    `answer_seconds`: timeout of a health check.
    `shares`: carry all timelines on one stream, for processes that have thousands.
    `give_up`: called when the link could not connect for some seconds. Returns whether to end it.
    """

    def __init__(
        self,
        address: str,
        on_change: Callable[[], None],
        answer_seconds: float,
        open_channel: Opener,
        shares: bool,
        give_up: Callable[["Link"], bool],
    ) -> None:
        self.address = address
        self.ready = False
        self.timelines = 0  # number of open ones
        self.calls = set[grpc.aio.Call | TimelineCall]()  # streams, which `lost` cancels
        self.channel = open_channel(address)
        self._open_channel = open_channel
        self._shares = shares
        self._shared: SharedTimelines | None = None
        self._on_change, self._give_up = on_change, give_up
        self._answer_seconds = answer_seconds
        self._lost = False
        self._probe_wanted = asyncio.Event()
        self._woken = asyncio.Event()

    def timeline(self, request: TimelineRequest) -> TimelineCall:
        if self._shares:
            if self._shared is None or self._shared.over or self._shared.channel is not self.channel:
                self._shared = SharedTimelines(self.channel)
            if not self._shared.unknown:
                return self._shared.open(request)
        return calls.timeline(self.channel)(request)

    def lost(self) -> None:
        """End all streams at once, because routers report this master as dead. Its sockets may stay open."""
        self._lost = True
        self._probe_wanted.set()
        self._set_ready(False)
        for call in tuple(self.calls):
            call.cancel()

    def probe(self) -> None:
        """Check the health of the master, and replace the channel if there is no reply. Call this after a timeout."""
        self._probe_wanted.set()

    def wake(self) -> None:
        """Reconnect without further delay, because the master may be back."""
        self._woken.set()

    async def keep(self) -> None:
        """Keep the channel connected, until `give_up` ends the link."""
        pause_seconds = _FIRST_PAUSE_SECONDS
        try:
            while True:
                if await self._follow(self.channel):
                    pause_seconds = _FIRST_PAUSE_SECONDS
                self._set_ready(False)
                woken = await self._pause(spread(pause_seconds))
                await self.channel.close()
                if woken:
                    pause_seconds = _FIRST_PAUSE_SECONDS
                elif pause_seconds < _LONGEST_PAUSE_SECONDS:
                    pause_seconds = min(2 * pause_seconds, _LONGEST_PAUSE_SECONDS)
                elif self._give_up(self):
                    return
                self.channel = self._open_channel(self.address)
        finally:
            self._set_ready(False)
            await self.channel.close()

    async def _follow(self, channel: grpc.aio.Channel) -> bool:
        """Follow the state of the channel until it is lost. Return whether it was ever ready."""
        self._lost = False
        self._probe_wanted.clear()
        while True:
            state = channel.get_state(try_to_connect=True)
            if self.ready and state is not ChannelConnectivity.READY:
                return True
            if state in (ChannelConnectivity.TRANSIENT_FAILURE, ChannelConnectivity.SHUTDOWN):
                return False
            self._set_ready(state is ChannelConnectivity.READY)
            if not await self._unchanged_and_alive(channel, state):
                return self.ready or self._lost

    async def _unchanged_and_alive(self, channel: grpc.aio.Channel, state: ChannelConnectivity) -> bool:
        """Wait for the next state of the channel. Return False if the master is lost or fails a health check."""
        change = asyncio.ensure_future(channel.wait_for_state_change(state))
        probe = asyncio.ensure_future(self._probe_wanted.wait())
        try:
            while True:
                await asyncio.wait((change, probe), return_when=asyncio.FIRST_COMPLETED)
                if self._lost:
                    return False
                if change.done():
                    return True
                self._probe_wanted.clear()
                if state is ChannelConnectivity.READY and not await answers(channel, self._answer_seconds):
                    return False
                probe = asyncio.ensure_future(self._probe_wanted.wait())
        finally:
            change.cancel()
            probe.cancel()

    async def _pause(self, seconds: float) -> bool:
        """Wait, and return whether `wake` ended the pause."""
        self._woken.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._woken.wait()
        return self._woken.is_set()

    def _set_ready(self, ready: bool) -> None:
        if ready != self.ready:
            self.ready = ready
            self._on_change()
