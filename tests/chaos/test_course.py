"""A course client records its posts and its router, and reconnects to the next router."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import grpc

from chaos.history import Recorder, read_course
from chaos.traffic.course_clients import CourseClient
from chaos.traffic.orders import Orders
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc

Context = grpc.aio.ServicerContext


class Router(sns_pb2_grpc.SNSServiceServicer):
    """Keeps what is typed."""

    def __init__(self) -> None:
        self.typed: asyncio.Queue[str] = asyncio.Queue()
        self.server = grpc.aio.server()
        sns_pb2_grpc.add_SNSServiceServicer_to_server(self, self.server)
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"

    async def Login(self, request: sns_pb2.Request, context: Context) -> sns_pb2.Reply:
        return sns_pb2.Reply(msg="whatever")

    async def Timeline(self, messages: AsyncIterator[sns_pb2.Message], context: Context) -> AsyncIterator[None]:
        async for message in messages:
            self.typed.put_nowait(message.msg)
        for nothing in ():  # to show
            yield nothing


class Given(Orders):
    """Orders that a test gives."""

    def __init__(self) -> None:
        self.orders: asyncio.Queue[str] = asyncio.Queue()

    async def wait_for(self, word: str) -> str:
        assert await self.orders.get() == word
        return ""

    def send(self, word: str) -> None:
        assert word == "ready"


async def test_a_client_that_is_thrown_out_goes_on_by_the_next_router(tmp_path: Path) -> None:
    first, second, given = Router(), Router(), Given()
    await first.server.start()
    await second.server.start()
    recorder = Recorder(tmp_path / "course-1.jsonl")
    recorder.write("course", run="r", author="c")
    using = asyncio.ensure_future(CourseClient("r", "c", recorder).use([first.address, second.address], given))
    given.orders.put_nowait("go")
    assert [await first.typed.get() for _ in range(3)] == ["Set Stream", "r/c/1", "r/c/2"]
    await first.server.stop(None)
    assert await second.typed.get() == "Set Stream"
    goes_on = await second.typed.get()
    given.orders.put_nowait("stop")
    given.orders.put_nowait("leave")
    await using
    await second.server.stop(None)
    recorder.write("end", problem="")
    history = read_course(tmp_path / "course-1.jsonl")
    assert history.ended
    assert [stay.router for stay in history.timelines] == [first.address, second.address]
    assert history.timelines[0].typed[:2] == ("r/c/1", "r/c/2")
    assert history.timelines[0].ended_ns
    assert history.timelines[1].typed[0] == goes_on
    assert not history.timelines[1].ended_ns
