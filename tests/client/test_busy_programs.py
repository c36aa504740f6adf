"""A busy or paused program leaves a silent master, and no healthy one."""

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from unittest.mock import Mock

import pytest

from tests.client.double import Cluster
from tests.client.hanging import Context, Serve
from tests.client.masters import Master
from tests.client.virtual_time import takes
from tinysns.client import Client, Limits
from tinysns.client._links.watchdog import Watchdog
from tinysns.client._links.write_stream import WriteStream
from tinysns.domain.writes import Follow, Login, Post
from tinysns.runtime.tasks import Tasks, cancel
from tinysns.wire.v1 import sns_pb2

TIMEOUT_SECONDS = 0.2
ANSWER_TURNS = 6  # of the event loop: gRPC needs so many to open a call, and to pass on a prompt answer
MAX_TURNS = 25
each_load = pytest.mark.parametrize("turn_seconds", [0.033, 0.1, 1.0, 60.0])


@asynccontextmanager
async def computing(turn_seconds: float) -> AsyncIterator[None]:
    async def run() -> None:
        while True:
            asyncio.get_running_loop().pause(turn_seconds)
            await asyncio.sleep(0)

    task = asyncio.create_task(run())
    try:
        yield
    finally:
        await cancel(task)


async def turns(count: int) -> None:
    for _ in range(count):
        await asyncio.sleep(0)


@pytest.fixture
async def tasks(turn_seconds: float) -> AsyncIterator[Tasks]:
    """The tasks of a busy program."""
    crashes = list[BaseException]()
    tasks = Tasks(crashes.append)
    async with computing(turn_seconds):
        yield tasks
        await tasks.stop()
    assert not crashes


class Call:
    """A stream of writes that answers the first one after so many turns."""

    def __init__(self, answer_turns: int) -> None:
        self._answer_turns = answer_turns

    async def wait_for_connection(self) -> None: ...

    async def write(self, _: sns_pb2.Commands) -> None: ...

    def cancel(self) -> None: ...

    async def __aiter__(self) -> AsyncIterator[sns_pb2.Answers]:
        await turns(self._answer_turns)
        yield sns_pb2.Answers(answers=[sns_pb2.Answer(number=1)])
        await asyncio.Event().wait()


def channel(call: Call | None = None) -> Mock:
    return Mock(wait_for_state_change=lambda _: turns(2), stream_stream=lambda *_, **__: lambda **_: call)


@each_load
@pytest.mark.parametrize("is_silent", [True, False])
async def test_a_health_check_of_a_busy_program_fails_only_if_the_server_is_silent(
    tasks: Tasks, is_silent: bool
) -> None:
    on_silence, answer_turns = Mock(), 2 * MAX_TURNS if is_silent else ANSWER_TURNS
    watchdog = Watchdog(channel(), tasks, lambda: turns(answer_turns), on_silence, 1, lambda: TIMEOUT_SECONDS, float)
    with closing(watchdog):
        watchdog.check_health()
        await turns(MAX_TURNS)
    assert on_silence.called == is_silent


@each_load
@pytest.mark.parametrize("is_silent", [True, False])
async def test_a_write_of_a_busy_program_is_late_only_if_the_master_is_silent(tasks: Tasks, is_silent: bool) -> None:
    link = Mock(timeout_seconds=lambda: TIMEOUT_SECONDS, calls_on_line=lambda: 0)
    writer = Mock(token="", is_one_of_many=False, can_wait=False)
    writer.next_command.side_effect = [sns_pb2.Command(number=1), None]
    WriteStream(channel(Call(2 * MAX_TURNS if is_silent else ANSWER_TURNS)), tasks, "", link).wake(writer)
    await turns(MAX_TURNS)
    assert (link.on_writes_late.called, writer.on_answer.called) == (is_silent, not is_silent)


async def test_the_timeline_of_a_busy_program_leaves_a_master_that_hangs(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    async with client.timeline("bob") as timeline, computing(0.033):
        cluster.leader.hang()
        cluster.write(Post("ada", ("after",)))
        with takes(0, 3):
            assert await timeline.get()


async def test_a_program_that_is_paused_during_a_write_sends_it_once(cluster: Cluster) -> None:
    async def pause_and_serve(_master: Master, _context: Context, serve: Serve) -> None:
        asyncio.get_running_loop().pause(3600)
        await turns(ANSWER_TURNS)
        await serve()

    cluster.around["Writes"] = pause_and_serve
    async with Client(cluster.router_addresses, limits=Limits(deadline_seconds=math.inf)) as client:
        await cluster.met_by(client)
        await client.session().login("ada")
        assert [master.streams for master in cluster.masters] == [1, 0, 0]
        assert not any(link.problem for link in client._pool.connected())
