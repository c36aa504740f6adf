"""The server of a router. The router process and the backup routers in the slaves use it."""

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from random import Random

from tinysns.course.gateway import Gateway
from tinysns.course.texts import DIALECTS
from tinysns.routing.course_routes import CourseRouting
from tinysns.routing.proxy import Proxy
from tinysns.routing.servicer import RouterIdentity, RouterService, Routing
from tinysns.routing.table import Table
from tinysns.routing.tls_addresses import TlsAddresses
from tinysns.rpc.call_id import random_session
from tinysns.rpc.channels import MANY_CALLS
from tinysns.rpc.server import Server
from tinysns.rpc.tls import opener_to_members
from tinysns.runtime.metrics import Figure
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import PROXY, Member, RoutingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import router_pb2, router_pb2_grpc

_DRAIN_SECONDS = 0.1
_STORE_SECONDS = 2.0  # to store received posts of course clients; longer than an election after a timeout
_OWN_SERVICE = router_pb2.DESCRIPTOR.services_by_name["Router"].full_name


class RoutingServer:
    """A router. It stores nothing: after a restart, the masters report to it again.

    `name`: the name of its host.
    `members`: all configured masters.
    `routers`: the addresses of the router and then of all backup routers, including this one.
    `tls_routers`: their addresses for clients over TLS, in the same order; empty without TLS.

    Raise CannotStart if the certificates cannot be used.
    """

    def __init__(
        self,
        name: str,
        members: Sequence[Member],
        routers: tuple[str, ...],
        tls_routers: tuple[str, ...],
        settings: RoutingSettings,
        tasks: Tasks,
    ) -> None:
        self._settings, self._tasks, self._routers = settings, tasks, routers
        self._leave_zookeeper: Callable[[], None] | None = None
        proxy = settings.listen if settings.course_clients == PROXY else ""
        me = RouterIdentity(name, routers, settings.policy, time.time_ns(), proxy)
        chance, certified = Random(settings.seed), settings.tls is not None
        self._routing = Routing(me, members, settings.silence_seconds, chance, certified=certified)
        hosts = (*(m.address for m in members), *routers)
        self._server = Server(ends_abandoned=settings.single_login, tls=settings.tls, hosts=hosts)
        self._tls_address = dict(zip(routers, tls_routers, strict=False)).get(settings.listen, "")
        own = RouterService(self._routing, TlsAddresses(members, routers, tls_routers))
        router_pb2_grpc.add_RouterServicer_to_server(own, self._server.handlers)
        self._course = CourseRouting(self._routing)
        to_master = opener_to_members(settings.tls, members, MANY_CALLS)
        service, dialect = Proxy(self._routing, tasks, random_session, to_master), DIALECTS[settings.dialect]
        self._gateway = Gateway(service, tasks, dialect, settings.hold_seconds, single_login=settings.single_login)
        self._server.handlers.add_generic_rpc_handlers((*self._course.handlers(), *self._gateway.handlers()))

    async def start(self) -> None:
        """Return once the router accepts calls. Raise PortInUse or CannotStart."""
        names = (_OWN_SERVICE, *self._course.names, *self._gateway.names)
        await self._server.start([self._settings.listen] if self._settings.plaintext else [], names, self._tls_address)
        self._tasks.start("silence", self._routing.watch_silence())
        await self._server.set_serving(True)
        if self._settings.zookeeper:
            self._join_zookeeper()

    def _join_zookeeper(self) -> None:
        try:
            from tinysns.routing.zookeeper import ZooKeeperNodes
        except ImportError as e:
            raise CannotStart(f"cannot register in ZooKeeper: {e}; run `pip install kazoo`") from e
        servers, address = self._settings.zookeeper, self._settings.listen
        self._leave_zookeeper = ZooKeeperNodes(servers, self._routers.index(address) + 1, address).remove

    async def figures(self) -> Iterator[Figure]:
        """Return the Prometheus metrics."""
        return _figures(self._routing.table)

    async def stop(self) -> None:
        """Store the received posts, then end all calls. The caller must stop the tasks."""
        if self._leave_zookeeper:
            await asyncio.to_thread(self._leave_zookeeper)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_STORE_SECONDS):
                await self._gateway.streams.close()
        await self._server.stop(_DRAIN_SECONDS)


def _figures(table: Table) -> Iterator[Figure]:
    masters = table.connected()
    yield Figure("tinysns_router_masters", len(masters), "Masters that it can send clients to")
    yield Figure("tinysns_router_serving_masters", sum(m.state.serving for m in masters), "Those of them that serve")
    yield Figure("tinysns_router_leader_known", table.leader != "", "1 if it knows the Available master")
