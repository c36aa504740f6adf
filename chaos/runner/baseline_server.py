"""The gRPC server of the baseline. It runs in a helper process, without any code of the service.

It holds as much memory as a master, because the kernel needs time to free the memory of a killed process.
"""

import os
import resource
from collections.abc import AsyncIterator
from pathlib import Path

import grpc

CALL, ECHO = "/baseline/Call", "/baseline/Echo"
_RESIDENT_MIB = 50  # like a new master

Context = grpc.aio.ServicerContext[bytes, bytes]


async def _answer(request: bytes, _: Context) -> bytes:
    return request


async def _echo(requests: AsyncIterator[bytes], _: Context) -> AsyncIterator[bytes]:
    async for request in requests:
        yield request


def _fill_up() -> bytearray:
    """Allocate memory until this process holds `_RESIDENT_MIB`, and return it."""
    page_bytes = os.sysconf("SC_PAGE_SIZE")
    try:
        resident_bytes = int(Path("/proc/self/statm").read_text().split()[1]) * page_bytes
    except FileNotFoundError:  # as on a Mac, which counts this in bytes
        resident_bytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    ballast = bytearray(max(0, _RESIDENT_MIB * 2**20 - resident_bytes))
    ballast[::page_bytes] = b"\1" * len(ballast[::page_bytes])  # write to each page, which makes it resident
    return ballast


class BaselineServer:
    async def listen(self) -> str:
        """Start to serve, and return the address."""
        self._ballast, self._server = _fill_up(), grpc.aio.server()
        handlers: dict[str, grpc.RpcMethodHandler[bytes, bytes]] = {
            "Call": grpc.unary_unary_rpc_method_handler(_answer),
            "Echo": grpc.stream_stream_rpc_method_handler(_echo),
        }
        self._server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("baseline", handlers),))
        port = self._server.add_insecure_port("127.0.0.1:0")
        await self._server.start()
        return f"127.0.0.1:{port}"
