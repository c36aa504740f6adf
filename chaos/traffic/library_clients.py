"""The clients that use the client library: writers, followers and visitors."""

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import grpc

from chaos.records.history import READ_PAUSE_NS, Result, number_of, text_of
from chaos.records.lines import Recorder
from chaos.records.load import Pace
from chaos.traffic.recorded_client import SILENT_SECONDS, RecordedClient, cancel
from chaos.waiting import complete
from tinysns.client import Client, Definite, Limits, SnsError, Unreachable
from tinysns.client.low_level import history_batches, timeline_batches, writes_of
from tinysns.domain.writes import Answer, Outcome, Post
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import master_pb2, sns_pb2

_REREAD_LIMITS = Limits(deadline_seconds=120.0)  # after an hour of follows and unfollows, a timeline can be slow
_IN_FLIGHT = 64  # most writes of a session; at this limit, a writer waits
_POLL_SECONDS = 1.0  # interval at which a blocked writer checks whether it must stop
READ_SECONDS = 2.0  # of a list or a page
_OLD_POSTS_LIMITS = Limits(deadline_seconds=READ_SECONDS)  # their master is expected to exit
_PAGE_EVERY_SECONDS = 0.2
_PAGE_POSTS = 100  # about 10 KB. The fault `throttle` delays such a page, even at the lightest load
_STATUS_SECONDS = 10.0
_LOGIN_EVERY_SECONDS = 1.0


class LibraryUser(RecordedClient):
    """A user with a client and a session."""

    limits = Limits(connect_seconds=10.0)  # all clients connect at the same time, which is slow on a busy machine

    def __post_init__(self) -> None:
        super().__post_init__()
        self._written = asyncio.Event()  # for `masters_after_writes`
        self._acknowledged_posts = 0

    async def prepare(self) -> None:
        self.client = await self.connections.enter_async_context(Client(self.routers, limits=self.limits))
        self.session = self.client.session(_IN_FLIGHT)
        await self.session.login(self.user)

    async def stop(self) -> None:
        await super().stop()
        self._written.set()

    async def masters_after_writes(self, masters: Sequence[str]) -> AsyncIterator[tuple[str, grpc.aio.Channel]]:
        """Wait until the next write of this user is acknowledged, and yield the next master. Repeat until `stop`.

        Every master must return that write, even if it does not lead. A master without a read barrier is stale for
        only a few milliseconds, so the read must come at once.
        """
        channels = {master: await self.connections.enter_async_context(open_channel(master)) for master in masters}
        for master in itertools.cycle(masters):
            if not self.stopped.done():
                self._written.clear()
                await self._written.wait()
            if self.stopped.done():
                return
            yield master, channels[master]

    async def has_room(self) -> bool:
        """Wait a moment until the session takes another write. Posts past their deadline still count as in flight."""
        try:
            await writes_of(self.session).room(_POLL_SECONDS)
        except Unreachable:
            return False
        return True

    def record_answer(self, number: int, future: asyncio.Future[Answer]) -> bool:
        """Return whether the post is acknowledged."""
        try:
            answer = future.result()
        except (SnsError, asyncio.CancelledError) as e:
            self.record_error(number, e)
            return False
        if answer.outcome is Outcome.DONE:
            self.record(Result.OK, n=number, p=answer.position)
            self._acknowledged_posts += 1
        else:
            self.record(Result.FAIL, n=number, why=answer.outcome.name)
        return answer.outcome is Outcome.DONE

    async def count_acknowledged(self) -> int:
        return self._acknowledged_posts

    def record_error(self, number: int, error: BaseException) -> None:
        self.record(Result.FAIL if isinstance(error, Definite) else Result.UNKNOWN, n=number, why=str(error))


@dataclass
class PacedWriter(LibraryUser):
    """Posts every few milliseconds. At a steady pace, it also sends all posts that were due before `stop`."""

    pace: Pace
    masters: Sequence[str] = ()  # it reads its newest posts from these; empty: it does not read
    _acknowledged: int = 0  # the highest number of an acknowledged post

    async def work(self) -> None:
        self.record("writer", run=self.run, author=self.user)
        await asyncio.gather(self._post(), self._read_pages())

    async def _post(self) -> None:
        loop = asyncio.get_running_loop()
        number, due = 0, loop.time()
        while not self.stopped.done() or (self.pace.steady and due < self.stopped.result()):
            if not await self.has_room():
                continue
            number += 1
            self.record("invoke", n=number, due=int(due * 1e9))
            future = writes_of(self.session).submit(Post(self.user, (text_of(self.run, self.user, number),)))
            future.add_done_callback(partial(self._on_answer, number))
            due += self.pace.every_ms / 1000
            if not self.pace.steady:
                due = max(due, loop.time())
            await self.pause(due - loop.time())
        await writes_of(self.session).drain()

    def _on_answer(self, number: int, future: asyncio.Future[Answer]) -> None:
        if self.record_answer(number, future):
            self._acknowledged = max(self._acknowledged, number)
            self._written.set()

    async def _read_pages(self) -> None:
        if self.masters:
            self.record("reads pages")
        request = sns_pb2.PostsRequest(author=self.user, limit=_PAGE_POSTS)
        async for master, channel in self.masters_after_writes(self.masters):
            acknowledged = self._acknowledged
            with contextlib.suppress(grpc.aio.AioRpcError):  # a master may refuse a read
                page = await calls.post_page(channel)(request, timeout=READ_SECONDS)
                for post in page.posts[:1]:  # a retention limit can leave none
                    self.record("page", master=master, n=acknowledged, x=post.text)
                for post in page.posts:
                    if post.text != text_of(self.run, self.user, number_of(post.text)):
                        self.record("wrong text", master=master, x=post.text)
            await self.pause(_PAGE_EVERY_SECONDS)


@dataclass
class LiveFollower(LibraryUser):
    """Follows all authors before they post, and records each delivery. Without authors, it reads for a mixer."""

    authors: Sequence[str]
    master: str  # the one to read from; empty: any
    _position: int = 0  # the highest one that it has received
    _last_position: int = 0  # the one that it must reach after `stop`

    async def prepare(self) -> None:
        await super().prepare()
        for author in self.authors:
            await self.session.follow(self.user, author)
        self.record("follow", follows=" ".join(self.authors))
        self._reading = self.start_task(self._read())

    async def finish(self, last_position: int = 0) -> None:
        self._last_position = last_position
        await super().finish()

    async def work(self) -> None:
        await self.stopped
        while (before := self._position) < self._last_position:
            await asyncio.wait((self._reading,), timeout=SILENT_SECONDS)
            if self._position == before:
                self.record("late", last=self._last_position, seen=before)  # the checks find out what is missing
                break
        await cancel(self._reading)

    async def _read(self) -> None:
        batches = timeline_batches(self.client, self.user, 0, only=(self.master,) if self.master else ())
        async with contextlib.aclosing(batches):
            async for batch in batches:
                for post in batch:
                    self.record("got", p=post.position, a=post.author, x=post.text)
                    self._position = max(self._position, post.position)
                if self.stopped.done() and self._position >= self._last_position:
                    return
        raise SnsError("the timeline ended unexpectedly")


class Visitor(LibraryUser):
    """Reads all the time, and logs in every second as a new client. It repeats failed calls, and records the others."""

    async def work(self) -> None:
        await asyncio.gather(self._read(), self._log_in())

    async def _read(self) -> None:
        while not self.stopped.done():
            with contextlib.suppress(SnsError):
                await self.client.list(self.user)
                self.record("read")
            await self.pause(READ_PAUSE_NS / 1e9)

    async def _log_in(self) -> None:
        while not self.stopped.done():
            self.record("comes")
            while not self.stopped.done():
                with contextlib.suppress(SnsError):
                    async with Client(self.routers) as client:
                        await client.session().login(self.user)
                        self.record("came")
                        break
            await self.pause(_LOGIN_EVERY_SECONDS)


async def _retention_posts(master: str) -> int:
    """Return the retention limit of a master; 0 if it has none, or does not report it."""
    async with open_channel(master) as channel:
        try:
            status = await calls.master_status(channel)(master_pb2.StatusRequest(), timeout=_STATUS_SECONDS)
        except grpc.aio.AioRpcError:
            return 0
    return status.retention_posts


def reread(history: Path, routers: Sequence[str], user: str, master: str, authors: Sequence[str] = ()) -> str:
    """Record all posts that `master` shows to a new client of `user`. Return "", or why they could not be read.

    An empty `master` means any.
    """
    problem = complete(_reread(history, routers, user, master, authors, _REREAD_LIMITS))
    source = f"the master {master}" if master else "any master"
    return f"{history.stem} could not read {source}: {problem}" if problem else ""


def read_old_posts(history: Path, routers: Sequence[str], user: str, master: str, authors: Sequence[str]) -> None:
    """Record the posts that `master` shows to a new client of `user`, without waiting for a master that fails."""
    complete(_reread(history, routers, user, master, authors, _OLD_POSTS_LIMITS))


async def _reread(
    history: Path, routers: Sequence[str], user: str, master: str, authors: Sequence[str], limits: Limits
) -> str:
    problem = ""
    with contextlib.closing(Recorder(history)) as recorder:
        recorder.write("reread", user=user, master=master)
        recorder.write("follow", follows=" ".join(authors))
        recorder.write("retention", n=await _retention_posts(master) if master else 0)
        try:
            async with Client(routers, limits=limits) as client:
                async for batch in history_batches(client, user, only=(master,) if master else ()):
                    for post in batch:
                        recorder.write("got", p=post.position, a=post.author, x=post.text)
        except SnsError as e:
            problem = str(e)
        recorder.write("end", problem=problem)
    return problem
