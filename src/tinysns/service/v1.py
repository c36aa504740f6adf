"""tinysns.v1.Sns: writes that take effect exactly once, timelines from a cursor, and lists.

The handlers work with raw bytes. Posts are serialised once for all readers, and concatenated here without parsing them.
"""

import asyncio
from collections import deque
from collections.abc import Sequence
from typing import NamedTuple

import grpc

from tinysns.codec import command_from_wire
from tinysns.domain.names import Refused
from tinysns.domain.writes import NO_SPACE_SENTENCE, SESSION_WINDOW, Answer, Outcome
from tinysns.replication.interface import NotServing, Overloaded, Submitter
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context, parse, receive, receive_first
from tinysns.service.admission import admit, proof_of
from tinysns.service.batches import Batch
from tinysns.service.call_limits import errors_answered, held, held_for, joined_if_fitting, overloaded
from tinysns.service.counters import Counters
from tinysns.service.fanout import Hub
from tinysns.service.opening import Start
from tinysns.service.queries import Queries, in_pieces
from tinysns.service.shared_stream import SharedStream
from tinysns.service.timelines import Timeline, Timelines
from tinysns.storage.reader import Lists, StoredPost
from tinysns.wire.v1 import sns_pb2

# With shorter intervals, hundreds of streams would take most of a master's time.
_MIN_HEARTBEAT_MS = 20
# Limit for the unanswered writes of one stream. A full stream is not read, and gRPC's flow control stops the client.
MAX_STREAM_BYTES = 2 * 1024 * 1024
# A backlog is one message, however long its posts are.
MAX_BACKLOG_POSTS = 50
_CAUGHT_UP = sns_pb2.Posts(caught_up=True).SerializeToString()

SERVICE = sns_pb2.DESCRIPTOR.services_by_name["Sns"].full_name


class SnsService:
    """Handlers of tinysns.v1.Sns."""

    def __init__(
        self,
        submitter: Submitter,
        hub: Hub,
        reads: Queries,
        timelines: Timelines,
        counters: Counters,
        hold_seconds: float,
    ) -> None:
        self._submitter = submitter
        self._hub = hub
        self._reads = reads
        self._timelines = timelines
        self._counters = counters
        self._hold_seconds = hold_seconds
        self._beating = set[SharedStream]()

    def handlers(self) -> grpc.GenericRpcHandler:
        return grpc.method_handlers_generic_handler(
            SERVICE,
            {
                "Write": grpc.stream_stream_rpc_method_handler(self.write),
                "Timeline": grpc.unary_stream_rpc_method_handler(self.timeline),
                "Timelines": grpc.stream_stream_rpc_method_handler(self.timelines),
                "List": grpc.unary_unary_rpc_method_handler(self.list),
                "HasTimeline": grpc.unary_unary_rpc_method_handler(self.has_timeline),
            },
        )

    async def write(self, _: object, context: Context) -> None:
        async with errors_answered(context, definite=False):
            stream = _WriteStream(context, self._submitter, self._hold_seconds)
            await stream.serve(self._hub)

    async def timeline(self, raw: bytes, context: Context) -> None:
        async with errors_answered(context, definite=True):
            request = parse(sns_pb2.TimelineRequest, raw)
            start, proof = _start_of(request), proof_of(context, request.token)
            with self._timelines.timeline(request.user, proof, live=not request.until_now) as timeline:
                backlog = await timeline.open(start, context)
                # The headers confirm that the timeline has its starting point: all later posts come after it.
                await context.send_initial_metadata(())
                if request.backlog:
                    await self._send_backlog(timeline, backlog, context)
                await self._catch_up(timeline, _CAUGHT_UP if request.quiet and not request.until_now else b"", context)
                if not request.until_now:
                    async for group in timeline.groups(_heartbeat_seconds(request)):
                        await self._send(group, context)

    async def timelines(self, _: object, context: Context) -> None:
        async with errors_answered(context, definite=True):
            await SharedStream(context, self.timeline, self._beating).carry()

    async def _catch_up(self, timeline: Timeline, ending: bytes, context: Context) -> None:
        """Send the stored posts, and then `ending`: in their last message if possible, because messages are costly."""
        async for group in timeline.history():
            last, ending = (ending, b"") if timeline.has_caught_up else (b"", ending)
            await self._send(group, context, last)
        if ending:
            await context.write(ending)

    async def _send(self, group: Sequence[Batch], context: Context, ending: bytes = b"") -> None:
        await context.write(b"".join([batch.native for batch in group]) + ending)
        self._counters.posts_delivered += sum(len(batch.posts) for batch in group)

    async def _send_backlog(self, timeline: Timeline, backlog: Sequence[StoredPost], context: Context) -> None:
        native = Batch(backlog).native if backlog else b""
        await context.write(native + sns_pb2.Posts(cursor=timeline.cursor).SerializeToString())
        self._counters.posts_delivered += len(backlog)

    async def list(self, raw: bytes, context: Context) -> bytes:
        async with errors_answered(context, definite=True):
            request = parse(sns_pb2.ListRequest, raw)
            async with held(context, self._hold_seconds):
                await self._reads.barrier()
            await admit(self._reads, request.user, proof_of(context))
            lists = await self._reads.lists(request.user, _serialised)
            return joined_if_fitting(await self._reads.users(), lists)
        raise AssertionError("errors_answered ends the call")

    async def has_timeline(self, raw: bytes, context: Context) -> bytes:
        async with errors_answered(context, definite=True):
            user = parse(sns_pb2.HasTimelineRequest, raw).user
            return sns_pb2.HasTimelineReply(is_open=self._timelines.is_open(user)).SerializeToString()
        raise AssertionError("errors_answered ends the call")


class _Submitted(NamedTuple):
    """An unanswered write."""

    number: int
    answer: "asyncio.Future[Answer]"
    at: float  # when it was submitted, in loop time
    size_bytes: int


class _WriteStream:
    """The writes of one session. They are submitted as they arrive, and answered in the same order. At most
    SESSION_WINDOW writes are in flight.

    A stream has two tasks: one reads and submits, the other sends the answers. A write has no task of its own.
    """

    def __init__(self, context: Context, submitter: Submitter, hold_seconds: float) -> None:
        self._context = context
        self._submitter = submitter
        self._hold_seconds = hold_seconds if context.time_remaining() is None else None
        self._loop = asyncio.get_running_loop()
        self._session = 0
        self._proof = proof_of(context)
        self._room = asyncio.Semaphore(SESSION_WINDOW)
        self._waiting: deque[_Submitted] = deque()  # unanswered writes, in order of arrival
        self._size_bytes = 0  # of `_waiting`
        self._answered = asyncio.Event()
        self._news = asyncio.Event()  # an answer is there, or the stream must end
        self._failure: NotServing | None = None
        self._holding: asyncio.TimerHandle | None = None

    async def serve(self, hub: Hub) -> None:
        """Return when the client has ended its side and has all answers. Raise NotServing, Overloaded or CallFailed."""
        reading = self._loop.create_task(self._read(), name="read writes")
        reading.add_done_callback(self._wake)
        try:
            with hub.refusal(self._fail):
                while self._waiting or not reading.done():
                    await self._news.wait()
                    self._news.clear()
                    await self._answer()
            reading.result()
        finally:
            if self._holding is not None:
                self._holding.cancel()
            # This only stops waiting: submitted writes can still take effect.
            for submitted in self._waiting:
                if not submitted.answer.cancel():
                    submitted.answer.exception()  # otherwise asyncio logs it as never retrieved
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)

    async def _read(self) -> None:
        """Submit writes until the client ends its side. Raise CallFailed for a bad message; `serve` first sends the
        answers to the writes before it."""
        while True:
            await self._room.acquire()  # while nothing is read, flow control stops the client
            while self._size_bytes >= MAX_STREAM_BYTES:
                self._answered.clear()
                await self._answered.wait()
            raw = await (receive(self._context) if self._session else receive_first(self._context))
            if raw is None:
                return
            self._take(parse(sns_pb2.Command, raw), len(raw))

    def _take(self, message: sns_pb2.Command, size_bytes: int) -> None:
        if self._session and message.session != self._session:
            raise CallFailed(
                grpc.StatusCode.INVALID_ARGUMENT,
                "SECOND_SESSION",
                "a Write stream carries the writes of one session; open another stream for another session",
            )
        self._session, message.proof = message.session, self._proof
        answer: asyncio.Future[Answer]
        try:
            answer = self._submitter.submit(command_from_wire(message))
        except (Refused, NotServing) as e:
            answer = self._loop.create_future()
            answer.set_exception(e)
        answer.add_done_callback(self._wake)
        self._waiting.append(_Submitted(message.number, answer, self._loop.time(), size_bytes))
        self._size_bytes += size_bytes
        if self._hold_seconds is not None and self._holding is None:
            self._holding = self._loop.call_later(self._hold_seconds, self._hold)

    def _wake(self, _: object) -> None:
        self._news.set()

    def _fail(self, error: NotServing) -> None:
        self._failure = self._failure or error
        self._news.set()

    def _hold(self) -> None:
        """Fail the stream if its oldest write has waited for `_hold_seconds`. Otherwise, check again when it has."""
        self._holding = None
        if self._waiting and self._hold_seconds is not None:
            left_seconds = self._waiting[0].at + self._hold_seconds - self._loop.time()
            if left_seconds <= 0:
                self._fail(held_for(self._hold_seconds))
            else:
                self._holding = self._loop.call_later(left_seconds, self._hold)

    async def _answer(self) -> None:
        """Send all ready answers as one message. Then raise the error of the next write or of the stream, if any."""
        answers: list[sns_pb2.Answer] = []
        error: BaseException | None = None
        while error is None and self._waiting and self._waiting[0].answer.done():
            submitted = self._waiting[0]
            error = submitted.answer.exception()
            if error is None:
                answers.append(_to_wire(submitted.number, submitted.answer.result()))
            elif isinstance(error, Refused):
                answers.append(sns_pb2.Answer(number=submitted.number, outcome=sns_pb2.INVALID, detail=str(error)))
                error = None
            if error is None:
                self._size_bytes -= self._waiting.popleft().size_bytes
        if answers:
            await self._context.write(sns_pb2.Answers(answers=answers).SerializeToString())
            self._answered.set()
            for _ in answers:
                self._room.release()
        if isinstance(error, Overloaded) and len(self._waiting) > 1:
            raise overloaded(error, definite=False)
        if (failure := error or self._failure) is not None:
            raise failure


def _start_of(request: sns_pb2.TimelineRequest) -> Start:
    """Raise CallFailed if the request asks for too long a backlog."""
    if request.backlog and request.newest > MAX_BACKLOG_POSTS:
        sentence = f"a backlog has {MAX_BACKLOG_POSTS} posts at most, not {request.newest}; or turn `backlog` off"
        raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "LONG_BACKLOG", sentence)
    return Start(request.after_position, request.newest, request.backlog)


def _heartbeat_seconds(request: sns_pb2.TimelineRequest) -> float | None:
    return max(request.heartbeat_ms, _MIN_HEARTBEAT_MS) / 1000 if request.heartbeat_ms and not request.quiet else None


def _serialised(lists: Lists) -> bytes:
    followers = in_pieces(lambda names: sns_pb2.ListReply(followers=names), lists.followers)
    return followers + in_pieces(lambda names: sns_pb2.ListReply(following=names), lists.following)


def _to_wire(number: int, answer: Answer) -> sns_pb2.Answer:
    return sns_pb2.Answer(
        number=number,
        outcome=answer.outcome.name,
        position=answer.position,
        expected=answer.expected,
        detail=_DETAILS.get(answer.outcome, ""),
    )


_DETAILS = {
    Outcome.INVALID: "the log entry had no room for this write; send it again",
    Outcome.NO_SPACE: NO_SPACE_SENTENCE,
}
