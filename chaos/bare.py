"""The baseline: a bare gRPC server with a warm spare, which is called and killed beside the service.

The waits of its client show how long this machine delays any client. The number of answered calls shows the pace of the
machine. On a slow machine, the service gets more time to recover.

The runner also kills the server a few times. It replicates and stores nothing, so its client waits only for the kernel
and for gRPC.
"""

import asyncio
import os
import signal
import time
from bisect import bisect_left
from typing import Self

import grpc

from chaos.bare_server import CALL, ECHO, BareServer
from chaos.checks.downtime import longest_ns
from chaos.helpers import Helper
from tinysns.rpc.channels import open_channel
from tinysns.runtime.tasks import EXIT_CRASH, Tasks

_NS_PER_MS = 1e6
_CALLS_PER_SECOND = 200  # the client's pace, if the machine has time for all calls
_MIN_PACE = 0.1  # the least speed of `Baseline.clock`, so that every timeout ends
_FAULT_FREE_SECONDS = 0.3
_FAILOVER_SECONDS = 0.25  # until the next server starts, which would take CPU time from the client
KILL_SECONDS = _FAULT_FREE_SECONDS + _FAILOVER_SECONDS  # for `Baseline.kill`, without the start of the new server
_TRY_SECONDS = 1.0
_ECHO_EVERY_SECONDS = 0.01
_WARM_ECHOES = 20
_TEXT = b"x" * 100


class Baseline:
    """Two servers and their client. Use as a context manager."""

    def __enter__(self) -> Self:
        self._servers = [start_server(), start_server()]
        self._client = Helper("the baseline client", BareClient)
        self._successes: list[int] = []
        self.kills = 0
        return self

    def __exit__(self, *_: object) -> None:
        for helper in (self._client, *self._servers):
            helper.kill()

    def begin(self) -> None:
        """Connect the client, and start its calls. Raises CannotRun if a process has ended."""
        for n, server in enumerate(self._servers):
            self._client.call(BareClient.connect, n, server.call(BareServer.listen))
        self._client.call(BareClient.start)
        self._began = time.monotonic()

    def clock(self) -> float:
        """Return seconds that pass as fast as this machine works, so that timeouts are fair on a slow one."""
        self._fetch_successes()
        return max(len(self._successes) / _CALLS_PER_SECOND, (time.monotonic() - self._began) * _MIN_PACE)

    def pace(self, begin_ns: int, end_ns: int) -> float:
        """Return the pace of this machine: 1 if it had time for all calls, 0.1 if it had time for every tenth."""
        self._fetch_successes()
        answered = bisect_left(self._successes, end_ns) - bisect_left(self._successes, begin_ns)
        return min(1.0, answered / _CALLS_PER_SECOND / ((end_ns - begin_ns) / 1e9))

    def longest_wait_ms(self, begin_ns: int, end_ns: int) -> float:
        """Return the longest time between two successes, computed as for writers in `checks.downtime`."""
        self._fetch_successes()
        return longest_ns(self._successes, begin_ns, end_ns) / _NS_PER_MS

    def kill(self) -> float:
        """Kill the server in use, and start a new one. Return the client's downtime until that is ready, in ms."""
        time.sleep(_FAULT_FREE_SECONDS)  # calls without a fault
        victim = self.kills % len(self._servers)  # after each kill, the client uses the other server
        self.kills += 1
        killed_ns = time.monotonic_ns()
        os.kill(self._servers[victim].process.pid, signal.SIGKILL)
        time.sleep(_FAILOVER_SECONDS)
        self._servers[victim].kill()
        self._servers[victim] = start_server()
        self._client.call(BareClient.connect, victim, self._servers[victim].call(BareServer.listen))
        return self.longest_wait_ms(killed_ns, time.monotonic_ns())

    def _fetch_successes(self) -> None:
        self._successes += self._client.call(BareClient.successes)  # in order of time


def start_server() -> Helper[BareServer]:
    return Helper("the baseline server", BareServer)


class BareClient:
    """The client of the baseline. It runs in a helper process."""

    def __init__(self) -> None:
        self._tasks = Tasks(lambda _: os._exit(EXIT_CRASH))
        self._channels: dict[int, grpc.aio.Channel] = {}  # by the number of the server
        self._current = 0
        self._successes: list[int] = []

    async def connect(self, server: int, address: str) -> None:
        """Open a warm channel to a new server."""
        if server in self._channels:
            await self._channels[server].close()
        self._channels[server] = open_channel(address)
        await _call(self._channels[server])(b"warm", wait_for_ready=True)

    async def start(self) -> None:
        """Call at a fixed pace. After a failure, use the other server."""
        self._tasks.start("tries", self._keep_trying())

    async def _keep_trying(self) -> None:
        loop = asyncio.get_running_loop()
        due, number = loop.time(), 0
        while True:
            number += 1
            self._tasks.start(f"try {number}", self._try())
            due = max(due + 1 / _CALLS_PER_SECOND, loop.time())
            await asyncio.sleep(due - loop.time())  # keeps the pace

    async def _try(self) -> None:
        end = time.monotonic() + _TRY_SECONDS
        while time.monotonic() < end:
            server = self._current
            try:
                await _call(self._channels[server])(_TEXT, timeout=_TRY_SECONDS)
            except (grpc.aio.AioRpcError, grpc.aio.UsageError):  # the server is dead, or its channel is being renewed
                if self._current == server:
                    self._current = (server + 1) % len(self._channels)
            else:
                self._successes.append(time.monotonic_ns())
                return

    async def successes(self) -> list[int]:
        """Return the times of all successes since the last call, in ns."""
        found, self._successes = self._successes, []
        return found

    async def echo(self, count: int) -> list[float]:
        """Make round trips on a stream to the first server, and return their times in ms."""
        method: grpc.aio.StreamStreamMultiCallable[bytes, bytes] = self._channels[0].stream_stream(ECHO)
        call = method()
        loop, due, values = asyncio.get_running_loop(), asyncio.get_running_loop().time(), list[float]()
        for _ in range(count + _WARM_ECHOES):
            begin = time.monotonic_ns()
            await call.write(_TEXT)
            await call.read()
            values.append((time.monotonic_ns() - begin) / 1e6)
            due += _ECHO_EVERY_SECONDS
            await asyncio.sleep(due - loop.time())  # keeps the pace
        call.cancel()
        return values[_WARM_ECHOES:]


def _call(channel: grpc.aio.Channel) -> "grpc.aio.UnaryUnaryMultiCallable[bytes, bytes]":
    return channel.unary_unary(CALL)
