"""Carry the writes of many sessions to a master on one stream (`Writes` in sns.proto).

A gRPC message costs more than the write in it. So writes that wait at the same moment share a message. None is delayed
for that.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import NamedTuple, Self

import grpc
from grpc.aio import AioRpcError, Metadata, StreamStreamCall

from tinysns.rpc import calls
from tinysns.rpc.bearer import bearer
from tinysns.rpc.channels import MAX_MESSAGE_COMMANDS
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import Answer, Answers, Command, Commands

# Only a message with a single command is longer. If more bytes wait, the sessions take turns with one command each.
_MESSAGE_BYTES = 64 * 1024

# A stored exception would form a cycle with its traceback (runtime/garbage.py).
_MakeError = Callable[[], BaseException]


class SharingUnsupported(Exception):
    """The master runs a release without shared streams. Open another call on the same link."""


class WriteCalls:
    """Opens the calls for the sessions of one channel."""

    def __init__(self, channel: grpc.aio.Channel, tasks: Tasks) -> None:
        self._channel, self._tasks = channel, tasks
        self._first: StreamStreamCall[Command, Answers] | None = None
        self._shared: _SharedStream | None = None

    def open(self, token: str) -> "StreamStreamCall[Command, Answers] | SharedCall":
        """Return a call for one session. It shares a stream, unless it is the first or has a token."""
        if token or (self._shared and self._shared.unsupported):
            return calls.write(self._channel)(metadata=bearer(token))
        if self._first is None or self._first.done():
            self._first = calls.write(self._channel)()
            return self._first
        if self._shared is None or self._shared.over:
            self._shared = _SharedStream(self._channel, self._tasks)
        return SharedCall(self._shared)


class _Unsent(NamedTuple):
    call: "SharedCall"
    command: Command
    size_bytes: int
    dequeued: asyncio.Event | None  # if its session waits


class _SharedStream:
    """A Writes stream. It ends with its last call. If it fails, each of its calls fails."""

    def __init__(self, channel: grpc.aio.Channel, tasks: Tasks) -> None:
        self.over = False
        self.unsupported = False
        self._calls = set[SharedCall]()
        self._unsent = deque[_Unsent]()
        self._unsent_bytes = 0
        self._has_unsent = asyncio.Event()
        self._unanswered = deque[SharedCall]()  # one for each command, in the order of the answers
        self._stream = calls.writes(channel)()
        self._sending = tasks.start("send shared writes", self._send())
        tasks.start("read shared answers", self._read())

    def add(self, call: "SharedCall") -> None:
        self._calls.add(call)

    def remove(self, call: "SharedCall") -> None:
        """Drop the unsent commands of this call, and the answers to the others."""
        self._calls.discard(call)
        if not self._calls:
            self._end(StopAsyncIteration)

    async def write(self, call: "SharedCall", command: Command) -> None:
        size_bytes = command.ByteSize()
        self._unsent_bytes += size_bytes
        dequeued = asyncio.Event() if self._unsent_bytes > _MESSAGE_BYTES else None
        self._unsent.append(_Unsent(call, command, size_bytes, dequeued))
        self._has_unsent.set()
        if dequeued:
            await dequeued.wait()

    async def _send(self) -> None:
        with suppress(AioRpcError, asyncio.InvalidStateError):  # the stream has ended, and `_read` learns why
            while True:
                await self._has_unsent.wait()
                if commands := self._next_commands():
                    await self._stream.write(Commands(commands=commands))

    def _next_commands(self) -> list[Command]:
        commands: list[Command] = []
        free_bytes = _MESSAGE_BYTES
        while self._unsent:
            call, command, size_bytes, dequeued = self._unsent[0]
            if commands and (size_bytes > free_bytes or len(commands) == MAX_MESSAGE_COMMANDS):
                return commands
            self._unsent.popleft()
            self._unsent_bytes -= size_bytes
            if dequeued:
                dequeued.set()
            if call in self._calls:
                free_bytes -= size_bytes
                commands.append(command)
                self._unanswered.append(call)
        self._has_unsent.clear()
        return commands

    async def _read(self) -> None:
        error: _MakeError = StopAsyncIteration
        try:
            async for message in self._stream:
                if self.over:  # the message was received before the last call left
                    break
                for answer in message.answers:
                    if (call := self._unanswered.popleft()) in self._calls:
                        call.deliver(answer)
        except AioRpcError as e:
            self.unsupported = e.code() is grpc.StatusCode.UNIMPLEMENTED
            error = partial(AioRpcError, e.code(), Metadata(), e.trailing_metadata(), e.details())
        finally:
            self._end(SharingUnsupported if self.unsupported else error)

    def _end(self, error: _MakeError) -> None:
        self.over = True
        self._stream.cancel()
        self._sending.cancel()
        for call in self._calls:
            call.end(error)
        self._calls.clear()
        self._unsent.clear()
        self._unanswered.clear()


class SharedCall:
    """One session on a shared stream. It has the methods of a Write call that a session uses."""

    def __init__(self, stream: _SharedStream) -> None:
        self._stream = stream
        self._unread = Answers()
        self._end: _MakeError | None = None  # raised after the unread answers
        self._reader: asyncio.Future[None] | None = None
        stream.add(self)

    async def write(self, command: Command) -> None:
        """Queue a command. Wait if the stream is congested."""
        if self._end is None:
            await self._stream.write(self, command)

    def cancel(self) -> bool:
        """Leave the stream. After the unread answers, the reader gets a CancelledError, as from a gRPC call."""
        self.end(asyncio.CancelledError)
        self._stream.remove(self)
        return True

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Answers:
        while not self._unread.answers:
            if self._end is not None:
                raise self._end()
            self._reader = asyncio.get_running_loop().create_future()
            await self._reader
        unread, self._unread = self._unread, Answers()
        return unread

    def deliver(self, answer: Answer) -> None:
        self._unread.answers.append(answer)
        self._wake()

    def end(self, error: _MakeError) -> None:
        self._end = self._end or error
        self._wake()

    def _wake(self) -> None:
        if self._reader is not None and not self._reader.done():
            self._reader.set_result(None)
