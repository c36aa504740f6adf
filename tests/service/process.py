"""A gRPC server in the process of a test, which can be killed and started again."""

from collections.abc import Sequence

import grpc

from tinysns.rpc.server import Handlers, Server


class Process:
    def __init__(self, address: str, interceptors: Sequence[grpc.aio.ServerInterceptor] = ()) -> None:
        self.address, self._interceptors = address, tuple(interceptors)
        self.incarnation = 0
        self._server: Server | None = None

    @property
    def alive(self) -> bool:
        return self._server is not None

    def add_services(self, server: Handlers) -> None:
        raise NotImplementedError

    async def start(self) -> None:
        self.incarnation += 1
        server = Server()
        server._interceptors += self._interceptors
        self.add_services(server.handlers)
        await server.start([self.address], [])
        self._server = server

    async def kill(self) -> None:
        server, self._server = self._server, None
        if server:
            await server.stop(0)
