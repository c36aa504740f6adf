"""Measures the client library on a slow line, without a quorum, and when a crowd loses a host."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Awaitable
from functools import partial
from pathlib import Path

from bench.slow import faults
from bench.slow.waits import Row, background
from tinysns.client import Client, Limits, SnsError
from tinysns.domain import pace
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.operators.status import master_state
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.rpc.tls import MASTER, opener_for_clients
from tinysns.wire.v1.router_pb2 import RouteRequest

_SETTLE_SECONDS = 3.0  # for spare links and reports, which have no event in every release
_PACKET_BYTES = 1400
_QUEUE_SECONDS = 0.05  # of a line; further data waits in the sockets
_HISTORY = ["x" * 4000] * 100
_FAR_POSTS = 12
_FOLLOWERS = 24
_WATCHERS = 500


class _Line:
    """Relays connections, which share its rate in each direction."""

    def __init__(self, round_trip_seconds: float, kbit: float) -> None:
        self._delay_seconds = round_trip_seconds / 2
        self._free_at = {"up": 0.0, "down": 0.0}
        self.byte_seconds = 8 / (1000 * kbit)
        self.connections = 0
        self.bytes = 0

    async def carry(self, target: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        with contextlib.suppress(OSError, asyncio.CancelledError), contextlib.closing(writer):  # asyncio would log both
            far_reader, far_writer = await asyncio.open_connection(*target.split(":"))
            await asyncio.gather(self._pass_on(reader, far_writer, "up"), self._pass_on(far_reader, writer, "down"))

    async def _pass_on(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, way: str) -> None:
        def arrive(data: bytes) -> None:
            if not writer.is_closing():
                writer.write(data)

        loop = asyncio.get_running_loop()
        with contextlib.closing(writer):
            while not writer.is_closing() and (data := await reader.read(_PACKET_BYTES)):
                self.bytes += len(data)
                self._free_at[way] = max(self._free_at[way], loop.time()) + len(data) * self.byte_seconds
                loop.call_at(self._free_at[way] + self._delay_seconds, arrive, data)
                await asyncio.sleep(self._free_at[way] - loop.time() - _QUEUE_SECONDS)
            await asyncio.sleep(_QUEUE_SECONDS + self._delay_seconds)

    @contextlib.asynccontextmanager
    async def client(self, cluster: LocalCluster) -> AsyncIterator[Client]:
        """Connect a client with default limits, which reaches the masters over this line."""
        async with contextlib.AsyncExitStack() as stack:
            relays = {}
            for address in cluster.client_masters.values():
                server = await asyncio.start_server(partial(self.carry, address), "127.0.0.1", 0)
                stack.callback(server.close)
                relays[address] = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
            opener = opener_for_clients(cluster.ca, MASTER)
            async with Client(cluster.client_routers, ca=cluster.ca, to_master=lambda a: opener(relays[a])) as client:
                await asyncio.sleep(_SETTLE_SECONDS)
                yield client

    async def measure(self, job: Awaitable[str], line_seconds: float) -> Row:
        self.connections = self.bytes = 0
        began = time.monotonic()
        try:
            result = await job
        except SnsError as e:
            result = type(e).__name__
            line_seconds = 0
        seconds = time.monotonic() - began
        return {
            "result": result,
            "time, s": f"{seconds:.1f}",
            "multiple of the line's time": f"{seconds / line_seconds:.2f}" if line_seconds else "–",
            "new connections": str(self.connections),
            "KB": str(self.bytes // 1000),
        }


async def history(kbit: float, folder: Path, seconds: float) -> Row:
    async def read(client: Client) -> str:
        return f"{len(await client.history('bob'))} posts"

    line = _Line(0.04, kbit)
    async with _with_users(folder) as (cluster, near):
        await near.user("ann").post_all(_HISTORY)
        async with line.client(cluster) as far:
            return await line.measure(read(far), sum(map(len, _HISTORY)) * line.byte_seconds)


async def far_posts(round_trip_seconds: float, folder: Path, seconds: float) -> Row:
    async def post(client: Client) -> str:
        ann = client.user("ann")
        return f"{len([await ann.post('hello') for _ in range(_FAR_POSTS)])} posts"

    line = _Line(round_trip_seconds, 100_000)
    async with _with_users(folder) as (cluster, _), line.client(cluster) as far:
        return await line.measure(post(far), _FAR_POSTS * round_trip_seconds)


async def without_quorum(folder: Path, seconds: float, *, writes: int = 0, timelines: int = 0) -> Row:
    """Measure a client with so many failed writes, each of its own user, and so many open timelines."""

    async def fail(client: Client, n: int) -> None:
        await asyncio.sleep(_SETTLE_SECONDS * n / writes)
        with contextlib.suppress(SnsError):
            await client.user(f"u{n}").login()

    async with _with_users(folder, Limits(_SETTLE_SECONDS, connect_seconds=60) if writes else HOWEVER_SLOW) as (
        cluster,
        client,
    ):
        opened = await asyncio.gather(*(client.timeline("bob").open() for _ in range(timelines)))
        async with background(*(timeline.get() for timeline in opened)):
            for host in ("h2", "h3"):
                cluster.kill_host(host)
            await asyncio.gather(*(fail(client, n) for n in range(writes)))
            await asyncio.sleep(seconds / 3)
            before = (_busy_seconds(), time.process_time(), time.monotonic())
            await asyncio.sleep(2 * seconds / 3)
            after = (_busy_seconds(), time.process_time(), time.monotonic())
            busy, cpu, passed = (end - start for start, end in zip(before, after, strict=True))
            return {"event loop busy, %": f"{100 * busy / passed:.1f}", "CPU, % of a core": f"{100 * cpu / passed:.1f}"}


async def lost_host(folder: Path, seconds: float, *, has_router: bool) -> Row:
    """Stop a standby's host, and deliver one post. To save CPU time, most of the crowd only watches the route."""
    async with _with_users(folder) as (cluster, writer), contextlib.AsyncExitStack() as stack:
        channel = await stack.enter_async_context(open_channel(cluster.router))
        watching = [calls.watch_route(channel)(RouteRequest()) for _ in range(_WATCHERS)]
        await asyncio.gather(*(call.read() for call in watching))
        await asyncio.sleep(_SETTLE_SECONDS)
        clients = [Client(cluster.client_routers[0], ca=cluster.ca, limits=HOWEVER_SLOW) for _ in range(_FOLLOWERS)]
        timelines = [await (await stack.enter_async_context(client)).timeline("bob").open() for client in clients]
        arriving = asyncio.gather(*(timeline.get() for timeline in timelines))
        # The clients take turns to connect to a second router, and no event reports the last one.
        await asyncio.sleep(pace.crowd_seconds(_WATCHERS + _FOLLOWERS) + _SETTLE_SECONDS)
        host = "h1" if has_router else max({*cluster.names} - {await cluster.leader()})
        row = {"timelines on the host": str((await master_state(cluster.masters[host])).open_streams)}
        began = time.monotonic()
        with faults.stopped([cluster.pid(host), cluster.master_pid(host), *[cluster.pid("router")] * has_router]):
            await writer.user("ann").post("hello")
            try:
                async with asyncio.timeout(seconds):
                    await arriving
            except TimeoutError:
                return row | {"longest wait, s": f"over {seconds:g}"}
            return row | {"longest wait, s": f"{time.monotonic() - began:.2f}"}


@contextlib.asynccontextmanager
async def _with_users(folder: Path, limits: Limits = HOWEVER_SLOW) -> AsyncIterator[tuple[LocalCluster, Client]]:
    """Run a cluster in which bob follows ann, and a client of it."""
    async with faults.running(folder) as cluster, cluster.client(limits) as client:
        for name in ("ann", "bob"):
            await client.user(name).login()
        await client.user("bob").follow("ann")
        yield cluster, client


def _busy_seconds() -> float:
    """Return for how long this thread has run, or has waited for a core."""
    return sum(map(int, Path("/proc/thread-self/schedstat").read_text().split()[:2])) / 1e9
