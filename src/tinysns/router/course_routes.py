"""The routing calls of the course interfaces, answered from the one routing table.

A course client asks once for the address of its server, and uses it as long as it runs. Routing.for_course_client
chooses this address, for all calls here and for tinysns.v1.Router/GetAvailable. The content of the request is ignored.

Reports of servers are checked and answered, but change nothing, because anyone can send them.
"""

from collections.abc import Callable, Iterator
from functools import partial
from types import ModuleType
from typing import Any, TypeAlias

import grpc
from google.protobuf.message import Message

from tinysns.router.addresses import Addresses, Translate
from tinysns.router.policy import Routing
from tinysns.router.reports import ReportRejected, report_of
from tinysns.rpc.raw import Context, parse_replacing, receive
from tinysns.runtime.settings import PROXY
from tinysns.wire.csce438 import coordinator_pb2, sns_pb2
from tinysns.wire.csce662 import coordinator_pb2 as coordinator662_pb2
from tinysns.wire.hw2 import master_pb2
from tinysns.wire.tsnsr import router_pb2 as tsnsr_pb2
from tinysns.wire.v1 import router_pb2

Answer: TypeAlias = Callable[[Routing, bytes, Translate], Message]
"""Returns the reply to one message. Raises CallFailed."""


def _get_available(routing: Routing, _: bytes, translate: Translate) -> Message:
    address = translate(routing.for_course_client())  # a failure has no text: clients would use it as an address
    return tsnsr_pb2.Response(result="SUCCESS" if address else "FAILURE", msg=address)


def _connection_point(routing: Routing, _: bytes, translate: Translate) -> Message:
    return master_pb2.ConnectionReply(location=translate(_server(routing)))


def _get_server(routing: Routing, _: bytes, translate: Translate) -> Message:
    host, port = translate(_server(routing)).rsplit(":", 1)
    return coordinator_pb2.ServerInfo(serverID=1, hostname=host, port=port, type="master")  # id 0 means no server


def _get_connect_info(routing: Routing, _: bytes, translate: Translate) -> Message:
    """Return the server and a fallback: the next router or master in line, or the same one if there is no other."""
    first = _server(routing)
    line = routing.settings.routers if routing.settings.course_clients == PROXY else routing.line()
    place = line.index(first) if first in line else -1
    fallback = next(iter((*line[place + 1 :], *line)), first)
    return sns_pb2.Reply(msg=f"{translate(first)},{translate(fallback)}")


def _add_master(routing: Routing, raw: bytes, _: Translate) -> Message:
    address = parse_replacing(tsnsr_pb2.Message, raw).text
    accepted = not address or _is_master(routing, address)
    return tsnsr_pb2.Response(result="SUCCESS" if accepted else "FAILURE", msg=address)


def _heartbeat(proto: ModuleType, routing: Routing, raw: bytes, _: Translate) -> Message:
    server = parse_replacing(proto.ServerInfo, raw)
    accepted = not (server.hostname or server.port) or _is_master(routing, f"{server.hostname}:{server.port}")
    return coordinator_pb2.Confirmation(status=accepted)


def _dual_ping(routing: Routing, raw: bytes, _: Translate) -> Message:
    address = parse_replacing(tsnsr_pb2.Message, raw).text
    if not _is_master(routing, address):
        raise ReportRejected(f"{address} is not a master of this cluster")
    return tsnsr_pb2.Message(text=routing.available())


CALLS: dict[str, dict[str, Answer]] = {
    "tsnsr.snsRoute": {"AddMaster": _add_master, "GetAvailable": _get_available, "DualPing": _dual_ping},
    "csce438.SNSRouter": {"GetConnectInfo": _get_connect_info},
    "csce438.CoordService": {"GetServer": _get_server, "Heartbeat": partial(_heartbeat, coordinator_pb2)},
    "csce662.CoordService": {"GetServer": _get_server, "Heartbeat": partial(_heartbeat, coordinator662_pb2)},
    "hw2.MasterServer": {"ConnectionPoint": _connection_point},
}
"""The calls by service and method. course/interfaces.py has the services that clients then call."""


def handlers(routing: Routing, addresses: Addresses) -> Iterator[grpc.GenericRpcHandler]:
    for service, answers in CALLS.items():
        methods = {name: _handler(routing, addresses, answer) for name, answer in answers.items()}
        yield grpc.method_handlers_generic_handler(service, methods)


def _handler(routing: Routing, addresses: Addresses, answer: Answer) -> "grpc.RpcMethodHandler[Any, Any]":
    async def answer_one(raw: bytes, context: Context) -> bytes:
        return answer(routing, raw, addresses.for_course_client(context)).SerializeToString()

    async def answer_each(_: object, context: Context) -> None:
        while (raw := await receive(context)) is not None:
            await context.write(await answer_one(raw, context))

    if answer is _dual_ping:
        return grpc.stream_stream_rpc_method_handler(answer_each)
    return grpc.unary_unary_rpc_method_handler(answer_one)


def _server(routing: Routing) -> str:
    if address := routing.for_course_client():
        return address
    raise routing.no_master()


def _is_master(routing: Routing, address: str) -> bool:
    """Return whether this is the address of a configured master. Raise CallFailed if it is not a valid address."""
    report = report_of(router_pb2.Message(text=address))
    return any(member.address == report.address for member in routing.settings.members)
