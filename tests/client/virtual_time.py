"""Runs the client on a clock that jumps when the event loop is idle. The load of the machine then changes no result.

The client takes all time from its event loop, so it needs no change. Threads, processes and sockets cannot take part.
"""

import asyncio
import itertools
import random
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from unittest import mock

import async_solipsism
import pytest

from tests.client.network import Network
from tinysns.client import SnsError

TURN_SECONDS = 1e-6
MAX_SECONDS = 3600.0  # heartbeats would keep a test that hangs running for ever
ROUND_TRIPS_SECONDS = 0.01  # enough for all messages of a call that waits for no timer


class VirtualLoop(async_solipsism.EventLoop):
    def __init__(self) -> None:
        super().__init__()
        self._end = MAX_SECONDS

    def pause(self, seconds: float) -> None:
        """Let time pass in which nothing runs, as if the program computed or were stopped."""
        self._selector.clock.advance(seconds)
        self._end += seconds

    def _run_once(self) -> None:
        if self.time() > self._end:
            self._end += MAX_SECONDS  # for the clean-up
            pytest.fail(f"the test still runs after {MAX_SECONDS:.0f} s of virtual time")
        # As a real clock does. Otherwise, a timer that is due within a rounding error could start itself for ever.
        self._selector.clock.advance(TURN_SECONDS)
        super()._run_once()


@contextmanager
def in_memory(seed: int = 0) -> Iterator[Network]:
    """Replace the transport of gRPC, and make each random choice of the client follow from the seed."""
    network, before, ports = Network(), random.getstate(), itertools.count(3011)

    def next_ports(count: int) -> list[int]:
        return [next(ports) for _ in range(count)]

    replacements = {
        "grpc.aio.server": network.server,
        "grpc.aio.insecure_channel": network.channel,
        "tinysns.rpc.server.limit_unsent_bytes": lambda _: None,  # these two tune sockets
        "tinysns.rpc.server.watch_connections": mock.AsyncMock(),
        "tinysns.client._links.homes.hash": lambda text: zlib.crc32(text.encode()) * 2654435761 % 2**32,
        "tinysns.client._reads.from_now.time": mock.Mock(monotonic=now),  # uvloop's clock stops during a callback
        "tests.client.double.free_ports": next_ports,
        "tests.router.support.free_ports": next_ports,
    }
    with ExitStack() as stack:
        for name, replacement in replacements.items():
            stack.enter_context(mock.patch(name, replacement))
        stack.callback(random.setstate, before)
        random.seed(seed)
        yield network


def now() -> float:
    return asyncio.get_running_loop().time()


@contextmanager
def takes(seconds: float, longest_seconds: float | None = None) -> Iterator[None]:
    """Require that the block takes so long, apart from some round trips. A jitter needs `longest_seconds`."""

    def check() -> None:
        took, longest = now() - began, longest_seconds or seconds
        assert seconds - ROUND_TRIPS_SECONDS <= took <= longest + ROUND_TRIPS_SECONDS, f"it took {took:.4f} s"

    began = now()
    try:
        yield
    except SnsError:  # `pytest.raises` may expect it
        check()
        raise
    check()
