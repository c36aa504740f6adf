"""The crowd: many clients that follow one slow author. Each has its own connections, and default limits."""

import asyncio
import contextlib
import math
import resource
import time
from dataclasses import dataclass

from chaos.records.history import RECEIPT, read_writer, receipts_file
from chaos.records.load import Pace
from chaos.traffic.launcher import ClientProcess, Launcher, call_all, problems_of
from chaos.traffic.library_clients import LibraryUser, PacedWriter
from chaos.traffic.recorded_client import SILENT_SECONDS, RecordedClient, cancel
from tinysns.client import Client, Unreachable

CLIENTS_PER_PROCESS = 250
AUTHOR_PACE = Pace(every_ms=1000)
_CONNECT_ATTEMPTS = 20  # of each client; on a busy machine, the default limit can be too short
_POLL_SECONDS = 0.1
_FLUSH_SECONDS = 1.0


class CrowdAuthor(PacedWriter):
    """Posts at its pace, and at once after `hurry`."""

    async def prepare(self) -> None:
        self._hurried = asyncio.Event()
        await super().prepare()

    async def hurry(self) -> None:
        self._hurried.set()

    async def pause(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(min(seconds, self.pace.every_ms / 1000)):  # after a hurry, `seconds` is longer
                await self._hurried.wait()
        self._hurried.clear()


@dataclass
class CrowdClients(LibraryUser):
    """The clients of one process. `user` logs them in, and lets them follow the author."""

    author: str
    count: int
    _last_position: int = 0  # the one that all must reach after `stop`

    async def prepare(self) -> None:
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        files = 10_240 if most_files == resource.RLIM_INFINITY else most_files  # a Mac refuses more than OPEN_MAX
        resource.setrlimit(resource.RLIMIT_NOFILE, (files, most_files))
        self._began_ns = time.monotonic_ns()
        self.record("crowd", n=self.count, due=self._began_ns)
        self._receipts = self.connections.enter_context(receipts_file(self.history).open("wb"))
        self._indexes: dict[tuple[int, str, str], int] = {}  # of the posts in the history
        self._positions = [0] * self.count  # the highest one that each client has received
        await super().prepare()
        self._reading = []
        for index in range(self.count):
            user = f"{self.user}-{index + 1}"
            await self.session.login(user)
            await self.session.follow(user, self.author)
            self._reading.append(self.start_task(self._read(index, await self._connect(), user)))

    async def start(self) -> None:
        """Return once all clients have a post, so that the first fault finds their timelines open."""
        await self._reach(1)
        await super().start()

    async def finish(self, last_position: int = 0) -> None:
        self._last_position = last_position
        await super().finish()

    async def work(self) -> None:
        while not self.stopped.done():
            await self.pause(_FLUSH_SECONDS)
            self._receipts.flush()
        await self._reach(self._last_position)
        await asyncio.gather(*map(cancel, self._reading))

    async def _connect(self) -> Client:
        for _ in range(_CONNECT_ATTEMPTS - 1):
            with contextlib.suppress(Unreachable):
                return await self.connections.enter_async_context(Client(self.routers))
        return await self.connections.enter_async_context(Client(self.routers))

    async def _read(self, index: int, client: Client, user: str) -> None:
        async with contextlib.aclosing(client.timeline(user)) as posts:
            async for post in posts:
                at_ms = round((time.monotonic_ns() - self._began_ns) / 1e6)
                key = (post.position, post.author, post.text)
                if key not in self._indexes:
                    self._indexes[key] = len(self._indexes)
                    self.record("got", p=post.position, a=post.author, x=post.text)
                self._receipts.write(RECEIPT.pack(index, self._indexes[key], at_ms))
                self._positions[index] = max(self._positions[index], post.position)

    async def _reach(self, position: int) -> None:
        """Wait until all clients have this position, or until those without it make no progress."""
        missing, since = 0, time.monotonic()
        while time.monotonic() < since + SILENT_SECONDS:  # after that, the checks find out what is missing
            now_missing = sum(max(0, position - reached) for reached in self._positions)
            if not now_missing:
                return
            if now_missing != missing:
                missing, since = now_missing, time.monotonic()
            await asyncio.sleep(_POLL_SECONDS)  # an event for each delivery would slow the clients down


class Crowd:
    """The author and the clients of a crowd, as the runner controls them."""

    def __init__(self, launcher: Launcher, size: int) -> None:
        self._launcher = launcher
        self._size = size
        self._parts: list[ClientProcess[CrowdClients]] = []
        self.author = launcher.launch("author", 1, CrowdAuthor, AUTHOR_PACE)

    def gather(self) -> None:
        """Start the clients and the author, who must have logged in. Return once all have a post. Raises CannotRun."""
        processes = math.ceil(self._size / CLIENTS_PER_PROCESS)
        for number in range(1, processes + 1):
            count = len(range(number - 1, self._size, processes))
            user = f"{self._launcher.run}-cr{number}"  # the default would be that of a course client
            self._parts.append(self._launcher.launch("crowd", number, CrowdClients, self.author.user, count, user=user))
        call_all(self._parts, RecordedClient.prepare)
        call_all((self.author, *self._parts), RecordedClient.start)

    def finish(self) -> list[str]:
        """Wait until all clients have the last post of the author, who must have finished. Return what went wrong."""
        last = max((write.position for write in read_writer(self.author.history).acknowledged), default=0)
        return problems_of([part.submit(CrowdClients.finish, last) for part in self._parts])
