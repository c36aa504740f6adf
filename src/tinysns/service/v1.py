"""tinysns.v1.Sns: writes that take effect exactly once, timelines from a cursor, and lists.

The handlers work with raw bytes. Posts are serialised once for all readers, and concatenated here without parsing them.
"""

import grpc

from tinysns.replication.interface import Submitter
from tinysns.rpc.raw import Context, parse, send
from tinysns.service.admission import admit, proof_of
from tinysns.service.call_limits import errors_answered, joined_if_fitting, time_limit
from tinysns.service.feed import Timelines
from tinysns.service.queries import in_pieces
from tinysns.service.shared_stream import SharedStream
from tinysns.service.timeline import Delivery, Ended
from tinysns.service.write_stream import WriteStream
from tinysns.storage.reader import Lists
from tinysns.wire.v1 import sns_pb2

SERVICE = sns_pb2.DESCRIPTOR.services_by_name["Sns"].full_name


class SnsService:
    """Handlers of tinysns.v1.Sns."""

    def __init__(self, submitter: Submitter, timelines: Timelines, hold_seconds: float) -> None:
        self._submitter = submitter
        self._timelines, self._hub, self._reads = timelines, timelines.hub, timelines.reads
        self._hold_seconds = hold_seconds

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
            with self._timelines.feed(self._hold_seconds if context.time_remaining() is None else None) as feed:
                feed.open(0, request, proof_of(context, request.token))
                while not isinstance(news := (await feed.next())[1], Ended):
                    if not isinstance(news, Delivery):
                        await context.send_initial_metadata(())
                    elif not await send(context, news.serialised()):
                        return
                if news.error is not None:
                    raise news.error

    async def timelines(self, _: object, context: Context) -> None:
        async with errors_answered(context, definite=True):
            with self._timelines.feed(self._hold_seconds) as feed:
                await SharedStream(context, feed, self._timelines).carry()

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
            return sns_pb2.HasTimelineReply(is_open=self._hub.has_subscriber(user)).SerializeToString()
        raise AssertionError("errors_answered ends the call")


def _serialised(lists: Lists) -> bytes:
    followers = in_pieces(lambda names: sns_pb2.ListReply(followers=names), lists.followers)
    return followers + in_pieces(lambda names: sns_pb2.ListReply(following=names), lists.following)
