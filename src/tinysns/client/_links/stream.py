"""What the two streams of a link have in common, and the errors with which they end."""

import asyncio
import sys
from abc import ABC, abstractmethod
from contextlib import suppress
from typing import Generic, TypeAlias, TypeVar

from grpc.aio import AioRpcError, StreamStreamCall

from tinysns.runtime.tasks import Tasks

Q = TypeVar("Q")
A = TypeVar("A")

# For both streams: a longer token is the metadata of a stream of its own. A master rejects long messages, and would end
# the stream of all users.
MAX_MESSAGE_TOKEN_CHARACTERS = 512


class LinkLost(Exception):
    """A call has ended without an answer. The text completes a sentence that starts with the master's address."""


class OpenAgain(Exception):
    """A timeline or session must start again, but no master has failed."""


Failure: TypeAlias = AioRpcError | LinkLost
FAILURES = (AioRpcError, LinkLost)


class Stream(ABC, Generic[Q, A]):
    """A two-way call. One task reads it. Another one writes it, and runs only while `_next_message` has messages."""

    def __init__(self, call: "StreamStreamCall[Q, A]", tasks: Tasks, name: str) -> None:
        self.over = False
        self._call, self._tasks, self._name = call, tasks, name
        self._sending: asyncio.Task[None] | None = None
        tasks.start(f"read {name}", self._read())

    def end(self, error: Failure) -> None:
        """End the stream, unless it is over."""
        if not self.over:
            self.over = True
            self._call.cancel()
            if self._sending is not None:
                self._sending.cancel()
                self._sending = None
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

    async def _send(self) -> None:
        # Not a request iterator: when one is cancelled, gRPC formats a traceback. That delays a failover by 1 to 3 ms.
        with suppress(AioRpcError, asyncio.InvalidStateError):  # the call has ended, and `_read` learns why
            while (message := self._next_message()) is not None:
                await self._call.write(message)
            self._sending = None

    async def _read(self) -> None:
        try:
            async for message in self._call:
                if self.over:
                    break
                self._received(message)
        except AioRpcError as e:  # if a write fails at the same moment, gRPC replaces the master's status with INTERNAL
            self.end(e)
        finally:
            self.end(LinkLost("has ended the stream"))
