"""The clients of the benchmark, in helper processes."""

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


class PagingCrowd(LibraryCrowd):
    """Library clients that have a timeline open, and also read pages. They choose their readers themselves."""

    _LIMITS = Limits(connect_seconds=60.0, deadline_seconds=60.0, try_seconds=2.0)  # the masters are slow on purpose

    def __init__(self, routers: Sequence[str], ca: Path) -> None:
        super().__init__(routers, ca)
        self._users = graph.followers(20)

    async def count_without_spare(self) -> int:
        return sum(len(client.connected) < LINKS for client in self._clients)

    async def read_pages(self, callers: int, seconds: float) -> list[float]:
        """Let random clients read a page, so many at a time. Return the seconds of each call. Raises Lost."""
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
    async def log_in(self) -> None:
        await self.connect()
        await self._session.login(graph.STAR)

    async def post_steadily(self, count: int, per_second: float) -> None:
        """Write single posts, each after the answer to the one before."""
        began = time.monotonic()
        for number in range(count):
            await asyncio.sleep(began + number / per_second - time.monotonic())
            await self.post(_TEXT)
