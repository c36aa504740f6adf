"""tinysns.v1.Router: accepts the reports of masters, and returns routes to clients.

table.py stores the reports. policy.py orders the masters for a client.
"""

import asyncio
import contextlib
import itertools
import logging
import os
import time
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from dataclasses import dataclass
from random import Random

import grpc

from tinysns.domain.addresses import BadAddress, check_address
from tinysns.routing import policy
from tinysns.routing.reports import ReportRejected
from tinysns.routing.table import Table
from tinysns.routing.tls_addresses import TlsAddresses
from tinysns.rpc.failures import abort
from tinysns.rpc.tls import holder
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.settings import Member
from tinysns.wire.v1 import router_pb2 as pb
from tinysns.wire.v1 import router_pb2_grpc

log = logging.getLogger(__name__)

# Masters only need to see that this router is alive, so it does not answer every report. After an election, all of them
# report at once, while the processors are busy.
ANSWER_EVERY_SECONDS = 0.5
NO_MASTER_YET = "no master has reported yet; try again in a moment, or another router"
NO_MASTER_LEFT = "no master is connected to this router; try another router, and see `sns status`"


@dataclass(frozen=True, slots=True)
class RouterIdentity:
    """The properties of this router that never change."""

    name: str  # of its host
    routers: tuple[str, ...]  # addresses of all routers, including this one
    policy: str
    started_unix_ns: int  # for display
    proxy: str = ""  # its own address if it is the proxy of course clients, else empty


class Routing:
    """The table of masters, the policy, and the clients that wait for a new route.

    `members`: all configured masters. `certified`: accept reports only over connections with a certificate.
    """

    def __init__(
        self,
        me: RouterIdentity,
        members: Sequence[Member],
        silence_seconds: float,
        chance: Random,
        *,
        certified: bool = False,
    ) -> None:
        self.me = me
        self._certified = certified
        self.table = Table(members, silence_seconds, self._changed)
        self._refused = LogLimit(log)
        self._silence_seconds = silence_seconds
        self._chance = chance
        self._sent = Counter[str]()  # see `route`
        self._watching: set[asyncio.Event] = set()
        self._reported = asyncio.Event()

    def route(self, stay: str = "") -> pb.Route | None:
        """Return the route for one client, or None while no master is connected. `stay`: the master that it uses.

        Under `balanced`, a client that is sent to a master counts as a stream there, once for each router, because the
        others probably send as many. Each report of that master halves this number, because some clients are still on
        their way.
        """
        masters = self.table.connected()
        if not masters:
            return None
        if self.me.policy == policy.BALANCED:
            order = policy.balanced(masters, self._sent, self._chance, stay)
            if order[0] != stay:
                self._sent[order[0]] += max(1, len(self.me.routers))
        else:
            order = policy.available(masters, self.table.leader)
        return pb.Route(
            primary=order[0],
            backups=order[1:],
            leader=self.table.leader,
            term=self.table.term,
            routers=self.me.routers,
            policy=self.me.policy,
            dead=self.table.dead(),
        )

    def dated(self, route: pb.Route) -> pb.Route:
        """Return a copy of the route with the log index. `route` leaves it out, because it changes all the time."""
        copy = pb.Route(log_index=self.table.log_index)
        copy.MergeFrom(route)
        return copy

    def line(self) -> tuple[str, ...]:
        """Return all connected masters: the leader first, then the others in order of succession."""
        return policy.available(self.table.connected(), self.table.leader)

    def available(self) -> str:
        """Return the leader, or else the master that is next in line. Empty while none is connected."""
        return next(iter(self.line()), "")

    def for_course_client(self) -> str:
        """Return the address for a course client, which asks once and then stays there. Empty while there is none."""
        return self.me.proxy if self.me.proxy and self.table.known() else self.available()

    async def routes(self, stay: str = "") -> AsyncGenerator[pb.Route, None]:
        """Yield the route, and a new one after each change. A slow reader skips all but the newest.

        While no master is connected, yield nothing: the last route is more useful to clients.
        """
        changed = asyncio.Event()
        self._watching.add(changed)
        last: pb.Route | None = None
        try:
            while True:
                changed.clear()
                route = self.route(stay)
                if route is not None and route != last:
                    last, stay = route, route.primary
                    yield self.dated(route)
                else:
                    await changed.wait()
        finally:
            self._watching.discard(changed)

    def record(self, message: pb.Message, stream: int, sender: str = "") -> None:
        """Process a report. `sender`: the host in the sender's certificate. Raise BadAddress or ReportRejected."""
        check_address(message.text)
        report = pb.KnownMaster(address=message.text, state=message.state)
        if not message.HasField("state"):  # a master that sends only its address serves
            report.state.serving = True
        try:
            if self._certified and not sender:
                self.table.check(report)  # answer as usual but store nothing: anybody can send this
                return
            if sender not in ("", report.state.name):
                about = report.state.name[:80]
                raise ReportRejected(f"{sender} sent a report for {about!r}; a host can report only for itself")
            self.table.record(report, stream, time.monotonic())
        except ReportRejected as e:
            self._refused.warn(f"refused: {e}")  # the master may be unable to report it
            raise
        self._sent[message.text] //= 2
        self._reported.set()

    async def watch_silence(self) -> None:
        """Disconnect silent masters from the table, without end."""
        while True:
            self._reported.clear()
            due = self.table.next_expiry()
            if due is None:
                await self._reported.wait()
                continue
            await asyncio.sleep(max(0.0, due - time.monotonic()) + 0.001)
            now = time.monotonic()
            if now - due > self._silence_seconds / 2:
                self.table.forgive(now)
            self.table.expire(now)

    def _changed(self) -> None:
        for event in self._watching:
            event.set()


class RouterService(router_pb2_grpc.RouterServicer):
    """The handlers of tinysns.v1.Router. `addresses`: translates addresses for clients over TLS."""

    def __init__(self, routing: Routing, addresses: TlsAddresses | None = None) -> None:
        self._routing = routing
        self._addresses = addresses or TlsAddresses((), (), ())
        self._streams = itertools.count(1)

    async def AddMaster(
        self, request: pb.Message, context: "grpc.aio.ServicerContext[pb.Message, pb.Response]"
    ) -> pb.Response:
        try:
            self._routing.record(request, next(self._streams))
        except BadAddress as e:
            await abort(context, grpc.StatusCode.INVALID_ARGUMENT, "BAD_ADDRESS", str(e))
        except ReportRejected as e:
            return pb.Response(result=pb.REFUSED, msg=str(e))
        return pb.Response(result=pb.SUCCESS, msg=request.text)

    async def GetAvailable(
        self, request: pb.Message, context: "grpc.aio.ServicerContext[pb.Message, pb.Response]"
    ) -> pb.Response:
        if address := self._routing.for_course_client():
            return pb.Response(result=pb.SUCCESS, msg=address)
        return pb.Response(result=pb.NOT_FOUND, msg=NO_MASTER_LEFT if self._routing.table.known() else NO_MASTER_YET)

    async def DualPing(
        self, request_iterator: AsyncIterator[pb.Message], context: "grpc.aio.ServicerContext[pb.Message, pb.Message]"
    ) -> None:
        # Not a generator: its `finally`, which reports a dead master, could wait for the garbage collector.
        stream, spoke, answered_at = next(self._streams), set[str](), 0.0
        sender, _ = holder(context)
        try:
            async for message in request_iterator:
                try:
                    self._routing.record(message, stream, sender)
                except BadAddress as e:
                    await abort(context, grpc.StatusCode.INVALID_ARGUMENT, "BAD_ADDRESS", str(e))
                except ReportRejected as e:
                    await abort(context, grpc.StatusCode.FAILED_PRECONDITION, "FOREIGN_MASTER", str(e))
                spoke.add(message.text)
                now = time.monotonic()
                # Course servers send no state, and expect an answer to each message.
                if now - answered_at > ANSWER_EVERY_SECONDS or not message.HasField("state"):
                    answered_at = now
                    await context.write(pb.Message(text=self._routing.available()))
        finally:
            for address in spoke:
                self._routing.table.ended(address, stream)

    async def GetRoute(
        self, request: pb.RouteRequest, context: "grpc.aio.ServicerContext[pb.RouteRequest, pb.Route]"
    ) -> pb.Route:
        route = self._routing.route(self._addresses.plain(request.stay))
        if route is None:
            sentence = NO_MASTER_LEFT if self._routing.table.known() else NO_MASTER_YET
            await abort(context, grpc.StatusCode.UNAVAILABLE, "NO_MASTER", sentence)
        return self._addresses.route(self._routing.dated(route), context)

    async def Watch(
        self, request: pb.RouteRequest, context: "grpc.aio.ServicerContext[pb.RouteRequest, pb.Route]"
    ) -> None:
        async with contextlib.aclosing(self._routing.routes(self._addresses.plain(request.stay))) as routes:
            async for route in routes:
                await context.write(self._addresses.route(route, context))

    async def GetMasters(
        self, request: pb.MastersRequest, context: "grpc.aio.ServicerContext[pb.MastersRequest, pb.Masters]"
    ) -> pb.Masters:
        found = pb.Masters(
            masters=[row.report for row in self._routing.table.known()],
            router_started_unix_ns=self._routing.me.started_unix_ns,
            router_pid=os.getpid(),
            router_name=self._routing.me.name,
            routers=self._routing.me.routers,
        )
        return self._addresses.masters(found, context)
