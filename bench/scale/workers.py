"""The workers of a web site: a fixed number of callers that read pages, in few or many clients, without timelines."""

import asyncio
import itertools
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.crowd import costs, graph
from tinysns.client import BlockingClient, Client

CALLERS = 32
_FOLLOWS = 20


class Workers:
    """The callers are tasks, divided evenly over so many `clients` with the default limits."""

    def __init__(self, routers: Sequence[str], ca: Path, clients: int) -> None:
        self._clients = [Client(routers, ca=ca) for _ in range(clients)]

    async def connect(self) -> None:
        for client in self._clients:
            await client.connect()  # it ends with the process

    async def read_pages(self, seconds: float) -> list[float]:
        """Return the latency of each page."""
        pages, numbers = costs.Pages(_FOLLOWS), itertools.count()

        async def read(client: Client) -> list[float]:
            callers = CALLERS // len(self._clients)
            return await costs.keep_calling(lambda n: pages.read(client, n), numbers, callers, seconds)

        return [*itertools.chain(*await asyncio.gather(*map(read, self._clients)))]


class Threads(Workers):
    """The callers are threads of one BlockingClient."""

    def __init__(self, routers: Sequence[str], ca: Path) -> None:
        self._client = BlockingClient(routers, ca=ca)

    async def connect(self) -> None:
        await asyncio.to_thread(self._client.connect)

    async def read_pages(self, seconds: float) -> list[float]:
        end = time.monotonic() + seconds
        users, latencies = itertools.cycle(graph.followers(_FOLLOWS)), list[float]()

        def read() -> None:
            while (began := time.monotonic()) < end:
                self._client.timeline_page(next(users))
                latencies.append(time.monotonic() - began)

        with ThreadPoolExecutor(CALLERS) as threads:
            await asyncio.gather(*(asyncio.wrap_future(threads.submit(read)) for _ in range(CALLERS)))
        return latencies
