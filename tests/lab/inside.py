"""What speaks to the service from inside the lab's network: `lab/hosts exec python -m tests.lab.inside HOST...`.

The hosts are those with a master, and the first has the router.
Reads requests and writes answers, one line of JSON each. Ends with its input, so that it never outlives its test.
"""

import asyncio
import dataclasses
import json
import sys
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

import msgspec
import uvloop

from tinysns.client import Client, Definite, Limits, SnsError, Unreachable
from tinysns.client.low_level import timeline_batches
from tinysns.domain.writes import Answer, Outcome, Post
from tinysns.operators.states import RouterState
from tinysns.operators.status import ClusterStatus, cluster_status, digest, master_state, slave_state

ADDRESSES = {f"h{number}": f"10.67.0.{10 + number}" for number in range(1, 7)}
MASTERS = {name: f"{address}:3011" for name, address in ADDRESSES.items()}
ROUTERS = {name: f"{address}:3010" for name, address in ADDRESSES.items()}
SLAVES = {name: f"{address}:3012" for name, address in ADDRESSES.items()}

_WINDOW = 64
_FLOOD_WINDOW = 8  # each round trip makes a log entry, however many posts are in it
_WRITE_SECONDS = 240.0  # longer than anything that a test does to the service: no write may fail
_LAST_POSTS_SECONDS = 120.0
# A try that is given up leads to another master, and some tests say that clients stay where they are.
_HOWEVER_SLOW = Limits(deadline_seconds=120.0, try_seconds=3.0, connect_seconds=60.0)
_HEARTBEAT_MS = 1000  # three of them are a silence


@dataclass(frozen=True, slots=True)
class Traffic:
    """What the clients of one load know so far."""

    acknowledged: list[str]  # in the order in which they were posted
    acknowledged_ns: list[int]  # when, by the monotonic clock, in the order of time
    received: list[str]  # by the follower, in the order of its timeline
    failures: list[str]  # sentences; each a write or a timeline that failed
    masters: list[str]  # those that the writes went to, each time another one


@dataclass
class _Load:
    """A writer that posts all the time, and a follower of it."""

    client: Client
    run: str
    acknowledged: dict[int, str] = field(default_factory=dict)
    acknowledged_ns: list[int] = field(default_factory=list)
    received: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    masters: list[str] = field(default_factory=list)

    @property
    def author(self) -> str:
        return f"{self.run}-author"

    @property
    def follower(self) -> str:
        return f"{self.run}-follower"

    async def begin(self, *, reads_from: str, posts_per_second: int) -> None:
        """`reads_from`: the only master that the follower may read from; empty: any. Without a rate it is a flood."""
        self._stopping = asyncio.Event()
        self._session = session = self.client.session(_WINDOW if posts_per_second else _FLOOD_WINDOW)
        for user in (self.author, self.follower):
            await session.login(user)
        await session.follow(self.follower, self.author)
        self._more = asyncio.Event()
        self._reading = asyncio.create_task(self._read([MASTERS[reads_from]] if reads_from else []))
        self._writing = asyncio.create_task(self._write(1 / posts_per_second if posts_per_second else 0.0))

    async def end(self) -> None:
        """Waits for all answers, and for the follower to have seen as many posts."""
        self._stopping.set()
        await self._writing
        await self._session._writes.drain()
        try:
            async with asyncio.timeout(_LAST_POSTS_SECONDS):
                while len(self.received) < len(self.acknowledged) and not self._reading.done():
                    self._more.clear()
                    await self._more.wait()
        except TimeoutError:
            self.failures.append(f"the follower saw no more than {len(self.received)} posts")
        self._reading.cancel()
        await asyncio.gather(self._reading, return_exceptions=True)

    def traffic(self) -> Traffic:
        acknowledged = [self.acknowledged[n] for n in sorted(self.acknowledged)]
        return Traffic(acknowledged, self.acknowledged_ns, self.received, self.failures, self.masters)

    async def _write(self, every_seconds: float) -> None:
        number, loop = 0, asyncio.get_running_loop()
        due = loop.time()
        while not self._stopping.is_set():
            try:
                await self._session._writes.room(_WRITE_SECONDS)
            except SnsError as e:
                self.failures.append(str(e))
                return
            number += 1
            text = f"{self.run} {number}"
            future = self._session._writes.submit(Post(self.author, (text,)), _WRITE_SECONDS)
            future.add_done_callback(self._answered(number, text))
            due = max(due + every_seconds, loop.time())
            await asyncio.sleep(due - loop.time())

    def _answered(self, number: int, text: str) -> "Callable[[asyncio.Future[Answer]], None]":
        def answered(future: "asyncio.Future[Answer]") -> None:
            error = future.exception()
            if error is not None:
                self.failures.append(str(error))
            elif (outcome := future.result().outcome) is not Outcome.DONE:
                self.failures.append(f"{text}: {outcome.name}")
            else:
                self.acknowledged[number] = text
                self.acknowledged_ns.append(time.monotonic_ns())
                master = self._session._writes.master
                if master and self.masters[-1:] != [master]:
                    self.masters.append(master)

        return answered

    async def _read(self, only: list[str]) -> None:
        try:
            async for batch in timeline_batches(self.client, self.follower, only=only, heartbeat_ms=_HEARTBEAT_MS):
                self.received += [post.text for post in batch]
                self._more.set()
        except SnsError as e:
            self.failures.append(f"the follower: {e}")
            self._more.set()


class _Inside:
    """The requests, by the names of the methods."""

    def __init__(self, hosts: list[str]) -> None:
        self._hosts, self._router = hosts, ROUTERS[hosts[0]]
        self._load: _Load | None = None

    async def status(self) -> object:
        """Of all processes, also while the router is gone: a ClusterStatus."""
        try:
            found = await cluster_status([self._router])
            if [master.address for master in found.masters] == [MASTERS[host] for host in self._hosts]:
                return dataclasses.replace(found, backup_routers=())
            routers = found.routers
        except Unreachable as e:
            routers = (RouterState(self._router, str(e)),)
        masters = await asyncio.gather(*(master_state(MASTERS[host], name=host) for host in self._hosts))
        slaves = await asyncio.gather(*(slave_state(SLAVES[host], host) for host in self._hosts))
        return ClusterStatus(routers, tuple(masters), tuple(slaves))

    async def digests(self) -> object:
        """(applied index, SHA-256) of each master."""
        found = await asyncio.gather(*(digest(MASTERS[host]) for host in self._hosts))
        return [[d.applied_index, d.sha256] for d in found]

    async def history(self, master: str, run: str) -> object:
        """All texts that a new client reads from this one master as the follower of a load."""
        async with Client([self._router], limits=_HOWEVER_SLOW) as client:
            return [post.text for post in await client.history(f"{run}-follower", only=[MASTERS[master]])]

    async def begin(self, run: str, reads_from: str, posts_per_second: int) -> object:
        self._load = _Load(await Client([self._router], limits=_HOWEVER_SLOW).__aenter__(), run)
        await self._load.begin(reads_from=reads_from, posts_per_second=posts_per_second)
        return None

    async def traffic(self) -> object:
        return self._begun().traffic()

    async def end(self) -> object:
        load = self._begun()
        await load.end()
        await load.client.__aexit__(None, None, None)
        return load.traffic()

    def _begun(self) -> _Load:
        if self._load is None:
            raise Definite("no load has begun")
        return self._load


async def _main() -> None:
    inside, requests = _Inside(sys.argv[1:]), asyncio.StreamReader(limit=2**24)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(requests), sys.stdin)
    while line := await requests.readline():
        name, arguments = json.loads(line)
        work: Callable[..., Awaitable[object]] = getattr(inside, name)
        try:
            answer = {"result": await work(**arguments)}
        except SnsError as e:
            answer = {"error": str(e)}
        print(msgspec.json.encode(answer).decode(), flush=True)


if __name__ == "__main__":
    uvloop.run(_main())
