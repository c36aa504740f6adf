"""Unbatched writers of any system, in a helper process. All times are CLOCK_MONOTONIC in nanoseconds."""

import asyncio
import gc
import hashlib
import itertools
import time
import uuid
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import grpc

from bench.accounting import Span, watching
from bench.stub import channel_to
from chaos.errors import CannotRun
from chaos.traffic.helpers import Helper
from tinysns.client import Client, Session
from tinysns.local.local_cluster import HOWEVER_SLOW
from tinysns.wire.v1.sns_pb2 import CreatePostRequest
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

TEXT_BYTES = 100
WAIT_SECONDS = 120.0  # for anything that must happen, even on a busy machine
WARM_POSTS = 40  # of each author, before anything is measured

_POLL_SECONDS = 0.01


def text_of(author: str, number: int) -> str:
    """Return the text of a post, as a `Crowd` expects it. A hash fills it, so that no two posts share their text."""
    return f"{author} {number:08d} {hashlib.sha512(b'%d' % number).hexdigest()}"[:TEXT_BYTES]


class Writer(ABC):
    """A client that posts. It is pickled before it connects."""

    @abstractmethod
    async def connect(self, leader: int) -> None:
        """Be ready to post through this node. This is called again before each fault."""

    @abstractmethod
    async def post(self, author: str, number: int) -> None:
        """Return when the system has acknowledged this post as durable."""


@dataclass
class LibraryWriter(Writer):
    """One client, with a session for each author. It finds the leader by itself."""

    routers: Sequence[str]
    ca: Path
    _client: Client | None = None

    async def connect(self, leader: int) -> None:
        if self._client is None:
            self._client = await Client(self.routers, ca=self.ca, limits=HOWEVER_SLOW).connect()
            self._sessions = defaultdict[str, Session](self._client.session)

    async def post(self, author: str, number: int) -> None:
        await self._sessions[author].post(author, text_of(author, number))


@dataclass
class StubWriter(Writer):
    """A generated stub with the published config. Only gRPC retries a post."""

    masters: Sequence[str]
    ca: Path
    _sns: SnsStub | None = None

    async def connect(self, leader: int) -> None:
        self._sns = self._sns or SnsStub(channel_to(self.masters, self.ca))

    async def post(self, author: str, number: int) -> None:
        assert self._sns is not None
        request = CreatePostRequest(author=author, texts=[text_of(author, number)], key=str(uuid.uuid4()))
        try:
            await self._sns.CreatePost(request, timeout=10)
        except grpc.aio.AioRpcError as e:
            raise CannotRun(f"post {number} has failed with {e.code().name}: {e.details()}") from None


@dataclass(slots=True)
class Posted:
    """When the posts 0, 1, 2 ... of one author were sent and acknowledged."""

    sent_ns: list[int] = field(default_factory=list)
    acknowledged_ns: list[int] = field(default_factory=list)

    def acknowledged_in(self, span: Span) -> list[int]:
        """Return the numbers of those posts."""
        return [number for number, at_ns in enumerate(self.acknowledged_ns) if at_ns in span]


class Writers:
    """Authors that share one client. Each has one post in flight."""

    def __init__(self, writer: Writer, authors: Sequence[str]) -> None:
        gc.disable()  # a collection would count as a pause of the servers
        self._tasks: list[asyncio.Task[None]] = []
        self._writer = writer
        self._posted = {author: Posted() for author in authors}
        self._stopping = False

    async def connect(self, leader: int) -> None:
        await self._writer.connect(leader)

    async def post(self, author: str, number: int) -> None:
        await self._writer.post(author, number)

    async def start(self, every_seconds: float, pause_seconds: float = 0.0) -> None:
        """Let each author post at this interval, but never before `pause_seconds` after its last acknowledgement."""
        posting = (self._keep_posting(author, every_seconds, pause_seconds) for author in self._posted)
        self._tasks = [*map(asyncio.create_task, posting)]

    async def wait_for_posts(self, count: int) -> None:
        """Wait until each author has so many more acknowledgements."""
        goals = [(posted.acknowledged_ns, len(posted.acknowledged_ns) + count) for posted in self._posted.values()]
        await self._until(lambda: all(len(times) >= goal for times, goal in goals), f"{count} acknowledgements")

    async def stop(self) -> list[Posted]:
        """Wait for the posts in flight, and return the times of each author."""
        self._stopping = True
        await self._until(lambda: all(task.done() for task in self._tasks), "the last acknowledgement")
        return [*self._posted.values()]

    async def _until(self, condition: Callable[[], bool], what: str) -> None:
        end = time.monotonic() + WAIT_SECONDS
        while True:
            for task in filter(asyncio.Task.done, self._tasks):
                task.result()  # raises its error
            if condition():
                return
            if time.monotonic() > end:
                raise CannotRun(f"waited {WAIT_SECONDS:g} s in vain for {what}")
            await asyncio.sleep(_POLL_SECONDS)

    async def _keep_posting(self, author: str, every_seconds: float, pause_seconds: float) -> None:
        posted, due = self._posted[author], time.monotonic()
        for number in itertools.count():
            posted.sent_ns.append(time.monotonic_ns())
            await self._writer.post(author, number)
            posted.acknowledged_ns.append(time.monotonic_ns())
            if self._stopping:
                return
            if every_seconds or pause_seconds:
                now = time.monotonic()
                due = max(due + every_seconds, now + pause_seconds)  # after a pause, there is no burst
                await asyncio.sleep(due - now)


@contextmanager
def connected(writer: Writer, authors: Sequence[str], leader: int = 0) -> Iterator[Helper[Writers]]:
    with Helper("the writer", partial(Writers, writer, authors)) as helper:
        helper.call(Writers.connect, leader)
        yield helper


@contextmanager
def posting(
    writer: Writer, authors: Sequence[str], leader: int = 0, every_seconds: float = 0.0
) -> Iterator[Helper[Writers]]:
    """Let the authors post at this interval. The `with` block begins when they have warmed up."""
    with connected(writer, authors, leader) as writing:
        writing.call(Writers.start, every_seconds)
        writing.call(Writers.wait_for_posts, WARM_POSTS)
        yield writing


def watch_posts(writing: Helper[Writers], pids: Mapping[str, int], seconds: float) -> tuple[Span, list[Posted]]:
    """Watch the processes for so long, and until the span has an acknowledgement. Then stop the authors."""
    with watching(pids) as span:
        time.sleep(seconds)  # the measured time
        writing.call(Writers.wait_for_posts, 1)
    return span, writing.call(Writers.stop)
