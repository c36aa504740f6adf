"""A course client records its posts and its router, and returns to that router."""

import asyncio
import gc
import json
from collections.abc import AsyncIterator
from pathlib import Path

import grpc
import pytest

from chaos.records.history import read_course
from chaos.traffic.course_clients import CourseClient
from tests.direct import dead_proxy
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc

Context = grpc.aio.ServicerContext


class Router(sns_pb2_grpc.SNSServiceServicer):
    """Sends `posts`, and keeps what is typed."""

    def __init__(self, address: str = "127.0.0.1:0") -> None:
        self.typed: asyncio.Queue[str] = asyncio.Queue()
        self.posts: list[sns_pb2.Message] = []
        self.server = grpc.aio.server()
        sns_pb2_grpc.add_SNSServiceServicer_to_server(self, self.server)
        self.address = f"127.0.0.1:{self.server.add_insecure_port(address)}"

    async def Login(self, request: sns_pb2.Request, context: Context) -> sns_pb2.Reply:
        return sns_pb2.Reply(msg="whatever")

    async def Follow(self, request: sns_pb2.Request, context: Context) -> sns_pb2.Reply:
        return sns_pb2.Reply(msg="whatever")

    async def Timeline(
        self, messages: AsyncIterator[sns_pb2.Message], context: Context
    ) -> AsyncIterator[sns_pb2.Message]:
        for post in self.posts:
            yield post
        async for message in messages:
            self.typed.put_nowait(message.msg)


async def test_a_client_records_every_delivery_but_measures_only_new_posts(tmp_path: Path) -> None:
    router = Router()
    posts = [("a", "r/a/2"), ("a", "r/a/1\n"), ("a", "r/a/2"), ("b", "r/a/3"), ("a", "r/b/3"), ("a", "r/a/3")]
    router.posts = [sns_pb2.Message(username=author, msg=text) for author, text in posts]
    await router.server.start()
    client = CourseClient(tmp_path / "course-1.jsonl", [router.address], "r", "c", "csce438")
    await client.prepare()
    await client.follow("a", is_measured=True)
    await client.start()
    gc.unfreeze()  # a client expects a process of its own
    await client.catch_up(3)
    await client.finish()
    await router.server.stop(None)
    history = read_course(tmp_path / "course-1.jsonl")
    assert (history.reads, history.last, list(history.timelines[0].received)) == ("a", 3, [2, 1, 2, 0, 0, 3])
    assert [number for number, _ in history.received_ns] == [2, 3]


async def test_a_disconnected_client_returns_to_its_router_and_uses_no_proxy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in dead_proxy().items():
        monkeypatch.setenv(name, value)
    first, backup = Router(), Router()
    await first.server.start()
    await backup.server.start()
    client = CourseClient(tmp_path / "course-1.jsonl", [first.address, backup.address], "r", "c", "csce438")
    await client.prepare()
    await client.start()
    gc.unfreeze()  # a client expects a process of its own
    assert [await first.typed.get() for _ in range(3)] == ["Set Stream", "r/c/1", "r/c/2"]
    await first.server.stop(None)
    second = Router(first.address)
    await second.server.start()
    assert await second.typed.get() == "Set Stream"
    goes_on = await second.typed.get()
    await client.finish()
    await second.server.stop(None)
    await backup.server.stop(None)
    history = read_course(tmp_path / "course-1.jsonl")
    assert history.ended
    assert {stay.router for stay in history.timelines} == {first.address}
    assert list(history.timelines[0].typed)[:2] == ["r/c/1", "r/c/2"]
    assert history.timelines[0].ended_ns
    assert next(iter(history.timelines[-1].typed)) == goes_on
    assert not history.timelines[-1].ended_ns
    events = [json.loads(line)["e"] for line in (tmp_path / "course-1.jsonl").read_text().splitlines()]
    assert events[events.index("thrown out") + 1] == "enter", "it types nothing into a timeline that has ended"
