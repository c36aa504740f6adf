"""A router that sends all clients to fixed masters.

Tests and benchmarks use it to connect clients to a standby. A normal router sends them to the leader by default.
"""

import asyncio
from collections.abc import Sequence
from typing import Any, Self

import grpc

from tinysns.local.ports import free_ports
from tinysns.rpc.server import Server
from tinysns.wire.v1 import router_pb2, router_pb2_grpc

Context = grpc.aio.ServicerContext[Any, Any]


class Signpost(router_pb2_grpc.RouterServicer):
    """The router's service. Use as a context manager. `masters`: addresses, in the order in which clients try them."""

    def __init__(self, masters: Sequence[str]) -> None:
        self._route = router_pb2.Route(primary=masters[0], backups=masters[1:])
        (port,) = free_ports(1)
        self.address = f"127.0.0.1:{port}"

    async def listen(self) -> str:
        """Start to serve, and return the address."""
        self._server = Server()
        router_pb2_grpc.add_RouterServicer_to_server(self, self._server.handlers)
        await self._server.start([self.address], ())
        return self.address

    async def __aenter__(self) -> Self:
        await self.listen()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._server.stop(0)

    async def GetRoute(self, request: router_pb2.RouteRequest, context: Context) -> router_pb2.Route:
        return self._route

    async def Watch(self, request: router_pb2.RouteRequest, context: Context) -> None:
        await context.write(self._route)
        await asyncio.Event().wait()
