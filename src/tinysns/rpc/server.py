"""Create the gRPC ports of all processes, with health checks, reflection and limits.

budget.py limits the memory of long messages, and evictions.py and memory_guard.py enforce that. The limits below bound
the rest, which grows with the number of calls and connections. docs/figures.md has the sum.
"""

import asyncio
import json
import resource
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple, TypeAlias, cast

import grpc
from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pool import Default, DescriptorPool
from grpc._cython.cygrpc import channelz_get_servers
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection

from tinysns.rpc.bearer import MAX_TOKEN_CHARACTERS
from tinysns.rpc.budget import MAX_RECEIVED_BYTES, MAX_WAIT_SECONDS
from tinysns.rpc.call_ends import CallEnds, Handler
from tinysns.rpc.callers import CALLERS, Guard
from tinysns.rpc.channels import MAX_MESSAGE_BYTES, SMALL_WINDOWS, Options
from tinysns.rpc.evictions import Evictions
from tinysns.rpc.lost_hosts import limit_unsent_bytes, ping_options, watch_connections
from tinysns.rpc.memory_guard import MemoryGuard
from tinysns.rpc.tls import server_credentials
from tinysns.runtime.access import no_port
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.settings import Tls
from tinysns.runtime.tasks import Tasks

# Concurrent calls on one port. Further calls end with RESOURCE_EXHAUSTED. A client has one for its timelines, and
# one while it writes. An idle call takes 30 KiB.
MAX_CALLS = 30_000
# Calls that wait in gRPC's core until Python accepts them: for each registered method, and for all others together.
# Further ones fail with CANCELLED.
MAX_WAITING_CALLS = 30_000
# Connections to one port. Further ones are closed at once. An idle connection takes 15 KiB.
MAX_CONNECTIONS = 20_000
# A client whose keepalive pings come at shorter intervals is disconnected, with or without open calls.
MIN_PING_SECONDS = 5.0
# A client is disconnected if its host acknowledges no data for this long.
VANISHED_SECONDS = 20.0
# Clients that watch the health get this time to leave a server that stops. gRPC's core ends calls that arrive during
# its shutdown with CANCELLED, which no retry policy should cover, because an overloaded master sends it too.
LEAVE_SECONDS = 0.5
_KEEPALIVE_SECONDS = 10.0
_MAX_WAITING_SECONDS = 600

_HealthContext: TypeAlias = "grpc.aio.ServicerContext[health_pb2.HealthCheckRequest, health_pb2.HealthCheckResponse]"

_OPTIONS = (
    ("grpc.so_reuseport", 0),  # otherwise, a second server could silently bind the same port and take half of the calls
    ("grpc.max_receive_message_length", MAX_RECEIVED_BYTES),
    # Only uncompressed messages: gRPC would expand a few kilobytes to a megabyte on each stream, outside the budget.
    ("grpc.compression_enabled_algorithms_bitset", 1 << grpc.Compression.NoCompression.value),
    ("grpc.max_send_message_length", MAX_MESSAGE_BYTES),
    ("grpc.max_metadata_size", MAX_TOKEN_CHARACTERS + 2048),  # by default, calls fail at random from 8 KiB on
    ("grpc.http2.min_ping_interval_without_data_ms", int(1000 * MIN_PING_SECONDS)),
    ("grpc.keepalive_permit_without_calls", 1),
    # New calls wait in gRPC's core until Python accepts or refuses them. By default, the core cancels them after 30 s.
    ("grpc.server_max_unrequested_time_in_server", _MAX_WAITING_SECONDS),
    # Limits the data that clients can send before we read it. With gRPC's default, sixty streams of long posts can take
    # 1.2 GB of a master's memory.
    *SMALL_WINDOWS,
)
# The core serves its oldest call first. In an overload, each would otherwise be about to expire when Python gets it,
# and rejecting it there costs nearly half as much as serving it.
_SHEDDING = (("grpc.server_max_unrequested_time_in_server", MAX_WAIT_SECONDS),)


def keepalive(seconds: float) -> Options:
    """Return options that end a connection with open streams if the client answers no ping for `2 * seconds`."""
    # Not keepalive_timeout_ms: while a server sends only pings, gRPC applies the ping's own timeout, 60 s by default.
    return (("grpc.keepalive_time_ms", int(1000 * seconds)), ("grpc.http2.ping_timeout_ms", int(1000 * seconds)))


def _connection_limits(client_ports: int) -> tuple[int, int]:
    """Return the most connections to each port for clients, and to the port for processes of the cluster.

    Ports for clients share three quarters of the process's file descriptors. More than a fifth stays free for its log,
    state and links.
    """
    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return min(MAX_CONNECTIONS, 3 * descriptors // 4 // max(1, client_ports)), max(1, descriptors // 32)


def _port_limits(connections: int, waiting_calls: int) -> Options:
    return (
        ("grpc.max_allowed_incoming_connections", connections),
        ("grpc.server.max_pending_requests", waiting_calls),
        ("grpc.server.max_pending_requests_hard_limit", waiting_calls),
    )


class Intake(NamedTuple):
    """The calls since the start of a server that no handler has seen."""

    unaccepted: int = 0  # they wait in gRPC's core, or it has rejected them
    dead: int = 0  # their callers had left when Python read their requests
    is_limited: bool = False  # by `max_waiting_calls`. Otherwise, calls can wait for seconds


class Handlers:
    """The services that all ports of a server offer. Add them as to a `grpc.aio.Server`."""

    def __init__(self) -> None:
        self._generic: list[grpc.GenericRpcHandler] = []
        self._registered: list[tuple[str, dict[str, Handler]]] = []

    def add_generic_rpc_handlers(self, handlers: Iterable[grpc.GenericRpcHandler]) -> None:
        self._generic.extend(handlers)

    def add_registered_method_handlers(self, service: str, handlers: dict[str, Handler]) -> None:
        self._registered.append((service, handlers))

    def add_to(self, server: grpc.aio.Server) -> None:
        """Add all services to `server`, which must not have started."""
        server.add_generic_rpc_handlers(self._generic)
        for service, handlers in self._registered:
            server.add_registered_method_handlers(service, handlers)


class Health(health_pb2_grpc.HealthServicer):
    """The standard health service, with one status for the server (the name "") and for each of its `services`.

    A watcher that does not read cannot delay the others. It could with the servicer of grpc_health, which holds a lock
    while it writes to watchers.
    """

    def __init__(self) -> None:
        self._response = health_pb2.HealthCheckResponse(status=health_pb2.HealthCheckResponse.SERVING)
        self._changed = asyncio.Event()
        self.services = {""}
        self.watchers = 0

    def set_serving(self, serving: bool) -> None:
        response = health_pb2.HealthCheckResponse
        self._response = response(status=response.SERVING if serving else response.NOT_SERVING)
        changed, self._changed = self._changed, asyncio.Event()
        changed.set()

    async def Check(
        self, request: health_pb2.HealthCheckRequest, context: _HealthContext
    ) -> health_pb2.HealthCheckResponse:
        if request.service not in self.services:
            await context.abort(grpc.StatusCode.NOT_FOUND)
        return self._response

    async def Watch(self, request: health_pb2.HealthCheckRequest, context: _HealthContext) -> None:
        unknown = health_pb2.HealthCheckResponse(status=health_pb2.HealthCheckResponse.SERVICE_UNKNOWN)
        sent = None
        self.watchers += 1
        try:
            while True:
                changed, response = self._changed, self._response if request.service in self.services else unknown
                if response != sent:
                    await context.write(response)
                    sent = response
                await changed.wait()
        finally:
            self.watchers -= 1


class _Symbols:
    """The default descriptor pool, except that it also finds the file of a method, which ghz and grpcurl ask for."""

    def __getattr__(self, name: str) -> object:
        return getattr(Default(), name)

    def FindFileContainingSymbol(self, symbol: str) -> FileDescriptor:
        file: FileDescriptor
        try:
            file = Default().FindFileContainingSymbol(symbol)
        except KeyError:
            file = Default().FindMethodByName(symbol).containing_service.file
        return file


class Server:
    """The gRPC ports of a process, with the standard health service.

    Each port is a separate `grpc.aio.Server`, so that clients of one port cannot use up the limits of another. If a
    client's host is lost, its streams end within a minute. A client that is only stopped keeps its streams.

    `ends_abandoned`: end the streams in both cases, after 20 s.
    `tls`: also listen for processes of the cluster, with certificates.
    `hosts`: at least one "address:port" on each host of the cluster.
    `callers`: the permitted callers of each method (rpc/callers.py).
    `sheds_late_calls`: let gRPC's core cancel the calls of clients that have waited there for MAX_WAIT_SECONDS.
    `max_waiting_calls`: replaces MAX_WAITING_CALLS on the ports for clients, unless it is 0.
    """

    def __init__(
        self,
        options: Options = (),
        *,
        ends_abandoned: bool = False,
        tls: Tls | None = None,
        hosts: Iterable[str] = (),
        callers: Mapping[str, str] = CALLERS,
        sheds_late_calls: bool = False,
        max_waiting_calls: int = 0,
    ) -> None:
        alive = keepalive(_KEEPALIVE_SECONDS) if ends_abandoned else ping_options(VANISHED_SECONDS)
        self._options = (*_OPTIONS, *alive, *options)
        self._client_options = _SHEDDING if sheds_late_calls else ()
        self._call_ends = CallEnds()
        self._interceptors = (self._call_ends, Guard(hosts, tls is not None, callers))
        self._tls = tls
        self._max_waiting_calls = max_waiting_calls or MAX_WAITING_CALLS
        self._ports: list[grpc.aio.Server] = []
        self._port_numbers = set[int]()
        self._tasks = Tasks(lambda _: None)  # logs a crash; connections then keep their last timeouts
        self._health = Health()
        self.count_timelines: Callable[[], int] = lambda: 0
        """returns the open timelines, which can share a call"""
        self.handlers = Handlers()
        health_pb2_grpc.add_HealthServicer_to_server(self._health, cast(grpc.aio.Server, self.handlers))

    async def start(self, addresses: Sequence[str], services: Sequence[str], tls_address: str = "") -> None:
        """Listen on all `addresses` ("10.0.0.1:3011", "unix:/run/x.sock"), and on `tls_address` for clients over TLS.

        Raise CannotStart if an address or the certificates cannot be used. No port stays bound in that case.
        """
        names = (*services, health.SERVICE_NAME, reflection.SERVICE_NAME)
        self._health.services.update(names)
        try:
            self._bind(addresses, names, tls_address)
        except BaseException:
            for port in self._ports:  # gRPC frees only the ports of a server that has started
                await port.start()
                await port.stop(None)
            raise
        for port in self._ports:
            await port.start()
        self._tasks.start("lost hosts", watch_connections(self._port_numbers, VANISHED_SECONDS))
        ends = self._call_ends
        self._tasks.start("evictions", Evictions(ends.budget, self._port_numbers).run())
        guard = MemoryGuard(self._port_numbers, lambda: (ends.open_calls, self.count_timelines()))
        self._tasks.start("memory guard", guard.run())

    def _bind(self, addresses: Sequence[str], names: Sequence[str], tls_address: str) -> None:
        of_clients, of_cluster = _connection_limits(len(addresses) + bool(self._tls and tls_address))
        for_clients = (*_port_limits(of_clients, self._max_waiting_calls), *self._client_options)
        for_cluster = _port_limits(of_cluster, MAX_WAITING_CALLS)
        for address in addresses:
            self._listen(address, None, names, for_clients)
        if self._tls:
            if self._tls.listen:
                self._listen(self._tls.listen, server_credentials(self._tls), names, for_cluster)
            if tls_address:
                self._listen(tls_address, server_credentials(self._tls, for_clients=True), names, for_clients)
        limit_unsent_bytes(self._port_numbers)

    def _listen(
        self, address: str, credentials: grpc.ServerCredentials | None, names: Sequence[str], limits: Options
    ) -> None:
        options = tuple(dict((*self._options, *limits)).items())  # if an option occurs twice, gRPC uses the first
        port = grpc.aio.server(interceptors=self._interceptors, options=options, maximum_concurrent_rpcs=MAX_CALLS)
        self.handlers.add_to(port)
        reflection.enable_server_reflection(names, port, cast(DescriptorPool, _Symbols()))
        try:
            number = port.add_secure_port(address, credentials) if credentials else port.add_insecure_port(address)
        except RuntimeError as e:
            raise CannotStart(no_port(address)) from e
        self._ports.append(port)
        self._port_numbers.add(number)

    def intake(self) -> Intake:
        """Return the counts for all ports. The process must have no other server."""
        # The package grpcio-channelz wraps only this function, and its import would delay each start.
        ports = json.loads(channelz_get_servers(0)).get("server", ())
        started = sum(int(port["data"].get("callsStarted", 0)) for port in ports)
        accepted = self._call_ends.accepted_calls
        is_limited = self._max_waiting_calls < MAX_WAITING_CALLS
        return Intake(started - accepted, self._call_ends.dead_calls, is_limited)

    async def set_serving(self, serving: bool) -> None:
        """Set the result of health checks."""
        self._health.set_serving(serving)

    async def stop(self, grace_seconds: float) -> None:
        if self._health.watchers:
            self._health.set_serving(False)
            await asyncio.sleep(LEAVE_SECONDS)
        await asyncio.gather(*(port.stop(grace_seconds) for port in self._ports))
        await self._tasks.stop()
