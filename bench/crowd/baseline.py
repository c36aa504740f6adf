"""The baseline server with the two reading calls of a master. It keeps its posts in a list, and checks nothing."""

import asyncio
import gc
import time

import grpc

from bench.crowd.graph import STAR, user
from chaos.runner.baseline_server import BaselineServer, Context
from tinysns.wire.v1.sns_pb2 import PostPage, Posts, TimelinePost, TimelineRequest


class CrowdBaseline(BaselineServer):
    async def listen(self) -> str:
        address = await super().listen()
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
        return address

    async def post(self, text: str) -> int:
        """Send a post to all clients, and return its position."""
        position = len(self._messages) + 1
        self._messages.append(Posts(posts=[_post(position, STAR, text)]).SerializeToString())
        self._posted.set()
        self._posted.clear()
        return position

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
