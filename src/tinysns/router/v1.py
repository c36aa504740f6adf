"""tinysns.v1.Router: accepts the reports of masters, and returns routes to clients.

table.py stores the reports. policy.py orders the masters for a client. addresses.py translates their addresses.
"""

import contextlib
import itertools
import os
import time
from collections.abc import AsyncIterator

import grpc

from tinysns.router.addresses import Addresses, Translate
from tinysns.router.policy import Routing
from tinysns.router.reports import ReportRejected
from tinysns.rpc.call_ends import Handler
from tinysns.rpc.callers import ANYBODY, CALLERS
from tinysns.rpc.failures import AnyContext, CallFailed
from tinysns.rpc.tls import holder
from tinysns.wire.v1 import router_pb2 as pb
from tinysns.wire.v1 import router_pb2_grpc, sns_pb2

# Masters only need to see that this router is alive, so it does not answer every report. After an election, all of them
# report at once, while the processors are busy.
ANSWER_EVERY_SECONDS = 0.95


class RouterService(router_pb2_grpc.RouterServicer):
    """The handlers of tinysns.v1.Router."""

    def __init__(self, routing: Routing, addresses: Addresses) -> None:
        self._routing, self._addresses = routing, addresses
        self._started_unix_ns = time.time_ns()  # for display
        self._streams = itertools.count(1)

    async def AddMaster(self, request: pb.Message, context: AnyContext) -> pb.Response:
        try:
            self._routing.record(request, next(self._streams))
        except ReportRejected as e:
            return pb.Response(result=pb.REFUSED, msg=str(e))
        return pb.Response(result=pb.SUCCESS, msg=request.text)

    async def GetAvailable(self, request: pb.Message, context: AnyContext) -> pb.Response:
        if address := self._routing.for_course_client():
            return pb.Response(result=pb.SUCCESS, msg=self._addresses.for_course_client(context)(address))
        return pb.Response(result=pb.NOT_FOUND, msg=str(self._routing.no_master()))

    async def DualPing(self, request_iterator: AsyncIterator[pb.Message], context: AnyContext) -> None:
        # Not a generator: its `finally`, which reports a dead master, could wait for the garbage collector.
        stream, spoke, answered_at = next(self._streams), set[str](), 0.0
        sender, _ = holder(context)
        try:
            async for message in request_iterator:
                self._routing.record(message, stream, sender)
                spoke.add(message.text)
                now = time.monotonic()
                # Course servers send no state, and expect an answer to each message.
                if now - answered_at > ANSWER_EVERY_SECONDS or not message.HasField("state"):
                    answered_at = now
                    state = pb.MasterState(clients=self._routing.clients) if message.HasField("state") else None
                    await context.write(pb.Message(text=self._routing.available(), state=state))
        finally:
            for address in spoke:
                self._routing.ended(address, stream)

    async def GetRoute(self, request: pb.RouteRequest, context: AnyContext) -> pb.Route:
        route = self._routing.route(self._addresses.plain(request.stay))
        if route is None:
            raise self._routing.no_master()
        return _translated(self._routing.dated(route), self._addresses.for_client(context, request.router))

    async def Watch(self, request: pb.RouteRequest, context: AnyContext) -> None:
        stay, translate = self._addresses.plain(request.stay), self._addresses.for_client(context, request.router)
        master = self._addresses.plain(request.only_loss_of)
        is_first = True
        async with contextlib.aclosing(self._routing.routes(stay, request.heartbeats)) as routes:
            async for route in routes:
                if is_first or not master or master in self._routing.table.hanging():
                    await context.write(_translated(route, translate))
                is_first = False

    async def GetMasters(self, request: pb.MastersRequest, context: AnyContext) -> pb.Masters:
        found = pb.Masters(
            masters=[row.report for row in self._routing.table.known()],
            router_started_unix_ns=self._started_unix_ns,
            router_pid=os.getpid(),
            router_name=self._routing.settings.name,
            routers=self._routing.settings.routers,
        )
        translate = self._addresses.for_client(context, request.router)
        for master in found.masters:
            master.address = translate(master.address)
            master.state.leader, master.state.slave = translate(master.state.leader), translate(master.state.slave)
        found.routers[:] = map(translate, found.routers)
        found.addresses[:] = (translate(member.address) for member in self._routing.settings.members)
        found.slaves.update({member.name: translate(member.slave) for member in self._routing.settings.members})
        return found

    def redirections(self) -> grpc.GenericRpcHandler:
        """Return handlers for the public methods of tinysns.v1.Sns, which tell the caller where to send them."""
        sns = sns_pb2.DESCRIPTOR.services_by_name["Sns"]
        methods = (method.name for method in sns.methods if CALLERS[f"/{sns.full_name}/{method.name}"] == ANYBODY)
        handler: Handler = grpc.stream_stream_rpc_method_handler(self._redirect)  # it fits all kinds of calls
        return grpc.method_handlers_generic_handler(sns.full_name, dict.fromkeys(methods, handler))

    async def _redirect(self, _: object, context: AnyContext) -> None:
        translate = self._addresses.for_client(context, "")
        masters = ",".join(translate(member.address) for member in self._routing.settings.members)
        sentence = f"this is a router; call tinysns.v1.Sns on the masters: {masters}"
        raise CallFailed(grpc.StatusCode.UNIMPLEMENTED, "NOT_A_MASTER", sentence)


def _translated(route: pb.Route, translate: Translate) -> pb.Route:
    """Change the addresses in the route, and return it."""
    route.primary, route.leader = translate(route.primary), translate(route.leader)
    route.local_master = translate(route.local_master)
    for addresses in (route.backups, route.readers, route.spread, route.read_from, route.routers, route.dead):
        addresses[:] = map(translate, addresses)
    return route
