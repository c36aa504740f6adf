"""The bare gRPC server of the baseline: `python -m chaos.bare_server PORT RESIDENT_MIB`.

It holds as much memory as a master, because the kernel needs time to free the memory of a killed process.
"""

import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import grpc
import uvloop

CALL, ECHO = "/bare/Call", "/bare/Echo"

Context = grpc.aio.ServicerContext[bytes, bytes]


async def _answer(request: bytes, _: Context) -> bytes:
    return request


async def _echo(requests: AsyncIterator[bytes], _: Context) -> AsyncIterator[bytes]:
    async for request in requests:
        yield request


def _fill_up(resident_mib: str) -> bytearray:
    """Allocate memory until this process holds `resident_mib`, and return it."""
    page_bytes = os.sysconf("SC_PAGE_SIZE")
    resident_bytes = int(Path("/proc/self/statm").read_text().split()[1]) * page_bytes
    ballast = bytearray(max(0, int(resident_mib) * 2**20 - resident_bytes))
    ballast[::page_bytes] = b"\1" * len(ballast[::page_bytes])  # write to each page, which makes it resident
    return ballast


async def _serve(port: str) -> None:
    server = grpc.aio.server()
    handlers: dict[str, grpc.RpcMethodHandler[bytes, bytes]] = {
        "Call": grpc.unary_unary_rpc_method_handler(_answer),
        "Echo": grpc.stream_stream_rpc_method_handler(_echo),
    }
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("bare", handlers),))
    server.add_insecure_port(f"127.0.0.1:{port}")
    await server.start()
    print("ready", flush=True)
    await server.wait_for_termination()


if __name__ == "__main__":
    port, resident_mib = sys.argv[1:]
    ballast = _fill_up(resident_mib)
    uvloop.run(_serve(port))
