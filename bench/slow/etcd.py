"""Measures etcd while the fsync of one node is slow: three nodes with default settings, as in `make bench-peers`.

The writer puts, the follower watches, and a list call is a linearizable read. Each stays with its node. Go makes its
system calls without the C library, so strace delays them. It also runs before the fault, because it costs time.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence
from pathlib import Path

from aetcd import rpc

from bench.peers.etcd import Etcd, channel_to, status_of
from bench.slow import waits
from bench.slow.faults import STEP_SECONDS
from bench.slow.waits import Probe, Row
from chaos.errors import CannotRun
from tinysns.client import Limits

_DEADLINE_SECONDS = Limits().deadline_seconds


async def measure(folder: Path, seconds: float, steps_ms: Sequence[int], slow: int, used: int) -> Row:
    """`slow`, `used`: the node with the fault, and that of the clients; 0 is the leader."""
    etcd = Etcd(folder, tuned=False)
    async with contextlib.AsyncExitStack() as stack:
        stack.enter_context(etcd.running())
        leader = await etcd.leader()
        port = etcd.ports[(leader + used) % len(etcd.ports)]
        term = (await status_of(port)).raftTerm
        pid = etcd.pid((leader + slow) % len(etcd.ports))
        before = await stack.enter_async_context(contextlib.AsyncExitStack())
        await before.enter_async_context(_traced(pid, 0))
        fault = _slow_disk(pid, steps_ms, before)
        found = await waits.measure(await _probes(stack, port), fault, seconds)
        await etcd.leader()
        return found.row() | {"elections": str((await status_of(port)).raftTerm - term)}


async def _probes(stack: contextlib.AsyncExitStack, port: int) -> dict[str, Probe]:
    writer, author, lister = [rpc.KVStub(await stack.enter_async_context(channel_to(port))) for _ in range(3)]
    watch = rpc.WatchStub(await stack.enter_async_context(channel_to(port))).Watch()
    await watch.write(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"ann")))
    await watch.read()

    async def deliver() -> None:
        put = await author.Put(rpc.PutRequest(key=b"ann", value=b"hello"), timeout=_DEADLINE_SECONDS)
        while (await watch.read()).header.revision < put.header.revision:
            pass

    return {
        "writer": lambda: writer.Put(rpc.PutRequest(key=b"wes", value=b"hello"), timeout=_DEADLINE_SECONDS),
        "follower": deliver,
        "list": lambda: lister.Range(rpc.RangeRequest(key=b"ann"), timeout=_DEADLINE_SECONDS),
    }


@contextlib.asynccontextmanager
async def _slow_disk(pid: int, steps_ms: Sequence[int], before: contextlib.AsyncExitStack) -> AsyncIterator[None]:
    await before.aclose()  # a process can have only one tracer
    for delay_ms in steps_ms[:-1]:
        async with _traced(pid, delay_ms):
            await asyncio.sleep(STEP_SECONDS)
    async with _traced(pid, steps_ms[-1]):
        yield


@contextlib.asynccontextmanager
async def _traced(pid: int, delay_ms: int) -> AsyncIterator[None]:
    delay = [f"--inject=fsync,fdatasync:delay_enter={delay_ms}ms"] if delay_ms else []
    strace = await asyncio.create_subprocess_exec(
        "strace", "-fqq", "-o/dev/null", "--trace=fsync,fdatasync", *delay, f"-p{pid}"
    )
    try:
        yield
    finally:
        if strace.returncode is not None:
            raise CannotRun(f"strace has ended with status {strace.returncode}; run this case as root")
        strace.terminate()
        await strace.wait()
