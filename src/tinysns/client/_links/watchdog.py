"""Notice a master or router that makes no progress while its connection stays open.

Each message of the server says when the next one is due. If that one is late, or the answer to a call, the watchdog
sends a *health check*, which is a cheap call. The server fails if neither its answer nor any other one arrives in time.
So a busy server that still answers anything keeps its clients.

A saturated master must not get a health check for each slow read. Like TCP's retransmission timeout, the *patience*
with calls therefore grows to a multiple of the silence that an answer has ended, and shrinks again with quick answers.
Like the timeout, it expires if no answer renews it.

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
from tinysns.client._links.timeout import in_crowd
from tinysns.runtime.alarm import Alarm
from tinysns.runtime.tasks import Tasks

_PATIENCE_FACTOR = 3
_DEADLINE_SHARE = 0.3  # the patience leaves a call the rest of its deadline for a failover
_LATE_SHARE = 0.25  # of a timeout: a process that notices its end so much later was busy or paused
_GRACE_SECONDS = 1.0  # a response during one timeout starts the next within this time, so a long one is not doubled


async def excuse_own_delay(
    channel: grpc.aio.Channel, answered: asyncio.Future[None], due: float, timeout_seconds: float
) -> None:
    """Wait for an answer that only this process may have delayed. Call this after a timeout that has ended at `due`.

    A busy or paused process may have sent its request late, so it waits for one more timeout. It does that only once,
    because a busy program is late every time.
    """
    await _take_earlier_events(channel)
    late_seconds = asyncio.get_running_loop().time() - due
    if not answered.done() and late_seconds >= min(_LATE_SHARE * timeout_seconds, _GRACE_SECONDS):
        await asyncio.wait((answered,), timeout=timeout_seconds)
        if not answered.done():
            await _take_earlier_events(channel)


async def _take_earlier_events(channel: grpc.aio.Channel) -> None:
    """This call needs no server, but gRPC completes it only after all events that came before."""
    await channel.wait_for_state_change(grpc.ChannelConnectivity.SHUTDOWN)


class Watchdog:
    """Watches one connection, until `close`.

    `ask`: makes the health check, on `channel`. An error counts as an answer.
    `on_silence`: called after each timeout in which a health check waits and no answer arrives.
    `heartbeat_seconds`: the shortest interval of this kind of server.
    `timeout_seconds`: returns how long a server with few clients may take to answer.
    `crowd_seconds`: returns the current `Route.crowd_seconds`. A crowd allows its servers more time.
    """

    def __init__(
        self,
        channel: grpc.aio.Channel,
        tasks: Tasks,
        ask: Callable[[], Awaitable[object]],
        on_silence: Callable[[], None],
        heartbeat_seconds: float,
        timeout_seconds: Callable[[], float],
        crowd_seconds: Callable[[], float],
    ) -> None:
        self._channel, self._tasks, self._ask, self._on_silence = channel, tasks, ask, on_silence
        self._heartbeat_seconds = heartbeat_seconds
        self._timeout_seconds = timeout_seconds
        self._crowd_seconds = crowd_seconds
        self._alarm = Alarm(self._start_check)
        self._heartbeat_due = self._answer_due = math.inf
        self._call_seconds = math.inf  # the shortest time for the answer to a call
        self._patience_seconds = 0.0
        self._max_patience_seconds = 0.0
        self._silent_since = 0.0  # while calls wait: the start of the first one, or the last answer after that
        self._checking: asyncio.Task[None] | None = None
        self._answered_at = 0.0  # the last response during a health check
        self._needs_next_check = False
        self._closed = False
        self.answers = 0

    def expect_heartbeats(self, expects: bool) -> None:
        if expects != (self._heartbeat_due < math.inf):
            self._heartbeat_due = self._next_heartbeat(0.0) if expects else math.inf
            self._plan()

    def expect_answer(self, seconds: float, deadline_seconds: float | None) -> None:
        """Record a call. Send a health check after `seconds` without any answer, or later if the server is slow."""
        self._call_seconds = seconds
        self._max_patience_seconds = min(timing.MAX_PATIENCE_SECONDS, _DEADLINE_SHARE * (deadline_seconds or math.inf))
        if self._answer_due == math.inf:
            now = self._alarm.now()
            if now - self._silent_since > timing.LEARNED_SECONDS + self._patience_seconds:
                self._patience_seconds = 0.0
            self._silent_since = now
        self._answer_due = min(self._answer_due, self._next_answer())
        self._plan()

    def expect_no_answer(self) -> None:
        if self._answer_due < math.inf:
            if self._alarm.now() - self._silent_since > self._call_seconds:
                self._patience_seconds /= 2  # or callers that give up earlier would never trigger a health check
            self._answer_due = math.inf
            self._plan()

    def note_message(self, next_seconds: float = 0.0, *, is_answer: bool = True) -> None:
        """Record a message. `next_seconds`: the time until the next one; 0 if the server does not say."""
        if self._heartbeat_due < math.inf:
            self._heartbeat_due = self._next_heartbeat(next_seconds)
        if is_answer:
            self.note_answer()
        else:
            self._plan()

    def note_answer(self) -> None:
        self.answers += 1
        if self._checking is not None:
            self._answered_at = self._alarm.now()
        if self._answer_due < math.inf:
            now = self._alarm.now()
            seconds = max(_PATIENCE_FACTOR * (now - self._silent_since), self._patience_seconds / 2)
            self._patience_seconds = min(seconds, timing.MAX_PATIENCE_SECONDS)
            self._silent_since = now
            self._answer_due = self._next_answer()
        self._plan()

    def check_health(self) -> None:
        """Send a health check. If one is on its way, send the next after it: its answer may be older than this call."""
        self._needs_next_check = True
        self._start_check()

    async def health_checked(self) -> None:
        """Wait for the end of a health check. Send one, unless one is on its way."""
        self._start_check()
        if self._checking is not None:
            await asyncio.wait((self._checking,))

    def close(self) -> None:
        self._closed = True
        self._alarm.close()
        if self._checking is not None:
            self._checking.cancel()

    def _next_answer(self) -> float:
        return self._alarm.now() + max(self._call_seconds, min(self._patience_seconds, self._max_patience_seconds))

    def _next_heartbeat(self, next_seconds: float) -> float:
        slack_seconds = max(self._heartbeat_seconds, self._crowd_seconds())
        return self._alarm.now() + (next_seconds or self._heartbeat_seconds) + slack_seconds

    def _plan(self) -> None:
        due = min(self._heartbeat_due, self._answer_due)
        if due == math.inf or self._closed:
            self._alarm.cancel()
        else:
            self._alarm.set(due - self._alarm.now())

    def _start_check(self) -> None:
        if self._checking is None and not self._closed:
            self._checking = self._tasks.start("health check", self._check())

    async def _check(self) -> None:
        self._needs_next_check = False
        asking = self._tasks.start("wait for the answer to a health check", self._ask_once())
        began = self._alarm.now()
        try:
            while not asking.done():
                if await self._is_silent(asking, began):
                    self._on_silence()
                    began = self._alarm.now()
                else:
                    began = min(self._alarm.now(), self._answered_at + _GRACE_SECONDS)
        finally:
            asking.cancel()
            self._checking = None
        self.note_message()
        if self._needs_next_check:
            self._start_check()

    async def _is_silent(self, asking: asyncio.Task[None], began: float) -> bool:
        """Wait until one timeout after `began`, or for the end of the health check."""
        answers = self.answers
        seconds = 0.0
        # A request for a long message can raise the timeout during the wait.
        while (longer_seconds := in_crowd(self._timeout_seconds(), self._crowd_seconds())) > seconds:
            seconds = longer_seconds
            await asyncio.wait((asking,), timeout=began + seconds - self._alarm.now())
            if asking.done():
                return False
        await excuse_own_delay(self._channel, asking, began + seconds, seconds)
        return not asking.done() and self.answers == answers

    async def _ask_once(self) -> None:
        with contextlib.suppress(grpc.aio.AioRpcError):  # a reply, or a lost connection that its owner notices as well
            await self._ask()
