"""Carry the writes of all sessions to a master on one stream (`Writes` in sns.proto).

A gRPC message costs more than the write in it. So writes that wait at the same moment share a message, and the sessions
take turns with one write each. No write is delayed for that. The master answers in the order of the writes.
"""

from collections import OrderedDict, deque
from collections.abc import Callable
from typing import Protocol

import grpc

from tinysns.client._links import timing
from tinysns.client._links.stream import Failure, Late, LinkLost, OpenAgain, Stream
from tinysns.domain import pace
from tinysns.rpc import calls
from tinysns.rpc.bearer import bearer
from tinysns.rpc.failures import info
from tinysns.runtime.alarm import Alarm
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import Answer, Answers, Command, Commands

# A message ends after so many commands. With all writes in one, this client and its master would wait for each other.
_MESSAGE_COMMANDS = 32
_MESSAGE_BYTES = 64 * 1024  # only a message with a single command is longer


class Writer(Protocol):
    """A session, as its stream uses it."""

    token: str
    is_one_of_many: bool
    """Whether its master gets more time while it has the writes of many sessions (`rests` of Session)."""
    attempt: int
    """It changes when the session sends its writes again. Answers to an earlier attempt are dropped."""

    @property
    def try_seconds(self) -> float: ...

    def next_command(self, stream: "WriteStream") -> Command | None: ...

    def on_answer(self, answer: Answer) -> None: ...

    def on_end(self, stream: "WriteStream", error: Failure | OpenAgain) -> None: ...


class WriteStream(Stream[Commands, Answers]):
    """It ends if an answer is late, and after some time without writes.

    `token`: the stream's metadata. Other tokens travel in the messages.
    `on_late`: called when an answer is late.
    """

    def __init__(self, channel: grpc.aio.Channel, tasks: Tasks, token: str, on_late: Callable[[], None]) -> None:
        super().__init__(calls.writes(channel)(metadata=bearer(token)), tasks, "writes")
        self.rejects_tokens = False
        """Whether the stream has ended because the master runs release 0.3.0, which takes tokens only as metadata."""
        self._token, self._on_late = token, on_late
        self._ready = OrderedDict[Writer, None]()
        self._unanswered = deque[tuple[Writer, int]]()  # for each command: its writer, and the attempt
        self._taken = deque[tuple[Command, str]]()  # with its token: those of `_unanswered` that are not sent
        self._alarm = Alarm(self._on_due)
        self._is_extended = False

    @property
    def is_busy(self) -> bool:
        return bool(self._unanswered or self._ready)

    def wake(self, writer: Writer) -> None:
        """Take commands from this writer, until it has none."""
        self._ready[writer] = None
        self._send_soon()

    def _next_message(self) -> Commands | None:
        was_idle, commands, tokens, free_bytes = not self._unanswered, list[Command](), list[str](), _MESSAGE_BYTES
        while len(commands) < _MESSAGE_COMMANDS and (self._taken or self._take()):
            command, token = self._taken[0]
            free_bytes -= command.ByteSize() + len(token)
            if commands and free_bytes < 0:
                break
            self._taken.popleft()
            commands.append(command)
            tokens.append(token)
        if was_idle:
            self._note_progress()
        if any(tokens):
            return Commands(with_tokens=commands, tokens=tokens)
        return Commands(commands=commands) if commands else None

    def _take(self) -> bool:
        """Take a command from the writer whose turn it is. Return False if no writer has one."""
        while self._ready:
            writer = next(iter(self._ready))
            if (command := writer.next_command(self)) is not None:
                self._ready.move_to_end(writer)
                self._unanswered.append((writer, writer.attempt))
                self._taken.append((command, "" if writer.token == self._token else writer.token))
                return True
            del self._ready[writer]
        return False

    async def _write(self, message: Commands) -> None:
        began = self._alarm.now()
        await self._call.write(message)
        # Flow control has delayed this message, so the master is alive and reads. Long posts take time, and another
        # master would not be faster.
        if self._alarm.now() - began > timing.BLOCKED_SEND_SECONDS:
            self._note_progress()

    def _received(self, message: Answers) -> None:
        for answer in message.answers[:]:  # an iterator over the field is slower
            writer, attempt = self._unanswered.popleft()
            if attempt == writer.attempt:
                writer.on_answer(answer)
        self._note_progress()

    def _note_progress(self) -> None:
        if not self.over:
            self._is_extended = False
            self._alarm.set(self._unanswered[0][0].try_seconds if self._unanswered else timing.IDLE_STREAM_SECONDS)

    def _on_due(self) -> None:
        if not self._unanswered:
            return self._note_progress() if self._ready else self.end(LinkLost("is not used"))
        self._on_late()
        first = self._unanswered[0][0]
        if first.is_one_of_many and not self._is_extended:  # retries would only add to the writes of the others
            queued_seconds = pace.crowd_seconds(len({writer for writer, _ in self._unanswered}))
            if (more_seconds := min(queued_seconds, timing.MAX_ANSWER_SECONDS) - first.try_seconds) > 0:
                self._is_extended = True
                return self._alarm.set(more_seconds)
        self.end(Late("does not answer"))

    def _ended(self, error: Failure) -> None:
        self._alarm.close()
        self.rejects_tokens = isinstance(error, grpc.aio.AioRpcError) and info(error)[0] == "COMMAND_COUNT"
        writers = dict.fromkeys([*(writer for writer, _ in self._unanswered), *self._ready])
        self._unanswered.clear()
        self._ready.clear()
        for writer in writers:
            writer.on_end(self, OpenAgain() if self.rejects_tokens else error)
