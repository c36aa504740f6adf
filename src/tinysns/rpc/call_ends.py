"""Surround each call of a server, so that it stays within the budget (budget.py), and an error ends it with a status.

    the handler                                 the call
    raises CallFailed                           ends with that status, which is definite by default
    gets a message that cannot be parsed        ends with INVALID_ARGUMENT
    writes to a client that has just left       ends without a line in the log
    raises any other error                      ends with UNKNOWN, and gRPC logs the traceback

If gRPC cannot send the end of a call, it logs an error. runtime/process.py drops that record.

gRPC keeps the last error in the call's context, which makes a cycle with the call's frames and messages. So the errors
of a call lose their tracebacks once it has ended.
"""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeAlias

import grpc
from google.protobuf.message import DecodeError

from tinysns.rpc.budget import MAX_RECEIVED_BYTES, SHORT_BYTES, Budget, Call, wait_in_time
from tinysns.rpc.failures import AnyContext, CallFailed
from tinysns.rpc.raw import malformed, receive
from tinysns.rpc.room import Claim
from tinysns.runtime.garbage import drop_tracebacks

Handler: TypeAlias = "grpc.RpcMethodHandler[Any, Any]"
Serve: TypeAlias = Callable[[Any, AnyContext], Any]


@dataclass(frozen=True, slots=True)
class Screened:
    """The function of a unary method, with a check that can end a call before its request is read, which is cheaper."""

    screen: Callable[[Any], Awaitable[None]]  # gets the context
    serve: Serve

    def __call__(self, request: Any, context: AnyContext) -> Any:
        return self.serve(request, context)


class CallEnds(grpc.aio.ServerInterceptor):
    """The first interceptor of a port, which surrounds all others. They run only for the first call of each method."""

    def __init__(self) -> None:
        self.budget = Budget()
        self.accepted_calls = self.open_calls = 0
        self.dead_calls = 0
        """the accepted calls whose caller had left before their request was read"""
        self._handlers: dict[str, Handler] = {}  # by method

    async def intercept_service(
        self,
        continuation: "Callable[[grpc.HandlerCallDetails], Awaitable[Handler | None]]",
        handler_call_details: grpc.HandlerCallDetails,
    ) -> "Handler | None":
        self.accepted_calls += 1
        method = handler_call_details.method
        if method not in self._handlers and (handler := await continuation(handler_call_details)):
            self._handlers[method] = self._surrounded(handler)
        return self._handlers.get(method)

    def _surrounded(self, handler: Handler) -> Handler:
        """Make each method take a stream, because gRPC would receive a single request before there is room for it."""
        parse = handler.request_deserializer and partial(_parse, handler.request_deserializer)
        make = (
            grpc.stream_stream_rpc_method_handler
            if handler.response_streaming
            else grpc.stream_unary_rpc_method_handler
        )
        if handler.request_streaming:
            serve = partial(_serve_stream, function_of(handler))
            return make(partial(self._serve, serve), parse, handler.response_serializer)
        serve = partial(self._serve_single, function_of(handler), parse)
        return make(partial(self._serve, serve), None, handler.response_serializer)

    async def _serve(
        self, serve: Callable[[Call, Any, AnyContext], Awaitable[Any]], requests: Any, context: AnyContext
    ) -> Any:
        self.open_calls += 1
        try:
            try:
                return await serve(Call(self.budget, context.peer()), requests, context)
            except CallFailed as e:
                await e.end(context, definite=True)
        except grpc.aio.InternalError as e:
            _drop_when_call_has_ended(e)
            context.set_code(grpc.StatusCode.UNAVAILABLE)  # if the client is still there, it must not see a success
        except (grpc.aio.BaseError, asyncio.CancelledError) as e:  # gRPC knows these, such as that of an abort
            _drop_when_call_has_ended(e)
            raise
        except Exception as e:  # other calls can share this error, so gRPC gets one that only this call has
            own = RuntimeError(f"{type(e).__name__}: {e}")
            _drop_when_call_has_ended(own)
            raise own from e
        finally:
            self.open_calls -= 1
        return None

    async def _serve_single(
        self, serve: Serve, parse: Callable[[bytes], Any] | None, call: Call, _: object, context: AnyContext
    ) -> Any:
        if isinstance(serve, Screened):
            await serve.screen(context)
        upload, raw = Claim(self.budget.uploads, call.peer, awaits_peer=True), None
        request = Claim(self.budget.requests, call.peer)
        try:
            if not upload.try_set(MAX_RECEIVED_BYTES):  # a rejection is indefinite: an earlier attempt may have run
                await wait_in_time(upload, MAX_RECEIVED_BYTES, context, definite=False)
            if (raw := await receive(context)) is None:
                raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "NO_REQUEST", "the call has no request; send one")
            if len(raw) > SHORT_BYTES and not request.try_set(len(raw)):
                upload.awaits_peer = False
                await wait_in_time(request, len(raw), context, definite=False)
            upload.set(0)
            return await call.with_room(partial(serve, parse(raw) if parse else raw, context), context)
        finally:
            upload.set(0)
            request.set(0)
            self.dead_calls += raw is None


async def _serve_stream(serve: Serve, _: Call, requests: Any, context: AnyContext) -> Any:
    serving = serve(requests, context)
    if not inspect.isasyncgen(serving):
        return await serving
    async with aclosing(serving):  # gRPC's own service for reflection is a generator
        async for response in serving:
            await context.write(response)
    return None


def function_of(handler: Handler) -> Serve:
    serve: Serve = getattr(handler, _kind(handler))
    return serve


def replaced(handler: Handler, serve: Serve, parse: Callable[[bytes], Any] | None) -> Handler:
    """Return a handler for the same kind of call, with another function and another parser."""
    made: Handler = getattr(grpc, f"{_kind(handler)}_rpc_method_handler")(serve, parse, handler.response_serializer)
    return made


def _kind(handler: Handler) -> str:
    return f"{'stream' if handler.request_streaming else 'unary'}_{'stream' if handler.response_streaming else 'unary'}"


def _parse(parse: Callable[[bytes], Any], data: bytes) -> Any:
    try:
        return parse(data)
    except DecodeError:
        raise malformed("the request of this method") from None


def _drop_when_call_has_ended(error: BaseException) -> None:
    """Drop the error's tracebacks after gRPC's task has ended.

    gRPC's compiled code crashes the process if an error loses its traceback while gRPC handles it.
    """
    task = asyncio.current_task()
    assert task is not None
    task.add_done_callback(lambda _: drop_tracebacks(error))
