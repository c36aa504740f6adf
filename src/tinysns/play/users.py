"""The two users of the playground: one posts, the other reads. Measures how long each write waits."""

import asyncio
import time
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import TypeVar

from tinysns.client import Client, TimelinePost
from tinysns.client.errors import Refusal, SnsError
from tinysns.domain.writes import Unfollow
from tinysns.runtime.tasks import Tasks

T = TypeVar("T")

WRITER, READER = "ann", "bob"
_WITHOUT_EFFECT = Unfollow("tinysns-probe-of-nobody", "nobody")  # has no effect, but passes through the log
_SHOWN_POSTS = 12
_SHOWN_CHARACTERS = 500
_MEASURED_WRITES = 1_000


@dataclass(frozen=True, slots=True)
class Measured:
    """A write. `at`: Unix time when it was sent. `ms`: until it was acknowledged."""

    number: int
    at: float
    ms: float


@dataclass(slots=True)
class Arrived:
    """A post that the reader has received. `ms`: since it was sent; None if another program has sent it."""

    position: int
    author: str
    text: str
    received: float  # on the clock of the event loop
    ms: float | None = None


class Users:
    """`on_change` is called when a post has arrived or a write was acknowledged."""

    def __init__(self, client: Client, tasks: Tasks, on_change: Callable[[], None]) -> None:
        self._client, self._tasks, self._on_change = client, tasks, on_change
        self._session = client.session()
        self._clock = asyncio.get_running_loop().time
        self._sent: dict[int, float] = {}  # posts that have not arrived, by position
        self._unanswered: dict[int, float] = {}
        self._count = 0
        self.writes = deque[Measured](maxlen=_MEASURED_WRITES)
        self.posts = deque[Arrived](maxlen=_SHOWN_POSTS)

    @property
    def waiting_since(self) -> float:
        """Unix time when the oldest unanswered write was sent; 0 if there is none."""
        return min(self._unanswered.values(), default=0.0)

    async def enter(self) -> None:
        """Log both in, and let the reader follow the writer."""
        for user in (WRITER, READER):
            await self._session.login(user)
        with suppress(Refusal):  # follows already, in a folder that was kept
            await self._session.follow(READER, WRITER)
        for post in await self._client.history(READER, newest=_SHOWN_POSTS):
            self._show(post)
        self._tasks.start("reader", self._read(self.posts[-1].position if self.posts else 0))

    async def post(self, text: str) -> None:
        """Post, and wait for the acknowledgement. Raise SnsError."""
        began = self._clock()
        position = await self._measure(self._session.post(WRITER, [text]))
        self._sent[position] = began
        self._match()

    async def write(self) -> None:
        """Measure a write that has no effect. Ignore it if it misses its deadline."""
        with suppress(SnsError):
            await self._session.room()
            await self._measure(self._session.submit(_WITHOUT_EFFECT))

    async def _measure(self, write: Awaitable[T]) -> T:
        self._count += 1
        number, at, began = self._count, time.time(), self._clock()
        self._unanswered[number] = at
        try:
            answer = await write
        finally:
            del self._unanswered[number]
        self.writes.append(Measured(number, at, round((self._clock() - began) * 1000, 2)))
        self._on_change()
        return answer

    async def _read(self, after_position: int) -> None:
        async for post in self._client.timeline(READER, after_position):
            self._show(post)
            self._match()
            self._on_change()

    def _show(self, post: TimelinePost) -> None:
        text = post.text if len(post.text) <= _SHOWN_CHARACTERS else f"{post.text[:_SHOWN_CHARACTERS]} ..."
        self.posts.append(Arrived(post.position, post.author, text, self._clock()))

    def _match(self) -> None:
        """A post can arrive before it is acknowledged, and the other way round."""
        for post in self.posts:
            if (began := self._sent.pop(post.position, None)) is not None:
                post.ms = round((post.received - began) * 1000, 1)
