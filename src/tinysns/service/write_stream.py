"""Serve a stream of writes: `Write` in sns.proto for one session, or `Writes` for many.

Terms: to *submit* a write is to pass it to consensus. Its *answer* is ready once this master has applied it. A *shared*
stream (`Writes`) carries many sessions, and several writes in a message.

Invariant: answers leave in the order in which their writes arrived, and the unanswered writes are limited.

1. One task reads messages and submits their writes. It pauses while too many are unanswered (also rpc/budget.py).
2. Another task waits for the oldest answer. It sends that one, and the ready answers after it, in one message.
3. An invalid write gets the answer INVALID, and the stream continues.
4. The stream fails if this master stops serving or is overloaded, or if the oldest write waits too long. Submitted
   writes can still take effect. The client sends them again with the same numbers (domain/writes.py).
"""

import asyncio
from collections import deque
from collections.abc import Sequence
from itertools import zip_longest
from typing import NamedTuple, cast, get_args

import grpc

from tinysns.codec import command_from_wire
from tinysns.domain.levels import LevelTooLow
from tinysns.domain.names import Refused
from tinysns.domain.writes import KINDS, NO_SPACE_SENTENCE, SESSION_WINDOW, Answer, OperatorWrite, Outcome
from tinysns.replication.interface import NotServing, Overloaded, Submitter
from tinysns.rpc import budget
from tinysns.rpc.channels import MAX_MESSAGE_COMMANDS
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context, parse, receive, receive_first
from tinysns.rpc.tls import OPERATOR, holder
from tinysns.runtime.garbage import drop_tracebacks
from tinysns.service.call_limits import overloaded, time_limit, timed_out
from tinysns.service.counters import Counters
from tinysns.service.reads.admission import proof_of
from tinysns.service.requests import Method, Result, result_of
from tinysns.service.timelines.hub import Hub
from tinysns.wire.v1 import sns_pb2

# Limits for the unanswered writes of one stream. A full stream is not read, and gRPC's flow control stops the client.
MAX_STREAM_BYTES = 2 * 1024 * 1024
MAX_SHARED_WRITES = 1024  # for `Writes`; the limit for `Write` is SESSION_WINDOW

_OPERATOR_FIELDS = frozenset(KINDS[kind].field for kind in get_args(OperatorWrite))
_DETAILS = {
    Outcome.INVALID: "the log entry had no room for this write; send it again",
    Outcome.NO_SPACE: NO_SPACE_SENTENCE,
}


class _Submitted(NamedTuple):
    """An unanswered write."""

    number: int
    answer: "asyncio.Future[Answer]"
    at: float  # when it was submitted, in loop time
    size_bytes: int


class WriteStream:
    """One call of `Write` or `Writes`. A write has no task of its own.

    `hold_seconds`: the longest wait for an answer. It applies only if the call has no deadline.
    """

    def __init__(
        self, context: Context, submitter: Submitter, counters: Counters, hold_seconds: float, *, shared: bool
    ) -> None:
        self._context = context
        self._submitter = submitter
        self._requests, self._saturation = counters.requests, counters.saturation
        self._hold_seconds = hold_seconds if context.time_remaining() is None else None
        self._shared = shared
        self._loop = asyncio.get_running_loop()
        self._session = 0  # of a stream that is not shared
        self._proof = proof_of(context)
        self._is_operator = holder(context)[1] == OPERATOR
        self._waiting: deque[_Submitted] = deque()  # unanswered writes, in order of arrival
        self._size_bytes = 0  # of `_waiting`
        self._answered = asyncio.Event()
        self._has_work = asyncio.Event()  # an answer is ready, or the stream must end
        self._failure: NotServing | None = None
        self._timer: asyncio.TimerHandle | None = None

    async def serve(self, hub: Hub) -> None:
        """Return when the client has ended its side and has all answers. Raise NotServing, Overloaded or CallFailed."""
        reading = self._loop.create_task(self._read(), name="read writes")
        reading.add_done_callback(self._wake)
        try:
            with hub.refusal(self._fail):
                while self._waiting or not reading.done():
                    await self._has_work.wait()
                    self._has_work.clear()
                    await self._answer()
            reading.result()
        except BaseException as e:  # also a cancellation
            for _ in self._waiting:
                self._requests.record(Method.WRITE, result_of(e))
            raise
        finally:
            if self._timer is not None:
                self._timer.cancel()
            # This only stops waiting: submitted writes can still take effect.
            for submitted in self._waiting:
                if not submitted.answer.cancel():
                    submitted.answer.exception()  # otherwise asyncio logs it as never retrieved
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)

    @property
    def _is_full(self) -> bool:
        window = MAX_SHARED_WRITES if self._shared else SESSION_WINDOW
        return len(self._waiting) >= window or self._size_bytes >= MAX_STREAM_BYTES

    async def _read(self) -> None:
        """Submit writes until the client ends its side. Raise CallFailed for a bad message; `serve` first sends the
        answers to the writes before it."""
        raw = await receive_first(self._context)
        while raw is not None:
            is_short = self._size_bytes + len(raw) <= budget.SHORT_BYTES
            await (self._submit_all(raw) if is_short else self._submit_with_room(raw))
            del raw  # otherwise, each idle stream keeps its last message
            while self._is_full:
                self._answered.clear()
                await self._answered.wait()
            raw = await receive(self._context)

    async def _submit_with_room(self, raw: bytes) -> None:
        """Keep the room until the writes are applied or the stream ends. A client can delay the sending of answers."""
        claim = budget.claim_for_requests()
        await claim.wait_for(len(raw))
        try:
            await self._submit_all(raw)
        finally:
            if last := next((one.answer for one in reversed(self._waiting) if not one.answer.done()), None):
                last.add_done_callback(lambda _: claim.set(0))
            else:
                claim.set(0)

    async def _submit_all(self, raw: bytes) -> None:
        commands = self._parse_shared(raw) if self._shared else self._parse_single(raw)
        for command in commands:
            command.by_operator = self._is_operator and command.WhichOneof("write") in _OPERATOR_FIELDS
            answer = self._submit(command)
            if answer.done() and isinstance(answer.exception(), LevelTooLow):
                # Another master may have applied a rise of the level, and an earlier try of this write.
                async with time_limit(self._context, self._hold_seconds):
                    await self._submitter.read_barrier()
                answer = self._submit(command)
            self._expect(command.number, answer, len(raw) // len(commands))

    def _parse_shared(self, raw: bytes) -> Sequence[sns_pb2.Command]:
        message = parse(sns_pb2.Commands, raw)
        commands = message.with_tokens or message.commands
        if len(message.with_tokens) != len(message.tokens) or (message.with_tokens and message.commands):
            text = "a message has either `commands`, or `with_tokens` and as many `tokens`"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "TOKEN_COUNT", text)
        if not 1 <= len(commands) <= MAX_MESSAGE_COMMANDS:
            text = f"a message has 1 to {MAX_MESSAGE_COMMANDS} commands, not {len(commands)}"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "COMMAND_COUNT", text)
        for command, token in zip_longest(commands[:], message.tokens[:]):
            command.proof = proof_of(self._context, token) if token else self._proof
        return commands[:]

    def _parse_single(self, raw: bytes) -> Sequence[sns_pb2.Command]:
        command = parse(sns_pb2.Command, raw)
        if self._session and command.session != self._session:
            text = "a Write stream carries the writes of one session; open another stream, or use Writes"
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "SECOND_SESSION", text)
        self._session, command.proof = command.session, self._proof
        return (command,)

    def _submit(self, message: sns_pb2.Command) -> "asyncio.Future[Answer]":
        answer: asyncio.Future[Answer]
        try:
            answer = self._submitter.submit(command_from_wire(message))
        except (Refused, NotServing) as e:
            answer = self._loop.create_future()
            drop_tracebacks(e)
            answer.set_exception(e)
        return answer

    def _expect(self, number: int, answer: "asyncio.Future[Answer]", size_bytes: int) -> None:
        if not self._waiting:  # answers leave in order, so only the oldest one must wake `serve`
            answer.add_done_callback(self._wake)
        self._waiting.append(_Submitted(number, answer, self._loop.time(), size_bytes))
        self._size_bytes += size_bytes
        if self._hold_seconds is not None and self._timer is None:
            self._timer = self._loop.call_later(self._hold_seconds, self._check_oldest)

    def _wake(self, _: object) -> None:
        self._has_work.set()

    def _fail(self, error: NotServing) -> None:
        self._failure = self._failure or error
        self._has_work.set()

    def _check_oldest(self) -> None:
        """Fail the stream if its oldest write has waited for `_hold_seconds`. Otherwise, check again when it has."""
        self._timer = None
        if self._waiting and self._hold_seconds is not None:
            left_seconds = self._waiting[0].at + self._hold_seconds - self._loop.time()
            if left_seconds <= 0:
                self._fail(timed_out(self._hold_seconds))
            else:
                self._timer = self._loop.call_later(left_seconds, self._check_oldest)

    async def _answer(self) -> None:
        """Send all ready answers as one message. Then raise the error of the next write or of the stream, if any."""
        message = sns_pb2.Answers()
        error: BaseException | None = None
        level = self._submitter.level
        now = self._loop.time()
        if self._waiting and self._waiting[0].answer.done():
            self._saturation.note_write(now - self._waiting[0].at, is_stream_full=self._is_full)
        while self._waiting and self._waiting[0].answer.done():
            number, future, submitted_at, size_bytes = self._waiting[0]
            if (raised := future.exception()) is None:
                answer = future.result()
                _add_answer(message, number, answer, level)
                self._requests.record_write(answer, now - submitted_at)
            elif isinstance(raised, Refused):
                message.answers.add(number=number, outcome=sns_pb2.INVALID, detail=str(raised), level=level)
                self._requests.record(Method.WRITE, Result.INVALID)
            else:
                error = raised
                break
            self._waiting.popleft()
            self._size_bytes -= size_bytes
        if message.answers:
            if self._waiting:
                self._waiting[0].answer.add_done_callback(self._wake)
            await self._context.write(message.SerializeToString())
            self._answered.set()
        # The overloaded write had no effect, but those after it were submitted and can have one.
        if isinstance(error, Overloaded) and len(self._waiting) > 1:
            raise overloaded(error, definite=False)
        if (failure := error or self._failure) is not None:
            raise failure


def _add_answer(message: sns_pb2.Answers, number: int, answer: Answer, level: int) -> None:
    message.answers.add(
        number=number,
        outcome=cast(sns_pb2.Outcome, int(answer.outcome)),
        position=answer.position,
        expected=answer.expected,
        detail=_DETAILS.get(answer.outcome),
        level=level,
    )
