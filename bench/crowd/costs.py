"""Measures the CPU time that servers spend on one call, in ms."""

import asyncio
import itertools
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import TypeAlias

from bench import accounting
from bench.crowd import graph
from bench.crowd.cluster import CrowdCluster
from bench.results import Lost
from chaos.waiting import complete
from tinysns.client import Client, Session
from tinysns.local.local_cluster import HOWEVER_SLOW

CALLERS = 16  # enough to keep a master busy
_PAGE_POSTS = 20
_PRIME = 1_000_003  # spreads the numbers of calls over the users
_NO_SECOND_TRY = replace(HOWEVER_SLOW, try_seconds=60.0)  # a call that also goes to another master would cost twice

_Call: TypeAlias = Callable[[int], Awaitable[object]]
"""Makes the call with this number."""


class Pages:
    """Reads the newest posts of users who follow 20 or 2,000 others."""

    def __init__(self, follows: int) -> None:
        self._users = graph.followers(follows)

    async def read(self, client: Client, number: int) -> None:
        """Raises Lost if the page is not full."""
        user = self._users[number % len(self._users)]
        count = len((await client.timeline_page(user, limit=_PAGE_POSTS)).posts)
        if count != _PAGE_POSTS:
            raise Lost(f"{user} received {count} posts instead of the newest {_PAGE_POSTS}")


class _Calls:
    """The calls to measure. Writes change users of the graph, so that they reach all parts of the tables."""

    def __init__(self, client: Client, session: Session, users: int) -> None:
        self._client, self._session, self._users = client, session, users

    def by_name(self) -> dict[str, _Call]:
        return {
            "newest_20": partial(Pages(20).read, self._client),
            "newest_2000": partial(Pages(2000).read, self._client),
            "author_page": lambda n: self._client.author_page(self._user(n)),
            "users_page": lambda n: self._client.users_page(self._user(n)),
            "followers_page": lambda n: self._client.followers_page(self._user(n)),
            "login": lambda n: self._session.login(f"{self._user(n)}.{n}"),
            "follow": self._follow,
            "post": lambda n: self._session.post(self._user(n), ["x" * 140]),
        }

    def _user(self, number: int) -> str:
        return graph.user(number * _PRIME % self._users)

    async def _follow(self, number: int) -> None:
        """Let a user follow a fan. Each pair is new, because fans have no followers in the graph."""
        await self._session.follow(self._user(number), graph.fan(number // self._users))


def of_cluster(cluster: CrowdCluster, users: int, seconds: float, only: Iterable[str] = ()) -> dict[str, float]:
    """Return what all masters together spend on each kind of call, or `only` on these. `users`: those of the graph."""

    async def measure() -> dict[str, float]:
        async with Client(cluster.local.routers, limits=_NO_SECOND_TRY) as client:
            found = _Calls(client, client.session(), users).by_name()
            return {name: await _cpu_ms(cluster.master_pids(), found[name], seconds) for name in only or found}

    return complete(measure())


async def keep_calling(call: _Call, numbers: Iterator[int], callers: int, seconds: float) -> list[float]:
    """Keep so many calls in flight for so long. Return the seconds of each call."""
    end, waits = time.monotonic() + seconds, list[float]()

    async def caller() -> None:
        while (began := time.monotonic()) < end or not waits:
            await call(next(numbers))
            waits.append(time.monotonic() - began)

    await asyncio.gather(*(caller() for _ in range(callers)))
    return waits


async def _cpu_ms(pids: Mapping[str, int], call: _Call, seconds: float) -> float:
    numbers = itertools.count()
    await keep_calling(call, numbers, CALLERS, seconds / 5)  # to warm up
    with accounting.watching(pids) as span:
        waits = await keep_calling(call, numbers, CALLERS, seconds)
    return 1000 * span.cpu_seconds / len(waits)
