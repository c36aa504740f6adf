"""The baseline: a gRPC server that stores nothing, with a warm spare, which is called and killed beside the service.

The waits of its client show how long this machine delays any client, and so the pace of the machine. On a slow machine,
the service gets more time to recover.

The runner also kills the server a few times. It replicates and stores nothing, so its client waits only for the kernel
and for gRPC. That client is measured like the probe.
"""

import asyncio
import os
import signal
import time
from dataclasses import dataclass
from typing import Self

import grpc

from chaos.measures.downtime import NEVER, NS_PER_MS, Wait, downtime_ms, longest_ns
from chaos.runner.baseline_server import CALL, ECHO, BaselineServer
from chaos.traffic.helpers import Helper
from chaos.traffic.recorded_client import QUICK_SECONDS
from tinysns.domain import pace
from tinysns.rpc.channels import open_channel
from tinysns.runtime.tasks import EXIT_CRASH, Tasks

_RESTING_SECONDS = 0.1  # between an answer and the next call, except around a kill
_FULL_PACE_NS = 5_000_000  # a call that takes twice as long shows half of the full pace
_MIN_PACE = 0.1  # the least speed of `Baseline.clock`, so that every timeout ends
_FAULT_FREE_SECONDS = 0.3
KILL_SECONDS = _FAULT_FREE_SECONDS + pace.FAILOVER_SECONDS  # for `Baseline.kill`, until the new server starts
_TRY_SECONDS = 1.0
_ECHO_EVERY_SECONDS = 0.01
_WARM_ECHOES = 20
_TEXT = b"x" * 100


@dataclass(frozen=True, slots=True)
class BaselineKill:
    """What the client of the baseline saw at a kill, in ms. See measures/downtime.py."""

    downtime_ms: float
    gap_ms: float  # until the next server was ready


class Baseline:
    """Two servers and their client. Use as a context manager."""

    def __enter__(self) -> Self:
        self._servers = [start_server(), start_server()]
        self._client = Helper("the baseline client", BaselineClient)
        self._calls: list[Wait] = []  # each from when it was due
        self._worked_ns = 0.0
        self.kills = 0
        return self

    def __exit__(self, *_: object) -> None:
        for helper in self.helpers:
            helper.kill()

    @property
    def helpers(self) -> tuple[Helper[object], ...]:
        return (self._client, *self._servers)

    def begin(self) -> None:
        """Connect the client, and start its calls. Raises CannotRun if a process has ended."""
        for n, server in enumerate(self._servers):
            self._client.call(BaselineClient.connect, n, server.call(BaselineServer.listen))
        self._client.call(BaselineClient.start)
        self._began = time.monotonic()

    def forget_calls(self) -> None:
        """Drop the calls so far, so that a long run does not collect them."""
        self._fetch_calls()
        del self._calls[:-1]

    def clock(self) -> float:
        """Return seconds that pass as fast as this machine works, so that timeouts are fair on a slow one."""
        self._fetch_calls()
        return max(self._worked_ns / 1e9, (time.monotonic() - self._began) * _MIN_PACE)

    def pace(self, begin_ns: int, end_ns: int) -> float:
        """Return the pace of this machine: 1 if it answered all calls in time, 0.1 if they took ten times as long."""
        calls = self._calls_between(begin_ns, end_ns)
        return sum(map(_pace_of, calls)) / len(calls) if calls else _MIN_PACE

    def longest_wait_ms(self, begin_ns: int, end_ns: int) -> float:
        """Return the longest time from when a call was due until its answer."""
        waits_ns = (ended_ns - began_ns for began_ns, ended_ns in self._calls_between(begin_ns, end_ns))
        return max(waits_ns, default=end_ns - begin_ns) / NS_PER_MS

    def kill(self) -> BaselineKill:
        """Kill the server in use, and start a new one. Raises CannotRun."""
        self._client.call(BaselineClient.set_quick, True)
        time.sleep(_FAULT_FREE_SECONDS)  # calls without a fault
        victim = self.kills % len(self._servers)  # after each kill, the client uses the other server
        self.kills += 1
        killed_ns = time.monotonic_ns()
        os.kill(self._servers[victim].process.pid, signal.SIGKILL)
        time.sleep(pace.FAILOVER_SECONDS)  # the measure
        self._servers[victim].kill()
        self._servers[victim] = start_server()
        self._client.call(BaselineClient.connect, victim, self._servers[victim].call(BaselineServer.listen))
        end_ns = time.monotonic_ns()
        self._client.call(BaselineClient.set_quick, False)
        while (found_ms := downtime_ms(self._calls_between(killed_ns, NEVER), killed_ns)) is None:
            self._client.call(BaselineClient.set_quick, False)  # waits for another answer
        gap_ns = longest_ns([call.ended_ns for call in self._calls], killed_ns, end_ns)
        return BaselineKill(found_ms, gap_ns / NS_PER_MS)

    def _calls_between(self, begin_ns: int, end_ns: int) -> list[Wait]:
        self._fetch_calls()
        return [call for call in self._calls if call.began_ns < end_ns and call.ended_ns > begin_ns]

    def _fetch_calls(self) -> None:
        for call in self._client.call(BaselineClient.calls):
            since_ns = self._calls[-1].ended_ns if self._calls else call.began_ns
            self._worked_ns += (call.ended_ns - since_ns) * _pace_of(call)
            self._calls.append(call)


def _pace_of(call: Wait) -> float:
    return _FULL_PACE_NS / max(_FULL_PACE_NS, call.ended_ns - call.began_ns)


def start_server() -> Helper[BaselineServer]:
    return Helper("the baseline server", BaselineServer)


class BaselineClient:
    """The client of the baseline. It runs in a helper process."""

    def __init__(self) -> None:
        self._tasks = Tasks(lambda _: os._exit(EXIT_CRASH))
        self._channels: dict[int, grpc.aio.Channel] = {}  # by the number of the server
        self._current = 0
        self._calls: list[Wait] = []
        self._is_quick, self._answered = False, asyncio.Event()

    async def connect(self, server: int, address: str) -> None:
        """Open a warm channel to a new server."""
        if server in self._channels:
            await self._channels[server].close()
        self._channels[server] = open_channel(address)
        await _call(self._channels[server])(b"warm", wait_for_ready=True)

    async def start(self) -> None:
        """Keep one call in flight. After a failure, use the other server."""
        self._tasks.start("calls", self._keep_calling())

    async def set_quick(self, is_quick: bool) -> None:
        """Call at the pace of the probe, or rest. This returns after the next answer."""
        self._is_quick = is_quick
        self._answered = asyncio.Event()
        await self._answered.wait()

    async def _keep_calling(self) -> None:
        due_ns = time.monotonic_ns()
        while True:
            began_ns = min(due_ns, time.monotonic_ns())  # a timer can be a little early
            await self._call_until_answered()
            self._calls.append(Wait(began_ns, time.monotonic_ns()))
            self._answered.set()
            seconds = QUICK_SECONDS if self._is_quick else _RESTING_SECONDS
            due_ns = time.monotonic_ns() + round(seconds * 1e9)
            await asyncio.sleep(seconds)  # keeps the pace

    async def _call_until_answered(self) -> None:
        while True:
            try:
                await _call(self._channels[self._current])(_TEXT, timeout=_TRY_SECONDS)
            except (grpc.aio.AioRpcError, grpc.aio.UsageError):  # the server is dead, or its channel is being renewed
                self._current = (self._current + 1) % len(self._channels)
                await asyncio.sleep(0)  # a call on a closed channel fails without letting other tasks run
            else:
                return

    async def calls(self) -> list[Wait]:
        """Return the calls that were answered since this method last returned."""
        found, self._calls = self._calls, []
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
