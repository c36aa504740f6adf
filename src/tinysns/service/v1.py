"""tinysns.v1.Sns: writes that take effect exactly once, timelines from a cursor, and lists.

The handlers work with raw bytes. Posts are serialised once for all readers, and concatenated here without parsing them.
"""

from collections.abc import Sequence

import grpc

from tinysns.replication.interface import Submitter
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context, parse
from tinysns.service.admission import admit, proof_of
from tinysns.service.batches import Batch
from tinysns.service.call_limits import errors_answered, joined_if_fitting, time_limit
from tinysns.service.counters import Counters
from tinysns.service.fanout import Hub
from tinysns.service.opening import Start
from tinysns.service.queries import Queries, in_pieces
from tinysns.service.shared_stream import SharedStream
from tinysns.service.timelines import Timeline, Timelines
from tinysns.service.write_stream import WriteStream
from tinysns.storage.reader import Lists, StoredPost
from tinysns.wire.v1 import sns_pb2

# With shorter intervals, hundreds of streams would take most of a master's time.
_MIN_HEARTBEAT_MS = 20
# A backlog is one message, however long its posts are.
MAX_BACKLOG_POSTS = 50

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
                "Writes": grpc.stream_stream_rpc_method_handler(self.writes),
                "Timeline": grpc.unary_stream_rpc_method_handler(self.timeline),
                "Timelines": grpc.stream_stream_rpc_method_handler(self.timelines),
                "List": grpc.unary_unary_rpc_method_handler(self.list),
                "HasTimeline": grpc.unary_unary_rpc_method_handler(self.has_timeline),
            },
        )

    async def write(self, _: object, context: Context) -> None:
        async with errors_answered(context, definite=False):
            await WriteStream(context, self._submitter, self._hold_seconds, shared=False).serve(self._hub)

    async def writes(self, _: object, context: Context) -> None:
        async with errors_answered(context, definite=False):
            await WriteStream(context, self._submitter, self._hold_seconds, shared=True).serve(self._hub)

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
                await self._catch_up(timeline, request, context)
                if not request.until_now:
                    async for group in timeline.groups(_heartbeat_seconds(request)):
                        await self._send(group, context)

    async def timelines(self, _: object, context: Context) -> None:
        async with errors_answered(context, definite=True):
            await SharedStream(context, self.timeline, self._beating).carry()

    async def _catch_up(self, timeline: Timeline, request: sns_pb2.TimelineRequest, context: Context) -> None:
        """Send the stored posts, and then their ending: in their last message if possible. Messages are costly."""
        async for group in timeline.history():
            if timeline.has_caught_up:
                return await self._send(group, context, _ending(timeline, request))
            await self._send(group, context)
        if ending := _ending(timeline, request):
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
            async with time_limit(context, self._hold_seconds):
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


def _start_of(request: sns_pb2.TimelineRequest) -> Start:
    """Raise CallFailed if the request asks for too long a backlog."""
    if request.backlog and request.newest > MAX_BACKLOG_POSTS:
        sentence = f"a backlog has {MAX_BACKLOG_POSTS} posts at most, not {request.newest}; or turn `backlog` off"
        raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "LONG_BACKLOG", sentence)
    return Start(request.after_position, request.newest, request.backlog)


def _ending(timeline: Timeline, request: sns_pb2.TimelineRequest) -> bytes:
    """Return the fields that follow the stored posts of a live timeline.

    With `newest`, a client needs the cursor even if it has no post. Otherwise, it would ask the next master for the
    newest posts again, and miss those in between (G4).
    """
    if request.until_now:
        return b""
    cursor = timeline.cursor if request.newest and not request.backlog else 0
    return sns_pb2.Posts(caught_up=request.quiet, cursor=cursor).SerializeToString()


def _heartbeat_seconds(request: sns_pb2.TimelineRequest) -> float | None:
    return max(request.heartbeat_ms, _MIN_HEARTBEAT_MS) / 1000 if request.heartbeat_ms and not request.quiet else None


def _serialised(lists: Lists) -> bytes:
    followers = in_pieces(lambda names: sns_pb2.ListReply(followers=names), lists.followers)
    return followers + in_pieces(lambda names: sns_pb2.ListReply(following=names), lists.following)
