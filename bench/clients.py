"""The crowd of all benchmarks and its author, each in a helper process.

The author's posts are numbered: "TAG 0", "TAG 1" and so on, with any text after the number. Every client must
receive each of them once, in order. A subclass of `Crowd` only says how one client reads.
"""

import asyncio
import contextlib
import gc
import os
import time
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from bench.crowd.graph import STAR, fan
from bench.results import Lost
from chaos.traffic.course_clients import CourseUser
from tinysns.client import Client, Limits
from tinysns.local.local_cluster import HOWEVER_SLOW
from tinysns.rpc.channels import open_channel
from tinysns.runtime.tasks import EXIT_CRASH, Tasks


def number_of(text: str) -> int:
    return int(text.split(maxsplit=2)[1])


class Author:
    """The star. It uses the TLS ports, because clients may fill the others."""

    def __init__(self, routers: Sequence[str], ca: Path) -> None:
        self._client = Client(routers, ca=ca, limits=HOWEVER_SLOW)
        self._session = self._client.session()

    async def connect(self) -> None:
        await self._client.__aenter__()  # it ends with the process

    async def post(self, text: str) -> int:
        return await self._session.post(STAR, [text])


@dataclass(frozen=True, slots=True)
class Arrival:
    """How many clients have a post, and when the last of them received it (CLOCK_MONOTONIC)."""

    clients: int = 0
    last_seconds: float = 0.0


class Crowd(ABC):
    _AT_ONCE = 200  # clients that wait for their first post

    def __init__(self) -> None:
        self._tasks = Tasks(lambda _: os._exit(EXIT_CRASH))
        self._arrivals = defaultdict[int, Arrival](Arrival)
        self._complete = defaultdict[int, asyncio.Event](asyncio.Event)
        self._slots = asyncio.Semaphore(self._AT_ONCE)
        self._problem = ""

    async def start(self, count: int, tag: str, cursor: int) -> None:
        """Begin to open the timelines. Only the first ones open before post 0, which must come after `cursor`."""
        self._tag, self._expected = tag, [0] * count
        self._tasks.start("open timelines", self._open_all(cursor))

    async def wait_for(self, number: int, seconds: float) -> Arrival:
        """Wait until all clients have this post, for `seconds` at most. Raises Lost."""
        arrival = (await self.arrivals(number, seconds))[number]
        if self._problem:
            raise Lost(self._problem)
        return arrival

    async def arrivals(self, number: int, seconds: float) -> defaultdict[int, Arrival]:
        """Wait like `wait_for`, and return the arrivals of all posts, even if some are missing or duplicated."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._complete[number].wait()
        gc.freeze()  # a collection in a process with thousands of clients would count as a wait
        return self._arrivals

    @abstractmethod
    async def _read(self, index: int, cursor: int) -> None:
        """Run client number `index`: pass the text of each post after `cursor` to `_receive`, for ever."""

    async def _open_all(self, cursor: int) -> None:
        for index in range(len(self._expected)):
            await self._slots.acquire()
            self._tasks.start(fan(index), self._read(index, cursor))

    def _receive(self, index: int, text: str) -> None:
        if not text.startswith(f"{self._tag} "):  # course clients also get earlier posts
            return
        number = number_of(text)
        if number != self._expected[index]:
            self._problem = f"received post {number} instead of {self._expected[index]} for {fan(index)}"
        self._expected[index] = number + 1
        arrival = self._arrivals[number] = Arrival(self._arrivals[number].clients + 1, time.monotonic())
        if number == 0:
            self._slots.release()
        if arrival.clients == len(self._expected):
            self._complete[number].set()


class LibraryCrowd(Crowd):
    """Each client uses the library, with TLS and the default timeouts."""

    _AT_ONCE = 4  # connecting blocks the event loop, which other clients would take for silence of their master
    _LIMITS = Limits(connect_seconds=60.0)

    def __init__(self, routers: Sequence[str], ca: Path, user_of: Callable[[int], str] = fan) -> None:
        super().__init__()
        self._routers, self._ca, self._user_of = routers, ca, user_of
        self._clients: list[Client] = []

    async def _read(self, index: int, cursor: int) -> None:
        async with Client(self._routers, ca=self._ca, limits=self._LIMITS) as client:
            self._clients.append(client)
            async for post in client.timeline(self._user_of(index), cursor):
                self._receive(index, post.text)


class CourseCrowd(Crowd):
    """Course clients, which use the router."""

    def __init__(self, router: str) -> None:
        super().__init__()
        self._router = router

    async def _read(self, index: int, cursor: int) -> None:
        async with open_channel(self._router) as channel:
            async for message in await CourseUser(channel, fan(index)).open_timeline():
                self._receive(index, message.msg)
