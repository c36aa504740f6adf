"""The shutdown of gRPC neither stops nor fails a test."""

import asyncio
import selectors
import socket
import subprocess
import sys
from pathlib import Path

import pytest

_PROGRAM = """
import asyncio, gc, grpc
from tests import grpc_shutdown
grpc_shutdown.MAX_SECONDS = 0.1
grpc_shutdown.pytest_configure()
async def leave_an_operation():
    channel = grpc.aio.insecure_channel("unix:never-dialed")
    asyncio.create_task(channel.wait_for_state_change(channel.get_state()))
    await asyncio.sleep(0)
    channel._channel.closing()  # from here on, nothing closes it
asyncio.run(leave_an_operation())
gc.collect()
"""


@pytest.mark.seconds
def test_the_wait_for_the_poller_ends_and_names_the_operation() -> None:
    root = Path(__file__).parents[1]
    done = subprocess.run((sys.executable, "-c", _PROGRAM), cwd=root, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0
    assert "WatchConnectivity" in done.stderr


def test_a_loop_survives_a_shutdown_between_its_select_and_its_events():
    class Collecting(selectors.DefaultSelector):
        def select(self, timeout):
            events = super().select(timeout)
            if events:  # as gRPC does when Python collects its last object
                loop.remove_reader(reader)
                reader.close()
            return events

    reader, writer = socket.socketpair()
    with reader, writer, asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(Collecting())) as runner:
        loop = runner.get_loop()
        loop.add_reader(reader, pytest.fail)
        writer.send(b"1")
        runner.run(asyncio.sleep(0))
        assert reader.fileno() == -1
