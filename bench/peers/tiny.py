"""Tiny SNS as users get it: the servers of a deploy, and the client library with its own retries and timeouts."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path

from grpc.aio import StreamStreamCall

import tinysns
from bench import checkout
from bench.clients import LibraryCrowd, number_of
from bench.peers.system import NODES, Cluster
from bench.writers import LibraryWriter, StubWriter, Writer, text_of
from chaos.errors import CannotRun
from chaos.traffic.course_clients import CourseUser
from chaos.waiting import complete
from tinysns.domain import pace
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.rpc.channels import open_channel
from tinysns.wire.csce438.sns_pb2 import Message

_TUNED_SUSPECT_MS = 40


class TinySns(Cluster):
    """`other`: the checkout to measure instead of this one."""

    def __init__(self, folder: Path, tuned: bool, other: checkout.Checkout | None = None) -> None:
        super().__init__(folder, tuned)
        self._other = other

    def conditions(self) -> str:
        if self._other:
            return f"Commit {self._other.commit[:12]}. Otherwise like Tiny SNS."
        if self.tuned:
            return f"With `master_suspect_ms: {_TUNED_SUSPECT_MS}`. Otherwise like Tiny SNS."
        return (
            f"Version {tinysns.__version__} with default settings, and TLS on all links. "
            "CPU time and memory include the router and the three slaves. A slave restarts a killed master at once. "
            "The client is the Python library: each subscriber connects to a router and two masters. "
            "The unbatched writers share gRPC messages, while those of the peers send one each. "
            "Course clients use the router without TLS. They get no acknowledgements, so their downtime ends "
            "when the follower has the post. They run beside the writer."
        )

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        settings = {"master": {"consensus": {"suspect_ms": _TUNED_SUSPECT_MS}}} if self.tuned else None
        found = self._other or checkout.Checkout("ours", checkout.ROOT, commit="")
        self._local = LocalCluster(self.folder, len(NODES), settings=settings, python=found.python, adapt=found.adapt)
        with self._local, found.library():
            self._local.start()
            complete(self._local.ready())
            yield

    async def prepare(self, authors: Sequence[str], subscribers: int) -> None:
        follows = [(_follower(author, index), author) for author in authors for index in range(subscribers)]
        async with self._local.client() as client:
            session = client.session()
            await asyncio.gather(*map(session.login, [*authors, *(user for user, _ in follows)]))
            await asyncio.gather(*(session.follow(user, author) for user, author in follows))

    async def leader(self) -> int:
        return self._local.names.index(await self._local.leader())

    def pid(self, node: int) -> int:
        return self._local.master_pid(self._local.names[node])

    def pids(self) -> dict[str, int]:
        """A master's memory holder is not among them: it only sleeps, and its memory is that of the master."""
        slaves = {f"slave {name}": self._local.pid(name) for name in self._local.names}
        return super().pids() | slaves | {"router": self._local.pid("router")}

    def restart(self, node: int) -> None:
        """The slave has done that."""

    def writer(self, *, faults: bool) -> Writer:
        return LibraryWriter(self._local.client_routers, self._local.ca)

    def course_writer(self) -> Writer | None:
        return CourseWriter(self._local.router)

    def crowd(self, author: str, first: int) -> Callable[[], LibraryCrowd]:
        return partial(Followers, self._local.client_routers, self._local.ca, partial(_follower, author))

    def connecting_seconds(self, subscribers: int) -> float:
        return pace.crowd_seconds(subscribers)


class TinySnsWithStub(TinySns):
    def conditions(self) -> str:
        return (
            "Its writers call `CreatePost` on a generated stub, with the published config and no retries of their own. "
            "Otherwise like Tiny SNS."
        )

    def writer(self, *, faults: bool) -> Writer:
        return StubWriter([*self._local.client_masters.values()], self._local.ca)

    def course_writer(self) -> None:
        return None


class Followers(LibraryCrowd):
    _LIMITS = HOWEVER_SLOW


class CourseWriter(Writer):
    """Two course clients of the router: an author and its follower. A post is done when the follower has read it."""

    def __init__(self, router: str) -> None:
        self._router = router
        self._timelines: dict[str, StreamStreamCall[Message, Message]] = {}

    async def connect(self, leader: int) -> None:
        """Course clients connect once, at the first post, and never retry."""

    async def post(self, author: str, number: int) -> None:
        reading, posting = await self._timeline(_follower(author, 0)), await self._timeline(author)
        await posting.write(Message(username=author, msg=text_of(author, number)))
        while isinstance(message := await reading.read(), Message):
            if number_of(message.msg) == number:
                return
        raise CannotRun("lost its timeline: the router has ended it")

    async def _timeline(self, user: str) -> "StreamStreamCall[Message, Message]":
        if user not in self._timelines:
            self._timelines[user] = await CourseUser(open_channel(self._router), user).open_timeline()
        return self._timelines[user]


def _follower(author: str, index: int) -> str:
    return f"{author}-follower{index}"
