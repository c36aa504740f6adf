"""vanishing.py running|stopped|flooded: in a network of its own, cut off a client's host and print what the server did.

A stopped client answers no ping. A flooded one is stopped, and has a full receive window.
"""

import asyncio
import signal
import sys

import grpc

from tinysns.rpc import server as rpc_server
from tinysns.rpc.callers import ANYBODY

ADDRESS = "127.0.0.1:5000"
CLIENT = f"""
import grpc
list(grpc.insecure_channel({ADDRESS!r}, [("grpc.enable_http_proxy", 0)]).unary_stream("/test.Test/Stream")(b""))
"""
SECONDS = rpc_server.VANISHED_SECONDS = 4.0


async def main(state: str) -> None:
    opened, flood, ended = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def stream(_: object, context: grpc.aio.ServicerContext) -> None:
        try:
            opened.set()
            await flood.wait()
            while True:
                await context.write(bytes(250))
        finally:
            ended.set()

    server = rpc_server.Server(callers={"/test.Test/Stream": ANYBODY})
    handler = grpc.unary_stream_rpc_method_handler(stream)
    server.handlers.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("test.Test", {"Stream": handler}),))
    await server.start([ADDRESS], ())
    client = await asyncio.create_subprocess_exec(sys.executable, "-c", CLIENT)
    try:
        await opened.wait()
        if state != "running":
            client.send_signal(signal.SIGSTOP)
        if state == "flooded":
            flood.set()
        await asyncio.sleep(3 * SECONDS)
        print("ended" if ended.is_set() else "kept")
        # Drop the packets after they were sent. The kernel treats an error while sending differently.
        rules = "add table inet lost; add chain inet lost input { type filter hook input priority 0; policy drop; }"
        await (await asyncio.create_subprocess_exec("nft", rules)).wait()
        async with asyncio.timeout(60):
            await ended.wait()
        print("noticed")
    finally:
        client.kill()
        await client.wait()
        await server.stop(0)


asyncio.run(main(sys.argv[1]))
