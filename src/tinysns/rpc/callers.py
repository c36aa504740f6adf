"""Access control: one table of permitted callers for the gRPC methods of all processes, enforced by `Guard`.

A method that is not in the table is not available. Processes of the cluster and operators prove their role with a
certificate (rpc/tls.py). Without certificates, `Guard` checks only that a call comes from an IP address of the cluster.
It cannot tell the hosts apart, and an attacker on the same network can take over such an address.
"""

import importlib
import ipaddress
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import grpc
from google.protobuf.message import Message

from tinysns import wire
from tinysns.domain.writes import KINDS
from tinysns.rpc.call_ends import Handler, function_of, replaced
from tinysns.rpc.failures import AnyContext, CallFailed, abort
from tinysns.rpc.sockets import host_of
from tinysns.rpc.tls import MASTER, OPERATOR, ROUTER, holder
from tinysns.runtime.log_limit import LogLimit

log = logging.getLogger(__name__)

ANYBODY, NOBODY = "anybody", "nobody"
HOST = "host"  # any process on a host of the cluster, checked by IP address

# A longer request that opens a response stream is rejected. It would stay in memory until the stream ends, and anyone
# can open thousands of streams.
MAX_REQUEST_BYTES = 1024

_TABLE = (
    (ANYBODY, "grpc.health.v1.Health", "Check Watch"),
    (ANYBODY, "grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo"),
    (ANYBODY, "tinysns.v1.Sns", " ".join(row.method for row in KINDS.values())),  # the ledger checks their tokens
    (ANYBODY, "tinysns.v1.Sns", "Write Writes Timeline Timelines GetPosts GetUsers List VerifyToken"),
    (ROUTER, "tinysns.v1.Sns", "HasTimeline"),
    (ANYBODY, "tinysns.v1.Router", "GetAvailable GetRoute Watch GetMasters"),
    (MASTER, "tinysns.v1.Router", "AddMaster DualPing"),
    (ANYBODY, "tinysns.v1.Master", "GetStatus GetDigest"),
    (MASTER, "tinysns.v1.Master", "FetchState GetSlice ReportSlice"),
    (OPERATOR, "tinysns.v1.Master", "TransferLeadership ChangeMember RaiseLevel GetLog"),
    (ANYBODY, "tinysns.v1.Slave", "GetStatus"),
    (HOST, "tinysns.v1.Slave", "GetDiary CallBack"),
)


def _course_methods() -> Iterator[str]:
    """Yield the methods of all proto files outside tinysns.v1. Course clients have no certificates.

    Anyone may call the methods for servers as well, because routers ignore these reports.
    """
    for file in Path(wire.__file__).parent.glob("*/*_pb2.py"):
        if file.parent.name != "v1":
            module = importlib.import_module(f"{wire.__name__}.{file.parent.name}.{file.stem}")
            for service in module.DESCRIPTOR.services_by_name.values():
                yield from (f"/{service.full_name}/{method.name}" for method in service.methods)


CALLERS: Mapping[str, str] = dict.fromkeys(_course_methods(), ANYBODY) | {
    f"/{service}/{method}": caller for caller, service, methods in _TABLE for method in methods.split()
}
"""The permitted callers of each method, by its path, such as "/tinysns.v1.Sns/Write"."""


class Guard(grpc.aio.ServerInterceptor):
    """An interceptor that rejects callers without permission, and requests that are too long.

    `hosts`: at least one "address:port" on each host of the cluster.
    `certified`: whether this process has certificates.
    """

    def __init__(self, hosts: Iterable[str], certified: bool, callers: Mapping[str, str] = CALLERS) -> None:
        self._hosts = frozenset(host_of(address) for address in hosts)
        self._certified, self._callers = certified, callers
        self._refused = LogLimit(log)

    async def intercept_service(
        self,
        continuation: "Callable[[grpc.HandlerCallDetails], Awaitable[Handler | None]]",
        handler_call_details: grpc.HandlerCallDetails,
    ) -> "Handler | None":
        handler, method = await continuation(handler_call_details), handler_call_details.method
        caller = self._callers.get(method, NOBODY)
        if handler is None:
            return None
        is_server_stream = handler.response_streaming and not handler.request_streaming
        if caller == ANYBODY and not is_server_stream:
            return handler

        async def check(request: Any, context: AnyContext) -> None:
            if not self._is(caller, context):
                self._refused.warn(f"refused: {context.peer()} called {method}")
                await abort(context, grpc.StatusCode.PERMISSION_DENIED, "STRANGER", self._sentence(method, caller))
            if is_server_stream and _size_bytes(request) > MAX_REQUEST_BYTES:
                sentence = f"the request of {method} is longer than {MAX_REQUEST_BYTES} bytes"
                await abort(context, grpc.StatusCode.INVALID_ARGUMENT, "TOO_LONG", sentence)

        return _checked(handler, check)

    def _is(self, caller: str, context: AnyContext) -> bool:
        if caller in (ANYBODY, NOBODY):
            return caller == ANYBODY
        if self._certified and caller != HOST:
            return holder(context)[1] == caller
        host = peer_host(context)
        return host is None or host.is_loopback or host in self._hosts

    def _sentence(self, method: str, caller: str) -> str:
        if caller == NOBODY:
            return f"{method} is not available"
        if self._certified and caller != HOST:
            return f"{method} is for {caller}s of this cluster, on another port and with a certificate"
        return f"{method} is for hosts of the cluster only; call it from one of them"


def _checked(handler: Handler, check: Callable[[Any, AnyContext], Awaitable[None]]) -> Handler:
    """Return `handler` with a check before each call.

    The handler must be a coroutine function. An asynchronous generator cannot be closed while it waits.
    """
    serve = function_of(handler)

    async def checked(request: Any, context: AnyContext) -> Any:
        await check(request, context)
        return await serve(request, context)

    return replaced(handler, checked, handler.request_deserializer)


def _size_bytes(request: bytes | Message) -> int:
    return len(request) if isinstance(request, bytes) else request.ByteSize()


def peer_host(context: AnyContext) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Return the caller's IP address; None for a Unix socket. Raise CallFailed if gRPC reports no address."""
    kind, _, address = context.peer().partition(":")
    if kind == "unknown":
        raise CallFailed(grpc.StatusCode.CANCELLED, "CANCELLED", "the call ended before the server could accept it")
    return host_of(unquote(address)) if kind != "unix" else None
