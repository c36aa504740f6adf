"""A router and a master in one server, which rejects calls as an overloaded master does, and records them."""

import time
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import NamedTuple

import grpc

from tinysns.wire.v1 import router_pb2, sns_pb2

_REJECTIONS = grpc.StatusCode.CANCELLED, grpc.StatusCode.RESOURCE_EXHAUSTED  # the service config retries neither
_REPLIES = {
    "Login": sns_pb2.LoginReply(),
    "Follow": sns_pb2.FollowReply(),
    "CreatePost": sns_pb2.CreatePostReply(position=1),
    "GetPosts": sns_pb2.PostPage(),
    "Timeline": None,  # fails for good, which ends the program
}


class Attempt(NamedTuple):
    arrival: float
    seconds_left: float | None


Calls = dict[tuple[str, bytes], list[Attempt]]
"""The attempts of each method and request. A retry with another key would be another call."""


@asynccontextmanager
async def overloaded_master(rejections: float) -> AsyncIterator[tuple[str, Calls]]:
    """Reject each call this many times. Yield the address, and the calls so far."""
    calls: Calls = defaultdict(list)

    async def get_masters(request: bytes, context: grpc.aio.ServicerContext) -> bytes:
        return router_pb2.Masters(addresses=[address]).SerializeToString()

    async def serve(method: str, request: bytes, context: grpc.aio.ServicerContext) -> bytes:
        attempts = calls[method, request]
        attempts.append(Attempt(time.monotonic(), context.time_remaining()))
        if len(attempts) <= rejections:
            await context.abort(_REJECTIONS[len(attempts) % len(_REJECTIONS)], "overloaded")
        if (reply := _REPLIES[method]) is None:
            await context.abort(grpc.StatusCode.NOT_FOUND, "no such timeline")
        return reply.SerializeToString()

    services = {"Router": {"GetMasters": get_masters}, "Sns": {method: partial(serve, method) for method in _REPLIES}}
    server = grpc.aio.server()
    for service, methods in services.items():
        handlers = {name: grpc.unary_unary_rpc_method_handler(method) for name, method in methods.items()}
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(f"tinysns.v1.{service}", handlers)])
    # Linux connects 0.0.0.0 to the loopback interface. Go would use no proxy for 127.0.0.1 in any case.
    address = f"0.0.0.0:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    try:
        yield address, calls
    finally:
        await server.stop(None)
