"""The server of a router. The router process and the backup routers in the slaves use it."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from random import Random

from tinysns.course.gateway import Gateway
from tinysns.router import course_routes
from tinysns.router.addresses import Addresses
from tinysns.router.policy import Routing
from tinysns.router.proxy import Proxy
from tinysns.router.v1 import RouterService
from tinysns.rpc.server import Server
from tinysns.runtime.metrics import Figure
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import RouterSettings
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import router_pb2, router_pb2_grpc

_DRAIN_SECONDS = 0.1
_STORE_SECONDS = 2.0  # to store received posts of course clients; longer than an election after a timeout
_OWN_SERVICE = router_pb2.DESCRIPTOR.services_by_name["Router"].full_name


class RoutingServer:
    """A router. It stores nothing: after a restart, the masters report to it again.

    Raise CannotStart if the certificates cannot be used.
    """

    def __init__(self, settings: RouterSettings, on_crash: Callable[[BaseException], None]) -> None:
        self._settings, self._tasks = settings, Tasks(on_crash)
        self._leave_zookeeper: Callable[[], None] | None = None
        self.routing = Routing(settings, Random())
        self.proxy = Proxy(self.routing, self._tasks)
        self.gateway = Gateway(self.proxy, self._tasks, settings)
        hosts = (*(m.address for m in settings.members), *settings.routers)
        self._server = Server(ends_abandoned=settings.single_login, tls=settings.tls, hosts=hosts)

    async def start(self) -> None:
        """Return once the router accepts calls. Raise CannotStart."""
        addresses, handlers = Addresses(self._settings), self._server.handlers
        service = RouterService(self.routing, addresses)
        router_pb2_grpc.add_RouterServicer_to_server(service, handlers)
        handlers.add_generic_rpc_handlers((service.redirections(),))
        handlers.add_generic_rpc_handlers((*course_routes.handlers(self.routing, addresses), *self.gateway.handlers()))
        names = (_OWN_SERVICE, *course_routes.CALLS, *self.gateway.names)
        plain = [self._settings.listen] if self._settings.plaintext else []
        await self._server.start(plain, names, addresses.own_tls)
        self._tasks.start("silence", self.routing.watch_silence())
        await self._server.set_serving(True)
        if self._settings.zookeeper:
            self._join_zookeeper()

    def _join_zookeeper(self) -> None:
        try:
            from tinysns.router.zookeeper import ZooKeeperNodes
        except ImportError as e:
            raise CannotStart(f"cannot register in ZooKeeper: {e}; run `pip install kazoo`") from e
        servers, address = self._settings.zookeeper, self._settings.listen
        self._leave_zookeeper = ZooKeeperNodes(servers, self._settings.routers.index(address) + 1, address).remove

    def figures(self) -> Iterator[Figure]:
        """Return the Prometheus metrics."""
        table = self.routing.table
        masters = table.connected()
        yield Figure("tinysns_router_masters", len(masters), "Masters it can route clients to")
        yield Figure(
            "tinysns_router_serving_masters",
            sum(m.state.serving for m in masters),
            "Routable masters that serve clients",
        )
        yield Figure("tinysns_router_readers", len(table.readers()), "Read replicas it routes clients to")
        configured = sum(not member.votes for member in self._settings.members)
        yield Figure("tinysns_router_configured_readers", configured, "Configured read replicas")
        yield Figure("tinysns_router_leader_known", table.leader != "", "1 if it knows the leader")

    async def stop(self) -> None:
        """Store the received posts, then end all calls."""
        try:
            if self._leave_zookeeper:
                await asyncio.to_thread(self._leave_zookeeper)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_STORE_SECONDS):
                    await self.gateway.streams.close()
            await self._server.stop(_DRAIN_SECONDS)
        finally:
            await self._tasks.stop()
