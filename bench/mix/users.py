"""The users of the mix. They share one client, as on a web server, and run in a helper process."""

import asyncio
import gc
import itertools
import os
import random
import sqlite3
import time
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from enum import StrEnum, auto
from pathlib import Path

from bench import accounting
from bench.crowd.costs import keep_calling
from tinysns.client import Client, Limits, Refusal, SnsError, Timeline
from tinysns.client.waits import ignore_wait

_CALLERS = 32  # enough to keep all masters busy
_DRAWN = 100_000  # the users and kinds of calls repeat after so many
_TEXT_CHARACTERS = 140
_BY_FOLLOWS = "SELECT user, count(*) FROM follows WHERE user LIKE 'user%' GROUP BY user"
_BY_FOLLOWERS = "SELECT target, count(*) FROM follows WHERE user LIKE 'user%' GROUP BY target"


class Kind(StrEnum):
    TIMELINE_PAGE = auto()
    AUTHOR_PAGE = auto()
    POST = auto()
    FOLLOW = auto()
    OPENING = auto()
    DELIVERY = auto()  # no call: it lasts from the start of a post until its arrival in one timeline


PERCENT = {Kind.TIMELINE_PAGE: 60, Kind.AUTHOR_PAGE: 27, Kind.POST: 10, Kind.FOLLOW: 2, Kind.OPENING: 1}


@dataclass(frozen=True, slots=True)
class Call:
    """A call that has ended. Times are those of `time.monotonic`."""

    kind: Kind
    began: float
    ended: float
    has_failed: bool


@dataclass(slots=True)
class Phase:
    """A time with one rate of calls, and the calls that have ended in it."""

    began: float
    ended: float = 0.0
    offered: int = 0
    cpu_seconds: float = 0.0  # of all masters
    calls: list[Call] = field(default_factory=list)


class Users:
    """Readers are drawn by their follows in `graph`, and authors by their followers. They run on these `cores`."""

    def __init__(self, routers: Sequence[str], ca: Path | None, graph: Path, seed: int, cores: Collection[int]) -> None:
        os.sched_setaffinity(0, cores)
        limits = Limits(connect_seconds=60.0)
        self._client = Client(routers, ca=ca, limits=limits, on_wait=ignore_wait)
        self._rng = random.Random(seed)
        with closing(sqlite3.connect(graph)) as database:
            self._readers = self._draw(database.execute(_BY_FOLLOWS).fetchall())
            self._authors = self._draw(database.execute(_BY_FOLLOWERS).fetchall())
        self._kinds = self._draw([*PERCENT.items()])
        self._timelines = deque[Timeline]()
        self._tasks = set[asyncio.Task[None]]()
        self._phase = Phase(time.monotonic())

    async def connect(self, timelines: int) -> None:
        """Open so many timelines. Each further one then replaces the oldest."""
        await self._client.connect()
        await asyncio.gather(*(self._open() for _ in range(timelines)))
        gc.disable()  # with thousands of waiting calls, its pauses would count as waits for the service

    async def capacity(self, seconds: float) -> float:
        """Return the answers in a second, for callers that wait for each answer."""
        began = time.monotonic()
        waits = await keep_calling(lambda _: self._make(Kind(next(self._kinds))), itertools.count(), _CALLERS, seconds)
        return len(waits) / (time.monotonic() - began)

    async def offer(self, loads: Sequence[tuple[float, float]], masters: Collection[int]) -> list[Phase]:
        """Run one phase for each pair of calls a second and seconds, without a pause. `masters`: their pids."""
        phases = []
        for rate, seconds in loads:
            cpu_ns = sum(map(accounting.cpu_ns, masters))
            phase = self._phase = Phase(time.monotonic())
            due = phase.began
            while (due := due + self._rng.expovariate(rate)) < phase.began + seconds:
                if (early_seconds := due - time.monotonic()) > 0:  # a turn for each call would limit the rate
                    await asyncio.sleep(early_seconds)
                self._start(asyncio.create_task(self._record(Kind(next(self._kinds)))))
                phase.offered += 1
            phase.ended = time.monotonic()
            phase.cpu_seconds = (sum(map(accounting.cpu_ns, masters)) - cpu_ns) / 1e9
            phases.append(phase)
        self._phase = Phase(time.monotonic())
        return phases

    def _draw(self, weighted: Sequence[tuple[str, int]]) -> Iterator[str]:
        names, weights = zip(*weighted, strict=True)
        return itertools.cycle(self._rng.choices(names, weights, k=_DRAWN))

    def _start(self, task: "asyncio.Task[None]") -> None:
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _note(self, kind: Kind, began: float, *, has_failed: bool) -> None:
        self._phase.calls.append(Call(kind, began, time.monotonic(), has_failed))

    async def _record(self, kind: Kind) -> None:
        began = time.monotonic()
        try:
            await self._make(kind)
        except SnsError:
            self._note(kind, began, has_failed=True)
        else:
            self._note(kind, began, has_failed=False)

    async def _make(self, kind: Kind) -> None:
        match kind:
            case Kind.TIMELINE_PAGE:
                await self._client.timeline_page(next(self._readers))
            case Kind.AUTHOR_PAGE:
                await self._client.author_page(next(self._authors))
            case Kind.POST:
                await self._client.user(next(self._authors)).post(f"{time.monotonic():<{_TEXT_CHARACTERS}}")
            case Kind.FOLLOW:
                with suppress(Refusal):  # the follow exists, which is an answer
                    await self._client.user(next(self._readers)).follow(next(self._authors))
            case _:
                await self._open()
                self._timelines.popleft().close()

    async def _open(self) -> None:
        began = time.monotonic()
        timeline = await self._client.timeline(next(self._readers), newest=20).__aenter__()
        self._timelines.append(timeline)
        self._start(asyncio.create_task(self._listen(timeline, began)))

    async def _listen(self, timeline: Timeline, since: float) -> None:
        try:
            async for post in timeline:
                if post.text[0].isdigit() and (posted := float(post.text)) > since:
                    self._note(Kind.DELIVERY, posted, has_failed=False)
        except SnsError:
            self._note(Kind.DELIVERY, since, has_failed=True)
