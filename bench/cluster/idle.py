"""Measures what the service costs while it is idle."""

import asyncio
import time
from functools import partial

import grpc

from bench import accounting
from bench.cluster.context import BenchContext
from chaos.runner.baseline import start_server
from chaos.runner.baseline_server import ECHO, BaselineServer
from chaos.runner.capacity import IdleMeter
from chaos.traffic.helpers import Helper
from tinysns.rpc.channels import open_channel
from tinysns.wire.csce438 import sns_pb2

_FAULT_FREE_SECONDS = 3.0  # for work that the start or earlier measures have left
_STREAMS = 1000
_AT_ONCE = 25
_SETTLE_SECONDS = 3.0  # until memory that only the opening needed is freed


def idle(session: BenchContext) -> None:
    """Add the memory of each master, and the CPU time of all processes in per cent of one core.

    `others_cpu_percent` is the CPU time of everything else on this machine. If it is high, trust only ratios to another
    commit.
    """
    resident = [master.resident_bytes / 2**20 for master in session.cluster.wait_healthy().masters]
    session.sink.add("idle_master_mib", "MiB", resident)
    if not (pids := session.cluster.pids()):
        return
    time.sleep(_FAULT_FREE_SECONDS)  # no event reports the end of that work
    meter = IdleMeter()
    span = accounting.watch(pids, session.effort.idle_seconds)
    busy_cores = meter.cores - meter.idle_cores()
    cpu = {name: found.cpu_ns / 1e9 / span.seconds * 100 for name, found in span.used.items()}
    switches = {name: found.switches / span.seconds for name, found in span.used.items()}
    session.sink.add("idle_cpu_percent", "% of core", [sum(cpu.values())], parts=cpu)
    session.sink.add("idle_switches_per_second", "1/s", [sum(switches.values())], parts=switches)
    others = busy_cores * 100 - sum(cpu.values())
    session.sink.add("others_cpu_percent", "% of core", [max(0.0, others)])


def idle_streams(session: BenchContext) -> None:
    """Add the memory that a silent timeline of a course client takes in the router, and in the baseline server.

    Only the second thousand of timelines counts, because the first one also fills memory pools.
    """
    with start_server() as server:
        baseline = _growth_kib(server.process.pid, server.call(BaselineServer.listen), ECHO, b"1")
    routers, user = session.cluster.inventory.router_addresses, "silent"
    session.cluster.log_in(user)
    first = sns_pb2.Message(username=user, msg="Set Stream").SerializeToString()
    found = _growth_kib(session.cluster.pids()["router"], routers[0], "/csce438.SNSService/Timeline", first)
    session.sink.add("baseline_stream", "KiB", [baseline])
    session.sink.add("idle_stream_kib", "KiB", [found], of="baseline_stream")


def _growth_kib(pid: int, address: str, method: str, first: bytes) -> float:
    """Return the memory that the process needs for each additional stream."""
    sizes = []
    with Helper("the holder of streams", partial(_SilentStreams, address)) as holder:
        for _ in range(2):
            holder.call(_SilentStreams.open, method, first)
            time.sleep(_SETTLE_SECONDS)  # no event reports that memory was freed
            sizes.append(accounting.resident_bytes(pid))
    return (sizes[1] - sizes[0]) / _STREAMS / 1024


class _SilentStreams:
    """Streams on one connection, which send only their first message."""

    def __init__(self, address: str) -> None:
        self._channel = open_channel(address)
        self._calls: list[grpc.aio.StreamStreamCall[bytes, bytes]] = []

    async def open(self, method: str, first: bytes) -> None:
        for _ in range(_STREAMS // _AT_ONCE):
            await asyncio.gather(*(self._open_one(method, first) for _ in range(_AT_ONCE)))

    async def _open_one(self, method: str, first: bytes) -> None:
        call: grpc.aio.StreamStreamCall[bytes, bytes] = self._channel.stream_stream(method)()
        await call.write(first)
        await call.initial_metadata()  # the server has accepted it
        self._calls.append(call)
