"""The workers of a web site: a fixed number of callers that read pages, in a few clients, without timelines."""

import asyncio
import itertools
from collections.abc import Sequence
from pathlib import Path

from bench.crowd import costs
from tinysns.client import Client

CALLERS = 32
CLIENTS = 8
_FOLLOWS = 20


class Workers:
    """The callers are tasks, divided evenly over CLIENTS clients with the default limits."""

    def __init__(self, routers: Sequence[str], ca: Path) -> None:
        self._clients = [Client(routers, ca=ca) for _ in range(CLIENTS)]

    async def connect(self) -> None:
        for client in self._clients:
            await client.connect()  # it ends with the process

    async def read_pages(self, seconds: float) -> list[float]:
        """Return the latency of each page."""
        pages, numbers = costs.Pages(_FOLLOWS), itertools.count()

        async def read(client: Client) -> list[float]:
            callers = CALLERS // CLIENTS
            return await costs.keep_calling(lambda n: pages.read(client, n), numbers, callers, seconds)

        return [*itertools.chain(*await asyncio.gather(*map(read, self._clients)))]
