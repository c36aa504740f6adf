"""The baseline server with the two reading calls of a master. It keeps its posts in a list, and checks nothing."""

import asyncio
import gc
import os
import threading
import time

import grpc

from bench.crowd.graph import STAR, user
from chaos.runner.baseline_server import BaselineServer, Context
from tinysns.wire.v1.sns_pb2 import PostPage, Posts, TimelinePost, TimelineRequest


class CrowdBaseline(BaselineServer):
    async def listen(self) -> str:
        address = await super().listen()
        self._add_calls()
        return address

    async def listen_like_master(self, pem: bytes | None) -> str:
        """Start to serve with the tuning of a master that has many timelines, and return the address.

        `pem`: the key and the certificate; None: no TLS.
        """
        self._server = grpc.aio.server(options=[("grpc.http2.bdp_probe", 0)])
        self._add_calls()
        if pem:
            port = self._server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(pem, pem)]))
        else:
            port = self._server.add_insecure_port("127.0.0.1:0")
        await self._server.start()
        # tinysns/rpc/poller.py explains this policy. The baseline has its own copy, so that it stays the same for all
        # commits.
        for thread in threading.enumerate():
            if "_poll_wrapper" in thread.name and thread.native_id:
                os.sched_setscheduler(thread.native_id, os.SCHED_BATCH, os.sched_param(0))
        gc.disable()
        return f"127.0.0.1:{port}"

    async def post(self, text: str) -> int:
        """Send a post to all clients, and return its position."""
        position = len(self._messages) + 1
        self._messages.append(Posts(posts=[_post(position, STAR, text)]).SerializeToString())
        self._posted.set()
        self._posted.clear()
        return position

    def _add_calls(self) -> None:
        posts = [_post(2**32 + n, user(n), "x" * 140) for n in range(20)]
        self._page = PostPage(posts=posts, more=True).SerializeToString()
        self._messages: list[bytes] = []  # the one at index n has the position n + 1
        self._posted = asyncio.Event()
        handlers: dict[str, grpc.RpcMethodHandler[bytes, bytes]] = {
            "GetPosts": grpc.unary_unary_rpc_method_handler(self._get_posts),
            "Timeline": grpc.unary_stream_rpc_method_handler(self._timeline),
        }
        self._server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("tinysns.v1.Sns", handlers),))
        gc.freeze()  # like a master

    async def _get_posts(self, request: bytes, context: Context) -> bytes:
        return self._page

    async def _timeline(self, request: bytes, context: Context) -> None:
        sent = TimelineRequest.FromString(request).after_position
        while True:
            while sent < len(self._messages):
                await context.write(self._messages[sent])
                sent += 1
            await self._posted.wait()


def _post(position: int, author: str, text: str) -> TimelinePost:
    return TimelinePost(position=position, author=author, text=text, time_unix_ns=time.time_ns())
