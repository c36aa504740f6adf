"""Counts timelines that end: `python -m chaos.bench.ended_streams USER MASTER...` opens one stream to each master.

It does not use the client library, which would hide the end of a stream by opening another one. The line `ended` on
standard input is answered with the number of streams that have ended.
"""

import asyncio
import sys
from collections.abc import Sequence

import grpc
import uvloop

from chaos.traffic.orders import Abandoned, Orders
from tinysns.client import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import sns_pb2

_HEARTBEAT_MS = 200
_AGAIN_SECONDS = 0.2


class _CountedStream:
    """A timeline stream to one master, which is opened again when it ends."""

    def __init__(self, user: str, master: str) -> None:
        self._user, self._master = user, master
        self._position = 0
        self.opened = asyncio.Event()
        self.ended = 0

    async def keep(self) -> None:
        while True:
            request = sns_pb2.TimelineRequest(
                user=self._user, after_position=self._position, heartbeat_ms=_HEARTBEAT_MS
            )
            async with open_channel(self._master) as channel:
                try:
                    async for message in calls.timeline(channel)(request):
                        self.opened.set()
                        if message.posts:
                            self._position = message.posts[-1].position
                except grpc.aio.AioRpcError:
                    pass  # counted below, for any reason
            self.ended += self.opened.is_set()
            await asyncio.sleep(_AGAIN_SECONDS)


async def _watch(user: str, masters: Sequence[str]) -> None:
    orders = Orders()
    streams = [_CountedStream(user, master) for master in masters]
    keeping = [asyncio.ensure_future(stream.keep()) for stream in streams]
    await asyncio.gather(*(stream.opened.wait() for stream in streams))
    orders.send("ready")
    try:
        while True:
            await orders.wait_for("ended")
            orders.send(str(sum(stream.ended for stream in streams)))
    except Abandoned:
        return
    finally:
        for task in keeping:
            task.cancel()
        await asyncio.gather(*keeping, return_exceptions=True)


if __name__ == "__main__":
    uvloop.run(_watch(sys.argv[1], sys.argv[2:]))
