"""Masters without consensus, for tests of the service. Their databases, hubs and gRPC servers are real.

One `Log` in memory replaces Raft, which has its own tests. Each `Member` applies it through its `submitter`, late and
in pieces of seeded random size. So, as in a real cluster, one member can be ahead of another. A member's database can
also be ahead of its *hub*, which passes new posts to open timelines.
"""

import asyncio
import contextlib
import random
import threading
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path
from typing import Any

import grpc

from tests.course.clients import CourseClient
from tests.router.support import free_address
from tests.service.process import Process
from tests.storage.logs import Entry, entry
from tinysns.domain.writes import Answer, Command, Effect, Follow, Login, Post, Register, Unfollow, Write, check_level
from tinysns.replication.interface import Listener, NotServing, Overloaded
from tinysns.replication.pending import Name, Pending
from tinysns.rpc.channels import open_channel
from tinysns.rpc.failures import info
from tinysns.rpc.server import Handlers
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.service.services import Services
from tinysns.service.timelines.opening import read_opening
from tinysns.storage.entries import decode_entry, encode_command
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import log_pb2, sns_pb2, sns_pb2_grpc

CLUSTER_ID = "test"
START_NS = 1_700_000_000_000_000_000


async def round_trips(channel: grpc.aio.Channel) -> None:
    """Return once the server has had the turns to read what was sent on this channel before, however slow it runs.

    It reads one message of a stream in about the time of one call.
    """
    for _ in range(10):
        assert await channel.unary_unary("/test.Nothing/Nothing")(b"", timeout=60).code() is not grpc.StatusCode.OK


class Log:
    """The log that all members share. It packs submitted commands into entries of random size, in order."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._waiting: list[Command] = []
        self._scheduled = False
        self.entries: list[bytes] = []
        self.members: list[LocalSubmitter] = []

    @property
    def last_index(self) -> int:
        return len(self.entries)

    def append(self, command: Command) -> None:
        self._waiting.append(command)
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._pack)

    def _pack(self) -> None:
        self._scheduled = False
        while self._waiting:
            size = self._rng.randint(1, 8)
            pieces, self._waiting = self._waiting[:size], self._waiting[size:]
            self.commit(*pieces)

    def commit(self, *commands: Command) -> None:
        self._add(entry(self.last_index + 1, *commands, time_unix_ns=self._time_unix_ns()))

    def _time_unix_ns(self) -> int:
        return START_NS + 1000 * self.last_index

    def _add(self, new: Entry) -> None:
        self.entries.append(new[1])
        for member in self.members:
            member.wake()


class LocalSubmitter:
    """Satisfies replication.interface.Submitter: applies the log to the real state machine of one member."""

    def __init__(self, log: Log, state: StateMachine, rng: random.Random) -> None:
        self._log = log
        self._state = state
        self._rng = rng
        self._listeners: list[Listener] = []
        self._pending = Pending(self._barrier, self._propose_again)
        self._barriers: list[tuple[int, asyncio.Future[None]]] = []
        self._moved = asyncio.Event()
        self._changed = asyncio.Event()
        self.applied_index = state.applied_index
        self.level = state.level
        self.refusal = ""
        self.overload = ""  # why all writes are refused
        self.stopped = False  # while true, no entry is applied
        self.applying = asyncio.Lock()
        log.members.append(self)

    def submit(self, command: Command) -> asyncio.Future[Answer]:
        self._refuse()
        check_level(command, self.level)
        if self.overload:
            refused = asyncio.get_running_loop().create_future()
            refused.set_exception(Overloaded(self.overload))
            return refused
        name = (command.session, command.number)
        if name not in self._pending:
            self._pending.add(name, encode_command(command))
            self._propose(command)
        return self._pending.wait(name)

    def _propose(self, command: Command) -> None:
        self._log.append(command)

    def _propose_again(self, name: Name) -> None:
        for encoded in self._pending.encoded([name]):
            data = log_pb2.Entry(items=[log_pb2.Item(command=encoded)]).SerializeToString()
            self._propose(*decode_entry(data).commands)

    async def read_barrier(self) -> None:
        self._refuse()
        await self._barrier()

    def _barrier(self) -> asyncio.Future[None]:
        barrier = asyncio.get_running_loop().create_future()
        if self.stopped or self.applied_index < self._log.last_index:
            self._barriers.append((self._log.last_index, barrier))
        else:
            barrier.set_result(None)
        return barrier

    async def make_way_for_checkpoint(self) -> None:
        return

    @property
    def is_state_free(self) -> bool:
        return not self.applying.locked()

    def add_listener(self, listener: Listener) -> None:
        self._listeners.append(listener)

    def wake(self) -> None:
        self._moved.set()

    @property
    def waits(self) -> int:
        """The number of submitted commands without an answer."""
        return len(self._pending._waiters)

    @property
    def waiting_reads(self) -> int:
        return len(self._barriers)

    def stop_applying(self) -> None:
        self.stopped = True

    def resume_applying(self) -> None:
        self.stopped = False
        self.wake()

    def refuse(self, sentence: str) -> None:
        """Stop serving, for this reason. With an empty sentence, serve again."""
        self.refusal = sentence
        self._changed.set()
        self._changed = asyncio.Event()
        if sentence:
            self._pending.fail_waiters(NotServing(sentence))
            barriers, self._barriers = self._barriers, []
            for _, barrier in barriers:
                if not barrier.done():
                    barrier.set_exception(NotServing(sentence))
                    barrier.exception()  # otherwise, asyncio logs an error if no read waits for it
            for listener in self._listeners:
                listener.refusing(sentence)

    async def serving(self, *, writes: bool = False) -> None:
        while self.refusal:
            await self._changed.wait()

    async def install(self, source: StateMachine, copy: Path) -> None:
        """Replace the database with a snapshot of another member."""
        async with self.applying:
            index = await asyncio.to_thread(source.copy_to, copy)
            staging = self._state.stage()
            staging.write(await asyncio.to_thread(copy.read_bytes))
            await asyncio.to_thread(self._state.install, staging.finish(index))
            self.applied_index = index
            for listener in self._listeners:
                listener.installed(index)
        self.wake()

    async def run(self) -> None:
        while True:
            await self._moved.wait()
            self._moved.clear()
            while not self.stopped and self.applied_index < self._log.last_index:
                async with self.applying:
                    await self._apply_some()
            self._pass_barriers()

    async def _apply_some(self) -> None:
        first = self.applied_index
        last = min(self._log.last_index, first + self._rng.randint(1, 6))
        entries = [(i + 1, self._log.entries[i]) for i in range(first, last)]
        if not entries:  # a snapshot was installed while this task waited for its lock
            return
        effects = await self._apply(entries)
        for _ in range(self._rng.randrange(5)):
            await asyncio.sleep(0)  # SQLite is ahead of the hub during these turns
        deletions = self._state.take_deletions()
        for listener in self._listeners:
            listener.applied(effects, last, deletions)
        for effect in effects:
            self._pending.settle(effect)
        self.applied_index = last
        self._pass_barriers()

    async def _apply(self, entries: Sequence[Entry]) -> list[Effect]:
        return await asyncio.to_thread(self._state.apply, entries, entries[-1][0])

    def _pass_barriers(self) -> None:
        if self.stopped:
            return
        for index, barrier in self._barriers:
            if index <= self.applied_index and not barrier.done():
                barrier.set_result(None)
        self._barriers = [b for b in self._barriers if not b[1].done()]

    def _refuse(self) -> None:
        if self.refusal:
            raise NotServing(self.refusal)


class Member(Process):
    """The service of one master, and clients for it. The writes of its helper methods go straight into the log."""

    def __init__(self, log: Log, folder: Path, seed: int, settings: ServingSettings) -> None:
        super().__init__(free_address())
        self._rng = random.Random(seed)
        self.state = StateMachine.create(folder, CLUSTER_ID)
        self.lookups = Lookups(self.state)
        self.submitter = LocalSubmitter(log, self.state, self._rng)
        self._crashes: list[BaseException] = []
        self._tasks, self._handlers = Tasks(self._crashes.append), Handlers()
        self._tasks.start("apply", self.submitter.run())
        self.services = Services(self._handlers, self.submitter, self.lookups, self._tasks, settings)
        self.hub, self.counters = self.services.hub, self.services.counters
        self.channel = open_channel(self.address)
        self.sns, self.course = sns_pb2_grpc.SnsStub(self.channel), CourseClient(self.channel)

    def add_services(self, server: Handlers) -> None:
        self._handlers.add_to(server)

    async def close(self) -> None:
        await self.channel.close()
        await self.kill()
        self.submitter.stop_applying()
        async with self.submitter.applying:  # a thread that writes cannot be cancelled, and the state is closed next
            await self._tasks.stop()
        self.services.reads.close()
        self.lookups.close()
        self.state.close()
        assert not self._crashes

    async def login(self, *users: str) -> None:
        await self._write([Login(user) for user in users])

    async def register(self, user: str) -> None:
        """Give the name a token that no client has."""
        await self._write([Register(user, b"\1" * 32)])

    async def follow(self, user: str, *targets: str) -> None:
        await self._write([Follow(user, target) for target in targets])

    async def unfollow(self, user: str, *targets: str) -> None:
        await self._write([Unfollow(user, target) for target in targets])

    async def post(self, user: str, *texts: str) -> None:
        await self._write([Post(user, (text,)) for text in texts])

    async def _write(self, writes: Sequence[Write]) -> None:
        session = self._rng.getrandbits(64) | 1
        await asyncio.gather(*(self.submitter.submit(Command(session, n, write)) for n, write in enumerate(writes, 1)))


@contextlib.asynccontextmanager
async def members(folder: Path, count: int = 1, seed: int = 0, **changes: Any) -> AsyncIterator[list[Member]]:
    """Run members with one log. `changes`: of their settings."""
    log, settings = Log(random.Random(seed)), ServingSettings(**{"hold_seconds": 60.0} | changes)
    made = [Member(log, folder / f"member{i}", seed + i + 1, settings) for i in range(count)]
    try:
        for member in made:
            await member.start()
        yield made
    finally:
        for member in made:
            await member.close()


class NativeTimeline:
    """An open call of tinysns.v1.Sns.Timeline, from a cursor."""

    def __init__(
        self, member: Member, user: str, after_position: int = 0, heartbeat_ms: int = 0, **request: object
    ) -> None:
        self.call = member.sns.Timeline(
            sns_pb2.TimelineRequest(user=user, after_position=after_position, heartbeat_ms=heartbeat_ms, **request),
            timeout=60,
        )
        self.posts: list[sns_pb2.TimelinePost] = []

    async def __aenter__(self) -> "NativeTimeline":
        await self.call.initial_metadata()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.call.cancel()

    async def read(self, count: int) -> list[str]:
        """Wait until so many posts have arrived in all, and return their texts."""
        while len(self.posts) < count:
            message = await asyncio.wait_for(self.call.read(), 60)
            assert message is not grpc.aio.EOF
            self.posts += message.posts
        return [post.text for post in self.posts]

    async def rest(self) -> list[str]:
        """Wait for the end of the stream, and return all texts."""
        while (message := await asyncio.wait_for(self.call.read(), 60)) is not grpc.aio.EOF:
            self.posts += message.posts
        return [post.text for post in self.posts]

    @property
    def cursor(self) -> int:
        return self.posts[-1].position


class Writer:
    """A session of tinysns.v1 on one Write stream."""

    def __init__(self, member: Member, session: int) -> None:
        self.session = session
        self.number = 0
        self.call = member.sns.Write(timeout=60)

    def command(self, **write: object) -> sns_pb2.Command:
        self.number += 1
        return sns_pb2.Command(session=self.session, number=self.number, **write)

    async def send(self, command: sns_pb2.Command) -> None:
        await self.call.write(command)

    async def post(self, author: str, texts: Sequence[str]) -> None:
        await self.send(self.command(post=sns_pb2.Post(author=author, texts=texts)))

    async def answers(self, count: int) -> list[sns_pb2.Answer]:
        found: list[sns_pb2.Answer] = []
        while len(found) < count:
            message = await asyncio.wait_for(self.call.read(), 60)
            assert message is not grpc.aio.EOF
            found += message.answers
        assert len(found) == count
        return found

    async def end(self) -> None:
        """Close the stream normally."""
        await self.call.done_writing()
        assert await asyncio.wait_for(self.call.read(), 60) is grpc.aio.EOF


async def fails(call: grpc.aio.Call, code: str, details: str = "") -> tuple[str, bool]:
    """Check the final status of a call, and a part of its text. Return its reason, and whether it is definite."""
    try:
        if hasattr(call, "read"):
            while await asyncio.wait_for(call.read(), 60) is not grpc.aio.EOF:
                pass
        else:
            await asyncio.wait_for(call, 60)
    except grpc.aio.AioRpcError as e:
        error = e
    else:
        raise AssertionError("the call did not fail")
    assert error.code().name == code, error
    assert details in error.details(), error
    return info(error)


def delay_backlogs(master: Member) -> threading.Event:
    """Let each opening of a timeline wait for a moment, or until the returned event is set."""
    over, run = threading.Event(), master.services.reads.run_in

    async def late(lane: object, query: Callable[..., object], *arguments: object) -> object:
        if query is read_opening:
            await asyncio.to_thread(over.wait, 0.3)
        return await run(lane, query, *arguments)

    master.services.reads.run_in = late
    return over
