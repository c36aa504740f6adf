"""Opens silent streams: `python -m chaos.bench.silent_streams ADDRESS METHOD FIRST_MESSAGE`.

The line `open COUNT` on standard input opens more of them, all on one connection. FIRST_MESSAGE is hexadecimal.
"""

import asyncio
import sys

import grpc
import uvloop

from chaos.traffic.orders import Abandoned, Orders
from tinysns.rpc.channels import open_channel

_AT_ONCE = 25


async def _hold(address: str, method: str, first: bytes) -> None:
    orders = Orders()
    calls: list[grpc.aio.StreamStreamCall[bytes, bytes]] = []

    async def open_one() -> None:
        call: grpc.aio.StreamStreamCall[bytes, bytes] = channel.stream_stream(method)()
        await call.write(first)
        await call.initial_metadata()  # the server has accepted it
        calls.append(call)

    async with open_channel(address) as channel:
        orders.send("ready")
        try:
            while True:
                for _ in range(int(await orders.wait_for("open")) // _AT_ONCE):
                    await asyncio.gather(*(open_one() for _ in range(_AT_ONCE)))
                orders.send("opened")
        except Abandoned:
            return


if __name__ == "__main__":
    address, method, first = sys.argv[1:]
    uvloop.run(_hold(address, method, bytes.fromhex(first)))
