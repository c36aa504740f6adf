"""Notice a master or router that has stopped while its connection stays open.

Each message of the server says when the next one is due. If that one is late, the watchdog asks the server a question.
The server has stopped if neither the answer nor any other message arrives in time. So a server that sends no
heartbeats is asked at intervals, and a busy one that still sends anything keeps its clients.
"""

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable

import grpc

from tinysns.client._links import timing


class Watchdog:
    """Watches one connection.

    `ask`: makes a cheap call to the server, on `channel`. An error counts as an answer.
    `heartbeat_seconds`: the shortest interval of this kind of server.
    `answer_seconds`: how long a server with few clients may take to answer.
    `crowd_seconds`: returns the current `Route.crowd_seconds`. A crowd allows its servers more time.
    `timeout_factor`: multiplies `answer_seconds`, until the server has answered once.
    """

    def __init__(
        self,
        channel: grpc.aio.Channel,
        ask: Callable[[], Awaitable[object]],
        heartbeat_seconds: float,
        answer_seconds: float,
        crowd_seconds: Callable[[], float],
        timeout_factor: int = 1,
    ) -> None:
        self._channel, self._ask, self._crowd_seconds = channel, ask, crowd_seconds
        self._heartbeat_seconds, self._answer_seconds = heartbeat_seconds, answer_seconds
        self._timeout_factor = timeout_factor
        self._loop = asyncio.get_running_loop()
        self._watching = False
        self._due = math.inf  # when to ask
        self._due_sooner = asyncio.Event()
        self.messages = 0
        """how many messages and answers have arrived"""

    def watch(self, watching: bool) -> None:
        """Start or stop to expect messages."""
        if watching != self._watching:
            self._watching = watching
            self._expect(0.0)

    def note_message(self, next_seconds: float = 0.0) -> None:
        """Record a message. `next_seconds`: the time until the next one; 0 if the server does not say."""
        self.messages += 1
        self._timeout_factor = 1
        self._expect(next_seconds)

    def probe(self) -> None:
        """Ask at once, because a call is late."""
        self._due = self._loop.time()
        self._due_sooner.set()

    async def silence(self) -> None:
        """Return when the server has stopped."""
        while True:
            while (left_seconds := self._due - self._loop.time()) > 0:
                self._due_sooner.clear()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(None if left_seconds == math.inf else left_seconds):
                        await self._due_sooner.wait()
            if not await self._answers():
                return

    def _expect(self, next_seconds: float) -> None:
        slack_seconds = max(self._heartbeat_seconds, self._crowd_seconds())
        seconds = (next_seconds or self._heartbeat_seconds) + slack_seconds
        self._set_due(self._loop.time() + seconds if self._watching else math.inf)

    def _set_due(self, due: float) -> None:
        # Most messages move the time to a later moment, or hardly at all. They need no new timer.
        if due < self._due - self._heartbeat_seconds / 2:
            self._due_sooner.set()
        self._due = due

    async def _answers(self) -> bool:
        before = self.messages
        seconds = answer_seconds(self._answer_seconds * self._timeout_factor, self._crowd_seconds())
        asking = asyncio.ensure_future(self._note_answer())
        try:
            while self.messages == before:
                began = self._loop.time()
                if (await asyncio.wait((asking,), timeout=seconds))[0]:
                    break
                # If this process is late or busy itself, the answer may be waiting for it. The next line needs no
                # server, but gRPC completes it only after all events that came before.
                await self._channel.wait_for_state_change(grpc.ChannelConnectivity.SHUTDOWN)
                if self._loop.time() - began < 1.25 * seconds:
                    break
            return self.messages > before
        finally:
            asking.cancel()

    async def _note_answer(self) -> None:
        with contextlib.suppress(grpc.aio.AioRpcError):  # a reply, or a lost connection that its owner notices as well
            await self._ask()
        self.note_message()


def answer_seconds(usual_seconds: float, crowd_seconds: float) -> float:
    """Return how long to wait for a server. A crowd waits longer, because it would only overload the next one."""
    return max(usual_seconds, min(crowd_seconds, timing.MAX_ANSWER_SECONDS))
