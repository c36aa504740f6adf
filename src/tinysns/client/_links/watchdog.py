"""Notice a master or router that has stopped while its connection stays open.

Each message of the server says when the next one is due. If that one is late, or the answer to a call, the watchdog
asks the server a question. The server has stopped if neither the answer nor any other message arrives in time. So a
busy server that still sends anything keeps its clients.

The watchdog watches connections, not timelines. A timeout for each timeline would cancel slow openings and repeat them,
which makes them slower. gRPC's keepalive is no substitute: the client chooses its pace, and it does not notice a master
whose Python hangs.
"""

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable

import grpc

from tinysns.client._links import timing
from tinysns.runtime.alarm import Alarm
from tinysns.runtime.tasks import Tasks


class Watchdog:
    """Watches one connection, until `close`.

    `ask`: makes a cheap call to the server, on `channel`. An error counts as an answer.
    `on_silence`: called when the server has stopped.
    `heartbeat_seconds`: the shortest interval of this kind of server.
    `answer_seconds`: how long a server with few clients may take to answer.
    `crowd_seconds`: returns the current `Route.crowd_seconds`. A crowd allows its servers more time.
    `timeout_factor`: multiplies `answer_seconds`, until the server has answered once.
    """

    def __init__(
        self,
        channel: grpc.aio.Channel,
        tasks: Tasks,
        ask: Callable[[], Awaitable[object]],
        on_silence: Callable[[], None],
        heartbeat_seconds: float,
        answer_seconds: float,
        crowd_seconds: Callable[[], float],
        timeout_factor: int,
    ) -> None:
        self._channel, self._tasks, self._ask, self._on_silence = channel, tasks, ask, on_silence
        self._heartbeat_seconds, self._answer_seconds = heartbeat_seconds, answer_seconds
        self._crowd_seconds, self._timeout_factor = crowd_seconds, timeout_factor
        self._alarm = Alarm(self.probe)
        self._heartbeat_due = self._answer_due = math.inf
        self._call_seconds = math.inf  # the time for the answer to a call
        self._checking: asyncio.Task[None] | None = None
        self._closed = False
        self.messages = 0
        """how many messages and answers have arrived"""

    def expect_heartbeats(self, expects: bool) -> None:
        if expects != (self._heartbeat_due < math.inf):
            self._heartbeat_due = self._next_heartbeat(0.0) if expects else math.inf
            self._plan()

    def expect_answer(self, seconds: float) -> None:
        """Record a call. Ask after each `seconds` without any answer."""
        self._call_seconds = seconds
        self._answer_due = min(self._answer_due, self._alarm.now() + seconds)
        self._plan()

    def expect_no_answer(self) -> None:
        self._answer_due = math.inf
        self._plan()

    def note_message(self, next_seconds: float = 0.0) -> None:
        """Record a message. `next_seconds`: the time until the next one; 0 if the server does not say."""
        if self._heartbeat_due < math.inf:
            self._heartbeat_due = self._next_heartbeat(next_seconds)
        self.note_answer()

    def note_answer(self) -> None:
        self.messages += 1
        self._timeout_factor = 1
        if self._answer_due < math.inf:
            self._answer_due = self._alarm.now() + self._call_seconds
        self._plan()

    def probe(self) -> None:
        """Ask at once, unless a question is on its way."""
        if self._checking is None and not self._closed:
            self._checking = self._tasks.start("health check", self._check())

    def close(self) -> None:
        self._closed = True
        self._alarm.close()
        if self._checking is not None:
            self._checking.cancel()

    def _next_heartbeat(self, next_seconds: float) -> float:
        slack_seconds = max(self._heartbeat_seconds, self._crowd_seconds())
        return self._alarm.now() + (next_seconds or self._heartbeat_seconds) + slack_seconds

    def _plan(self) -> None:
        due = min(self._heartbeat_due, self._answer_due)
        if due == math.inf or self._closed:
            self._alarm.cancel()
        else:
            self._alarm.set(due - self._alarm.now())

    async def _check(self) -> None:
        before = self.messages
        seconds = answer_seconds(self._answer_seconds * self._timeout_factor, self._crowd_seconds())
        asking = asyncio.ensure_future(self._note_reply())
        try:
            while self.messages == before:
                began = self._alarm.now()
                if (await asyncio.wait((asking,), timeout=seconds))[0]:
                    break
                # If this process is late or busy itself, the answer may be waiting for it. The next line needs no
                # server, but gRPC completes it only after all events that came before.
                await self._channel.wait_for_state_change(grpc.ChannelConnectivity.SHUTDOWN)
                if self._alarm.now() - began < 1.25 * seconds:
                    break
        finally:
            asking.cancel()
            self._checking = None
        if self.messages == before:
            self._on_silence()
        else:
            self._plan()

    async def _note_reply(self) -> None:
        with contextlib.suppress(grpc.aio.AioRpcError):  # a reply, or a lost connection that its owner notices as well
            await self._ask()
        self.note_message()


def answer_seconds(usual_seconds: float, crowd_seconds: float) -> float:
    """Return how long to wait for a server. A crowd waits longer, because it would only overload the next one."""
    return max(usual_seconds, min(crowd_seconds, timing.MAX_ANSWER_SECONDS))
