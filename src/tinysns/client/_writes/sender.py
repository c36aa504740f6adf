"""Send the writes of a session to one master, and decide when to leave it."""

import asyncio
from contextlib import suppress
from itertools import chain

import grpc

from tinysns.client._links import timing
from tinysns.client._links.link import Link
from tinysns.client._links.masters import Masters
from tinysns.client._writes.outbox import Item, Outbox
from tinysns.codec import command_to_wire
from tinysns.domain.writes import Command
from tinysns.wire.v1 import sns_pb2


class SessionStream:
    """A Write stream to one master.

    `try_seconds`: longest silence while writes are in flight.
    `rest_seconds`: longest idle time before the stream ends.
    `token`: that of the session.
    """

    def __init__(
        self, link: Link, outbox: Outbox, masters: Masters, try_seconds: float, rest_seconds: float, token: str = ""
    ) -> None:
        self.link = link
        self._rest_seconds = rest_seconds
        self._outbox, self._masters, self._try_seconds = outbox, masters, try_seconds
        self._loop = asyncio.get_running_loop()
        # Each stream has its own queue: the reader of an old stream could still take a command from a shared one.
        self._outgoing: asyncio.Queue[sns_pb2.Command] = asyncio.Queue()
        self._draining = False
        self._waiting_since = self._loop.time()
        for item in chain(outbox.again(), outbox.first_time()):
            self._send(item)
        self.call = link.writes.open(token)
        self._sending = self._loop.create_task(self._send_all(), name="send writes")
        self._watch_in(try_seconds)
        masters.add_listener(self._look_for_leader)

    @property
    def moved(self) -> bool:
        """Whether all writes are answered, and the stream should end: another master leads, or the session is idle."""
        return self._draining and not self._outbox.on_the_way

    def pump(self) -> None:
        """Send the waiting writes."""
        if self._draining:
            return
        if not self._outbox.on_the_way:
            self._waiting_since = self._loop.time()
            if self._watch_at > self._waiting_since + self._try_seconds:  # it was set for the idle time
                self._watchdog.cancel()
                self._watch_in(self._try_seconds)
        for item in self._outbox.first_time():
            self._send(item)

    def note_progress(self) -> None:
        self._waiting_since = self._loop.time()

    def close(self) -> None:
        self._masters.remove_listener(self._look_for_leader)
        self._watchdog.cancel()
        self._sending.cancel()

    def _send(self, item: Item) -> None:
        self._outgoing.put_nowait(command_to_wire(Command(self._outbox.session, item.number, item.write, item.since)))

    async def _send_all(self) -> None:
        # Not a request iterator: when one is cancelled, gRPC formats a traceback. That delays a failover by 1 to 3 ms.
        with suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):  # the call has ended, and its reader learns why
            while True:
                command = await self._outgoing.get()
                began = self._loop.time()
                await self.call.write(command)
                # Flow control has delayed this command, so the master is alive and reads. Long posts take time, and
                # another master would not be faster.
                if self._loop.time() - began > timing.BLOCKED_SEND_SECONDS:
                    self.note_progress()

    def _watch_in(self, seconds: float) -> None:
        # uvloop's handles have no `when()` for delays below 0.5 ms, so keep the time here.
        self._watch_at = self._loop.time() + seconds
        self._watchdog = self._loop.call_later(seconds, self._watch)

    def _watch(self) -> None:
        limit_seconds = self._try_seconds if self._outbox.on_the_way else self._rest_seconds
        left_seconds = self._waiting_since + limit_seconds - self._loop.time()
        if left_seconds > 0:
            self._watch_in(left_seconds)
        else:
            if self._outbox.on_the_way:
                self.link.probe()
            else:
                self._draining = True
            self.call.cancel()

    def _look_for_leader(self) -> None:
        leader = self._masters.leader
        if leader is not None and leader is not self.link and not self._draining:
            self._draining = True
            if self.moved:
                self.call.cancel()
