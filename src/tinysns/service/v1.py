"""tinysns.v1.Sns: writes that take effect exactly once, timelines from a cursor, lists and pages.

The handlers work with raw bytes. Posts are serialised once for all timelines, and joined here without parsing them.
"""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, TypeAlias

import grpc
from grpc_status import rpc_status

from tinysns.domain.names import Refused
from tinysns.domain.problems import Code
from tinysns.replication.interface import NotServing, Overloaded, Submitter
from tinysns.rpc import budget, calls
from tinysns.rpc.call_ends import Screened
from tinysns.rpc.channels import MAX_MESSAGE_BYTES
from tinysns.rpc.failures import CallFailed, unknown_user
from tinysns.rpc.raw import Context, parse
from tinysns.rpc.server import Handlers
from tinysns.runtime.limiter import Deadline
from tinysns.service.call_limits import failed, joined_if_fitting, time_limit
from tinysns.service.reads import pages
from tinysns.service.reads.admission import proof_of, verify
from tinysns.service.reads.load import refusal
from tinysns.service.reads.queries import in_pieces
from tinysns.service.reads.query_runner import Lane
from tinysns.service.requests import Method, Result
from tinysns.service.timelines.feed import Feed, Timelines
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.service.timelines.shared_stream import SharedStream
from tinysns.service.write_stream import WriteStream
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1 import sns_pb2

SERVICE = sns_pb2.DESCRIPTOR.services_by_name["Sns"].full_name
_HEALTH_CHECK = calls.SHORTEST_READ.SerializeToString()
_REFUSAL = rpc_status.to_status(refusal().status(definite=True))
_Handler: TypeAlias = Callable[[Any, Context], Awaitable[bytes | None]]


class SnsService:
    """Handlers of tinysns.v1.Sns."""

    def __init__(self, submitter: Submitter, timelines: Timelines, hold_seconds: float) -> None:
        self._submitter = submitter
        self._timelines, self._hub, self._reads = timelines, timelines.hub, timelines.reads
        self._counters = timelines.counters
        self._hold_seconds = hold_seconds

    def add_to(self, server: Handlers) -> None:
        stream, call = grpc.stream_stream_rpc_method_handler, grpc.unary_unary_rpc_method_handler
        methods: dict[str, grpc.RpcMethodHandler[Any, Any]] = {
            "Write": stream(_answering(partial(self.write, False), definite=False)),
            "Writes": stream(_answering(partial(self.write, True), definite=False)),
            "Timelines": stream(_answering(self.timelines)),
            "HasTimeline": call(_answering(self.has_timeline)),
        }
        reads: dict[str, grpc.RpcMethodHandler[Any, Any]] = {
            "Timeline": grpc.unary_stream_rpc_method_handler(_answering(self.timeline)),
            "List": call(self._read(Method.LIST, self.list)),
            "GetPosts": call(self._read(Method.POSTS_PAGE, partial(self.page, pages.of_posts))),
            "GetUsers": call(self._read(Method.USERS_PAGE, self.users)),
            "VerifyToken": call(self._read(Method.VERIFY_TOKEN, self.verify_token)),
        }
        server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(SERVICE, methods),))
        # gRPC has a queue of new calls for each registered method, so a flood of reads delays no other call there.
        server.add_registered_method_handlers(SERVICE, reads)

    def _read(self, method: Method, handler: _Handler) -> _Handler:
        """Count a read, and shed it first, with a status that is ready: even so, a rejection costs part of a page."""
        requests, saturation = self._counters.requests, self._counters.saturation

        async def shed_if_late(context: Context) -> None:
            if saturation.backlog.has_used_up(context.time_remaining()):
                saturation.backlog.note_call(Code.OVERLOADED)
                saturation.note_queued_reads()  # these rejections can stop the growth of the backlog
                requests.record(method, Result.SHED)
                await context.abort_with_status(_REFUSAL)

        async def serve(raw: bytes, context: Context) -> bytes | None:
            if raw == _HEALTH_CHECK:
                return await handler(raw, context)
            saturation.backlog.note_call(Code.OVERLOADED)
            if self._reads.sheds_new_call():
                requests.record(method, Result.SHED)
                await context.abort_with_status(_REFUSAL)
            try:
                with requests.measuring(method):
                    return await handler(raw, context)
            except asyncio.CancelledError:
                saturation.backlog.note_cancellation(context.time_remaining())
                raise

        return Screened(shed_if_late, _answering(serve))

    async def write(self, shared: bool, _: object, context: Context) -> None:
        await WriteStream(context, self._submitter, self._counters, self._hold_seconds, shared=shared).serve(self._hub)

    async def timeline(self, raw: bytes, context: Context) -> None:
        self._counters.saturation.backlog.note_call(Code.OVERLOADED)
        request = parse(sns_pb2.TimelineRequest, raw)
        with self._timelines.feed(self._hold_seconds if context.time_remaining() is None else None) as feed:
            feed.open(0, request, proof_of(context, request.token), context.time_remaining())
            while (message := await _next_posts(feed, context)) is not None:
                await budget.write(context, message)
                del message  # an idle stream must not keep it

    async def timelines(self, _: object, context: Context) -> None:
        with self._timelines.feed(self._hold_seconds) as feed:
            await SharedStream(context, feed, self._timelines).carry()

    async def list(self, raw: bytes, context: Context) -> bytes:
        user = parse(sns_pb2.ListRequest, raw).user
        async with time_limit(context, self._hold_seconds):
            await self._reads.barrier()
        proof_of(context)  # it needs no token, but reports one that came without TLS
        lists = await self._reads.run_until(Deadline.after(context.time_remaining()), _lists, user)
        budget.require_for_reply(len(lists or b""))  # it waits for the users
        return joined_if_fitting(await self._reads.users(), lists)

    async def page(self, query_of: Callable[[bytes], pages.Query], raw: bytes, context: Context) -> bytes:
        query, proof = query_of(raw), proof_of(context)
        async with time_limit(context, self._hold_seconds):
            await self._reads.barrier()
        if raw == _HEALTH_CHECK:  # if it waited for other reads, clients would take this master for one that hangs
            return await self._reads.run_in(Lane.SHORT, pages.read, query, proof)
        return await self._reads.run_until(Deadline.after(context.time_remaining()), pages.read, query, proof)

    async def users(self, raw: bytes, context: Context) -> bytes:
        if raw == _HEALTH_CHECK and calls.OVERLOAD_REPORT in (context.invocation_metadata() or ()):
            self._counters.saturation.note_queued_reads()
        return await self.page(pages.of_users, raw, context)

    async def verify_token(self, raw: bytes, context: Context) -> bytes:
        user, proof = parse(sns_pb2.VerifyTokenRequest, raw).user, proof_of(context)
        async with time_limit(context, self._hold_seconds):
            await self._reads.barrier()
        _, token = await self._reads.run_until(Deadline.after(context.time_remaining()), Lookups.token_of, user)
        verify(user, token, proof)
        return sns_pb2.VerifyTokenReply(is_protected=bool(token)).SerializeToString()

    async def has_timeline(self, raw: bytes, _: Context) -> bytes:
        user = parse(sns_pb2.HasTimelineRequest, raw).user
        return sns_pb2.HasTimelineReply(is_open=self._hub.has_subscriber(user)).SerializeToString()


async def _next_posts(feed: Feed, context: Context) -> bytes | None:
    """Return the next message of the feed's only timeline, or None at its end. Send the headers when it opens."""
    while not isinstance(news := (await feed.next())[1], Ended):
        if isinstance(news, Delivery):
            return news.serialised()
        await context.send_initial_metadata(())
    if news.error is not None:
        raise news.error
    return None


def _answering(handler: _Handler, *, definite: bool = True) -> _Handler:
    """End a call that fails with the matching status. `definite` applies to errors without a value of their own."""

    async def answer(request: Any, context: Context) -> bytes | None:
        try:
            return await handler(request, context)
        except (NotServing, Overloaded, Refused) as e:
            await failed(e).end(context, definite=definite)
        except CallFailed as e:
            await e.end(context, definite=definite)

    return answer


def _lists(lookups: Lookups, user: str) -> bytes | None:
    """Return the followers and follows of `user`, serialised. Return None if they are too long for a message."""
    if lookups.token_of(user)[1] is None:
        raise unknown_user(user)
    if (lists := lookups.lists(user, MAX_MESSAGE_BYTES)) is None:
        return None
    followers = in_pieces(lambda names: sns_pb2.ListReply(followers=names), lists.followers)
    return followers + in_pieces(lambda names: sns_pb2.ListReply(following=names), lists.following)
