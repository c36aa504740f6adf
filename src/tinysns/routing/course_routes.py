"""The routing calls of the course interfaces, answered from the one routing table.

A course client asks once for the address of its server, and uses it as long as it runs. Routing.for_course_client
chooses this address, for all calls here and for tinysns.v1.Router/GetAvailable.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeAlias

import grpc
from google.protobuf.message import Message

from tinysns.domain.addresses import BadAddress, check_address
from tinysns.routing.reports import ReportRejected
from tinysns.routing.servicer import NO_MASTER_YET, Routing
from tinysns.rpc.failures import CallFailed, abort
from tinysns.rpc.raw import Context, parse_replacing, receive
from tinysns.wire.csce438 import coordinator_pb2, sns_pb2
from tinysns.wire.csce662 import coordinator_pb2 as coordinator662_pb2
from tinysns.wire.hw2 import master_pb2
from tinysns.wire.tsnsr import router_pb2 as tsnsr_pb2
from tinysns.wire.v1 import router_pb2

ServerInfo: TypeAlias = coordinator_pb2.ServerInfo | coordinator662_pb2.ServerInfo


@dataclass(frozen=True, slots=True)
class Where:
    """A call that returns the address of a server to a client. The content of the request is ignored."""

    answer: Callable[[str, str], Message]
    """makes the reply from two addresses: the one to use, and a fallback; they are equal if there is only one"""
    nowhere: Message | None = None
    """the reply while there is no address; None: the call fails"""


@dataclass(frozen=True, slots=True)
class Announce:
    """A call with which a server registers its address."""

    address: Callable[[bytes], str]
    """reads "address:port" from a request; empty if it has none; raises CallFailed"""
    answer: Callable[[str, bool], Message]
    """makes the reply from the address, and whether it was accepted"""


@dataclass(frozen=True, slots=True)
class Alive:
    """A stream of messages from a server. The reply to each message is the address of the leader."""


def _host_and_port(address: str) -> tuple[str, str]:
    host, _, port = address.rpartition(":")
    return host, port


def _server_info(kind: type[ServerInfo]) -> Callable[[str, str], Message]:
    def answer(address: str, _: str) -> Message:
        host, port = _host_and_port(address)
        return kind(serverID=1, hostname=host, port=port, type="master")  # clients treat the id 0 as no server

    return answer


def _address_of(kind: type[ServerInfo]) -> Callable[[bytes], str]:
    def address(raw: bytes) -> str:
        info = parse_replacing(kind, raw)
        return f"{info.hostname}:{info.port}" if info.hostname or info.port else ""

    return address


CALLS: dict[tuple[str, str], Where | Announce | Alive] = {
    ("tsnsr.snsRoute", "AddMaster"): Announce(
        lambda raw: parse_replacing(tsnsr_pb2.Message, raw).text,
        lambda address, taken: tsnsr_pb2.Response(
            result=tsnsr_pb2.Response.SUCCESS if taken else tsnsr_pb2.Response.FAILURE, msg=address
        ),
    ),
    ("tsnsr.snsRoute", "GetAvailable"): Where(
        lambda address, _: tsnsr_pb2.Response(result=tsnsr_pb2.Response.SUCCESS, msg=address),
        tsnsr_pb2.Response(result=tsnsr_pb2.Response.FAILURE),  # without `msg`: clients would use it as an address
    ),
    ("tsnsr.snsRoute", "DualPing"): Alive(),
    ("csce438.SNSRouter", "GetConnectInfo"): Where(lambda first, second: sns_pb2.Reply(msg=f"{first},{second}")),
    ("csce438.CoordService", "GetServer"): Where(_server_info(coordinator_pb2.ServerInfo)),
    ("csce438.CoordService", "Heartbeat"): Announce(
        _address_of(coordinator_pb2.ServerInfo), lambda _, taken: coordinator_pb2.Confirmation(status=taken)
    ),
    ("csce662.CoordService", "GetServer"): Where(_server_info(coordinator662_pb2.ServerInfo)),
    ("csce662.CoordService", "Heartbeat"): Announce(
        _address_of(coordinator662_pb2.ServerInfo), lambda _, taken: coordinator662_pb2.Confirmation(status=taken)
    ),
    ("hw2.MasterServer", "ConnectionPoint"): Where(lambda address, _: master_pb2.ConnectionReply(location=address)),
}
"""The calls by service and method. course/interfaces.py has the services that clients then call."""


class CourseRouting:
    """The handlers of CALLS. Reports are checked and answered, but change nothing, because anyone can send them."""

    names = tuple(dict.fromkeys(service for service, _ in CALLS))
    """full names of the gRPC services, for reflection"""

    def __init__(self, routing: Routing) -> None:
        self._routing = routing

    def handlers(self) -> tuple[grpc.GenericRpcHandler, ...]:
        methods: dict[str, dict[str, grpc.RpcMethodHandler[Any, Any]]] = {}
        for (service, name), call in CALLS.items():
            methods.setdefault(service, {})[name] = self._handler(call)
        return tuple(grpc.method_handlers_generic_handler(*service) for service in methods.items())

    def where(self) -> tuple[str, str] | None:
        """Return the address for a client and a fallback, or None while there is no address.

        Both are equal if there is only one. If this router is a proxy, the fallback is the next router in the list.
        """
        first = self._routing.for_course_client()
        if not first:
            return None
        me = self._routing.me
        line = me.routers if first == me.proxy else self._routing.line()
        place = line.index(first) if first in line else -1
        return first, next(iter((*line[place + 1 :], *line)), first)

    def _handler(self, call: Where | Announce | Alive) -> "grpc.RpcMethodHandler[Any, Any]":
        match call:
            case Where(answer, nowhere):

                async def ask(_: bytes, context: Context) -> bytes:
                    if addresses := self.where():
                        return answer(*addresses).SerializeToString()
                    if nowhere is None:
                        await abort(context, grpc.StatusCode.UNAVAILABLE, "NO_MASTER", NO_MASTER_YET)
                    return nowhere.SerializeToString()

                return grpc.unary_unary_rpc_method_handler(ask)
            case Announce():

                async def announce(raw: bytes, context: Context) -> bytes:
                    try:
                        address = call.address(raw)
                        return call.answer(address, not address or self._is_master(address)).SerializeToString()
                    except CallFailed as e:
                        await e.end(context, definite=True)

                return grpc.unary_unary_rpc_method_handler(announce)
            case Alive():
                return grpc.stream_stream_rpc_method_handler(self._ping)

    async def _ping(self, _: object, context: Context) -> None:
        try:
            while (raw := await receive(context)) is not None:
                address = parse_replacing(tsnsr_pb2.Message, raw).text
                if not self._is_master(address):
                    sentence = f"{address} is not a master of this cluster"
                    raise CallFailed(grpc.StatusCode.FAILED_PRECONDITION, "FOREIGN_MASTER", sentence)
                await context.write(tsnsr_pb2.Message(text=self._routing.available()).SerializeToString())
        except CallFailed as e:
            await e.end(context, definite=True)

    def _is_master(self, address: str) -> bool:
        """Return whether this is the address of a configured master. Raise CallFailed if it is not a valid address."""
        try:
            check_address(address)
            self._routing.table.check(router_pb2.KnownMaster(address=address))
        except BadAddress as e:
            raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ADDRESS", str(e)) from None
        except ReportRejected:
            return False
        return True
