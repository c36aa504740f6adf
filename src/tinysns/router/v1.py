"""tinysns.v1.Router: accepts the reports of masters, and returns routes to clients.

table.py stores the reports. policy.py orders the masters for a client. Both identify masters and routers by their plain
addresses, even if the plain ports are closed. Only this module translates them for clients that ask over TLS.
"""

import contextlib
import itertools
import os
import time
from collections.abc import AsyncIterator

from tinysns.router.policy import Routing
from tinysns.router.reports import ReportRejected
from tinysns.rpc.failures import AnyContext, sends_errors
from tinysns.rpc.tls import came_over_tls, holder
from tinysns.wire.v1 import router_pb2 as pb
from tinysns.wire.v1 import router_pb2_grpc

# Masters only need to see that this router is alive, so it does not answer every report. After an election, all of them
# report at once, while the processors are busy. This is just below the interval of their regular reports.
ANSWER_EVERY_SECONDS = 0.95


class RouterService(router_pb2_grpc.RouterServicer):
    """The handlers of tinysns.v1.Router."""

    def __init__(self, routing: Routing) -> None:
        self._routing, settings = routing, routing.settings
        self._started_unix_ns = time.time_ns()  # for display
        self._streams = itertools.count(1)
        self.tls_addresses = {member.address: member.tls for member in settings.members if member.tls}
        """of all masters and routers, by their plain addresses"""
        self.tls_addresses.update(zip(settings.routers, settings.tls_routers, strict=False))

    @sends_errors
    async def AddMaster(self, request: pb.Message, context: AnyContext) -> pb.Response:
        try:
            self._routing.record(request, next(self._streams))
        except ReportRejected as e:
            return pb.Response(result=pb.REFUSED, msg=str(e))
        return pb.Response(result=pb.SUCCESS, msg=request.text)

    async def GetAvailable(self, request: pb.Message, context: AnyContext) -> pb.Response:
        if address := self._routing.for_course_client():
            return pb.Response(result=pb.SUCCESS, msg=address)
        return pb.Response(result=pb.NOT_FOUND, msg=str(self._routing.no_master()))

    @sends_errors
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
                    await context.write(pb.Message(text=self._routing.available()))
        finally:
            for address in spoke:
                self._routing.table.ended(address, stream)

    @sends_errors
    async def GetRoute(self, request: pb.RouteRequest, context: AnyContext) -> pb.Route:
        route = self._routing.route(self._plain(request.stay))
        if route is None:
            raise self._routing.no_master()
        return self._translated(self._routing.dated(route), context)

    async def Watch(self, request: pb.RouteRequest, context: AnyContext) -> None:
        async with contextlib.aclosing(self._routing.routes(self._plain(request.stay), request.heartbeats)) as routes:
            async for route in routes:
                await context.write(self._translated(route, context))

    async def GetMasters(self, request: pb.MastersRequest, context: AnyContext) -> pb.Masters:
        found = pb.Masters(
            masters=[row.report for row in self._routing.table.known()],
            router_started_unix_ns=self._started_unix_ns,
            router_pid=os.getpid(),
            router_name=self._routing.settings.name,
            routers=self._routing.settings.routers,
        )
        if came_over_tls(context):
            for master in found.masters:
                master.address, master.state.leader = self._tls(master.address), self._tls(master.state.leader)
            found.routers[:] = map(self._tls, found.routers)
        return found

    def _translated(self, route: pb.Route, context: AnyContext) -> pb.Route:
        """Change the addresses in the route to those that this client needs, and return the route."""
        if self.tls_addresses and came_over_tls(context):
            route.primary, route.leader = self._tls(route.primary), self._tls(route.leader)
            for addresses in (route.backups, route.routers, route.dead):
                addresses[:] = map(self._tls, addresses)
        return route

    def _tls(self, address: str) -> str:
        return self.tls_addresses.get(address, address)

    def _plain(self, address: str) -> str:
        return next((plain for plain, tls in self.tls_addresses.items() if tls == address), address)
