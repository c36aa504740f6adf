"""An idle stream keeps no copy of its last message. Thousands of them would fill the memory of a server."""

import gc
import tracemalloc
from collections.abc import Iterator

import pytest

from tests.course.clients import CourseClient
from tests.service.support import Member, Writer
from tests.waiting import until
from tinysns.rpc import raw

TEXT = "x" * 60_000


@pytest.fixture(autouse=True)
def tracing() -> Iterator[None]:
    tracemalloc.start()
    yield
    tracemalloc.stop()


def received_messages() -> int:
    """Return how many long messages from gRPC are in memory."""
    gc.collect()
    traces = tracemalloc.take_snapshot().traces
    return sum(t.size >= len(TEXT) and t.traceback[-1].filename == raw.__file__ for t in traces)


async def test_a_write_stream_drops_its_last_message(master: Member) -> None:
    writer = Writer(master, 1)
    await writer.post("nobody", [TEXT])
    await writer.answers(1)
    assert received_messages() == 0
    await writer.end()


async def test_the_timeline_of_a_course_client_drops_its_last_message(master: Member) -> None:
    await master.login("ann")
    index = master.submitter.applied_index
    async with CourseClient(master.channel).timeline("ann") as ann:
        await ann.say(TEXT)
        await until(lambda: master.submitter.applied_index > index)
        assert received_messages() == 0
