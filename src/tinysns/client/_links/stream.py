"""What the two streams of a link have in common, and the errors with which they end."""

import asyncio
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Generic, TypeAlias, TypeVar

from grpc.aio import AioRpcError, StreamStreamCall

from tinysns.runtime.tasks import Tasks

Q = TypeVar("Q")
A = TypeVar("A")

# For both streams: a longer token is the metadata of a stream of its own. A master rejects long messages, and would end
# the stream of all users.
MAX_MESSAGE_TOKEN_CHARACTERS = 512

_stuck_calls: list[object] = []


class LinkLost(Exception):
    """A call has ended without an answer. The text completes a sentence that starts with the master's address."""


class OpenAgain(Exception):
    """A timeline or session must start again, but no master has failed."""


Failure: TypeAlias = AioRpcError | LinkLost
FAILURES = (AioRpcError, LinkLost)


class Stream(ABC, Generic[Q, A]):
    """A two-way call. One task reads it. Another one writes it, and runs only while `_next_message` has messages.

    `begin`: starts the call.
    """

    def __init__(self, begin: Callable[[], "StreamStreamCall[Q, A]"], tasks: Tasks, name: str) -> None:
        self.over = False
        self._tasks, self._name = tasks, name
        self._call: StreamStreamCall[Q, A] | None = None  # from the start of `_read` until the end
        self._sending: asyncio.Task[None] | None = None
        self._is_connected = False
        self._reading = tasks.start(f"read {name}", self._read(begin))

    @property
    def is_stopped(self) -> bool:
        """Whether the client or its event loop ends. A failover would then start tasks that nothing ends."""
        return self._reading.cancelling() > 0  # nothing else cancels that task

    def end(self, error: Failure) -> None:
        """End the stream, unless it is over."""
        if not self.over:
            self.over = True
            if self._call is not None:
                self._call.cancel()
            if self._sending is not None:
                self._end_sending(self._sending)
            self._call = self._sending = None
            self._ended(error)

    @abstractmethod
    def _next_message(self) -> Q | None:
        """Return the next message to send, or None if there is none at the moment."""

    @abstractmethod
    def _received(self, message: A) -> None: ...

    @abstractmethod
    def _ended(self, error: Failure) -> None: ...

    def _send_soon(self) -> None:
        if self._sending is None and not self.over and not sys.is_finalizing():  # then, no event loop runs
            self._sending = self._tasks.start(f"write {self._name}", self._send())

    def _end_sending(self, sending: asyncio.Task[None]) -> None:
        """Let a write end by itself: gRPC cannot cancel one that waits for a full socket."""
        if not self._is_connected:
            sending.cancel()
        elif sending.cancelling():  # the event loop or the router ends, and the task does not wait for its write
            _keep_if_stuck(self._call, sending)
        else:
            self._tasks.let_end(sending)
            sending.add_done_callback(partial(_keep_if_stuck, self._call))

    async def _send(self) -> None:
        # Not a request iterator: when one is cancelled, gRPC formats a traceback. That delays a failover by 1 to 3 ms.
        with suppress(AioRpcError, asyncio.InvalidStateError):  # the call has ended, and `_read` learns why
            while (call := self._call) is not None and (message := self._next_message()) is not None:
                if not self._is_connected:
                    await call.wait_for_connection()
                    self._is_connected = True
                await call.write(message)
            self._sending = None

    async def _read(self, begin: Callable[[], "StreamStreamCall[Q, A]"]) -> None:
        """Start the call, and read it to its end. A call that is never read, or left in between, forms a cycle."""
        if self.over:
            return
        try:
            self._call = self._tasks.adopt(begin)
            async for message in self._call:
                if not self.over:
                    self._received(message)
        except AioRpcError as e:  # if a write fails at the same moment, gRPC replaces the master's status with INTERNAL
            self.end(e.with_traceback(None))  # its frames hold the call
        finally:
            self.end(LinkLost("has ended the stream"))


def _keep_if_stuck(call: object, sending: asyncio.Task[None]) -> None:
    """Keep a call whose write outlives the event loop. When Python frees the last call, gRPC waits for all writes."""
    if sending.cancelling() and not _stuck_calls:  # one is enough: no other call can be the last
        _stuck_calls.append(call)
