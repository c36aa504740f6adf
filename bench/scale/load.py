"""The clients of the benchmark: a crowd that keeps the readers busy, and the author that it follows.

Each class runs in a helper process of its own (chaos/helpers.py), and measures.py calls its methods. A *page* is the
newest posts of a user's timeline. A *link* is the connection of a client to one master.
"""

import asyncio
import random
import time
from collections.abc import Sequence
from pathlib import Path

from bench.clients import Author, LibraryCrowd
from bench.crowd import graph
from bench.results import Lost
from tinysns.client import Limits
from tinysns.client._links.choosing import LINKS
from tinysns.domain.paging import DEFAULT_LIMIT

_TEXT = "x" * 140
_FOLLOWS = 20  # of each user whose page is read


class PagingCrowd(LibraryCrowd):
    """Library clients that have a timeline open, and also read pages. They choose their readers themselves."""

    _LIMITS = Limits(connect_seconds=60.0, deadline_seconds=60.0, try_seconds=2.0)  # the masters are slow on purpose

    def __init__(self, routers: Sequence[str], ca: Path) -> None:
        super().__init__(routers, ca)
        self._users = graph.followers(_FOLLOWS)

    async def count_connecting(self) -> int:
        """Count the clients that have not opened all their links yet. Opening them would distort a measurement."""
        return sum(len(client.connected) < LINKS for client in self._clients)

    async def read_pages(self, callers: int, seconds: float) -> list[float]:
        """Keep `callers` calls in flight, each for a random page by a random client. Return the seconds of each call.

        Raises Lost if a page is not full.
        """
        end, waits = time.monotonic() + seconds, list[float]()

        async def keep_reading() -> None:
            while (began := time.monotonic()) < end:
                page = await random.choice(self._clients).timeline_page(random.choice(self._users))
                if len(page.posts) != DEFAULT_LIMIT:
                    raise Lost(f"received a page of {len(page.posts)} posts instead of {DEFAULT_LIMIT}")
                waits.append(time.monotonic() - began)

        await asyncio.gather(*(keep_reading() for _ in range(callers)))
        return waits


class SteadyAuthor(Author):
    """The user that the whole crowd follows, with a fixed rate of posts."""

    async def log_in(self) -> None:
        """Connect, and create the user. A cluster that starts without a graph lacks it."""
        await self.connect()
        await self._session.login(graph.STAR)

    async def post_steadily(self, count: int, per_second: float) -> None:
        """Write each post when it is due, but never before the answer to the previous one."""
        began = time.monotonic()
        for number in range(count):
            await asyncio.sleep(began + number / per_second - time.monotonic())
            await self.post(_TEXT)
