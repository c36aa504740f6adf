"""Surround each call of a server, so that an error ends it with a status and leaves nothing behind.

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
from functools import partial
from typing import Any, TypeAlias

import grpc
from google.protobuf.message import DecodeError

from tinysns.rpc.failures import AnyContext, CallFailed
from tinysns.rpc.raw import malformed
from tinysns.runtime.garbage import drop_tracebacks

Handler: TypeAlias = "grpc.RpcMethodHandler[Any, Any]"
Serve: TypeAlias = Callable[[Any, AnyContext], Any]


class CallEnds(grpc.aio.ServerInterceptor):
    """The first interceptor of a port, which surrounds all others."""

    def __init__(self) -> None:
        self.accepted_calls = 0
        self.begun_calls = 0
        """the accepted calls whose handler has begun"""

    async def intercept_service(
        self,
        continuation: "Callable[[grpc.HandlerCallDetails], Awaitable[Handler | None]]",
        handler_call_details: grpc.HandlerCallDetails,
    ) -> "Handler | None":
        self.accepted_calls += 1
        handler = await continuation(handler_call_details)
        if handler is None:
            self.begun_calls += 1  # gRPC's own handler ends it
            return None
        parse = handler.request_deserializer and partial(_parse, handler.request_deserializer)
        serve = partial(self._begin, function_of(handler))
        if handler.request_streaming:
            return replaced(handler, partial(serve, None), parse)
        return replaced(handler, partial(serve, parse), None)  # gRPC would parse it before the handler begins

    async def _begin(
        self, serve: Serve, parse: Callable[[bytes], Any] | None, request: Any, context: AnyContext
    ) -> Any:
        self.begun_calls += 1
        return await _serve(serve, parse, request, context)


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


async def _serve(serve: Serve, parse: Callable[[bytes], Any] | None, request: Any, context: AnyContext) -> Any:
    try:
        try:
            serving = serve(parse(request) if parse else request, context)
            if not inspect.isasyncgen(serving):
                return await serving
            async with aclosing(serving):  # gRPC's own service for reflection is a generator
                async for response in serving:
                    await context.write(response)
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
    return None


def _drop_when_call_has_ended(error: BaseException) -> None:
    """Drop the error's tracebacks after gRPC's task has ended.

    gRPC's compiled code crashes the process if an error loses its traceback while gRPC handles it.
    """
    task = asyncio.current_task()
    assert task is not None
    task.add_done_callback(lambda _: drop_tracebacks(error))
