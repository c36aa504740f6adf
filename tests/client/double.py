"""A double of the service: real gRPC servers on loopback in front of one model, which can be stopped, hung and started.

It stands for routers, masters and slaves, so that the client can be tested against every misbehaviour that its protocol
allows: lost commands (GAP), answers lost behind their effect, silence, refusals, forgotten sessions.
"""

import asyncio
import itertools
import random
import socket
import threading
import time
from collections import Counter
from collections.abc import AsyncIterator, Coroutine, Iterator
from contextlib import contextmanager, nullcontext
from typing import Any, Self

import grpc

from tests.client.model import Model
from tests.waiting import until
from tinysns.client import Client
from tinysns.client._links.homes import LINKS
from tinysns.codec import command_to_wire
from tinysns.domain.positions import position_at
from tinysns.domain.writes import Command, Outcome, Write
from tinysns.local.ports import free_ports
from tinysns.rpc.call_id import random_session
from tinysns.rpc.calls import OVERLOAD_REPORT
from tinysns.rpc.failures import CallFailed, abort
from tinysns.rpc.server import Server
from tinysns.runtime.limiter import Deadline, Limiter
from tinysns.service.reads.load import slot
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.service.timelines.shared_stream import SharedStream
from tinysns.wire.v1 import (
    master_pb2,
    master_pb2_grpc,
    router_pb2,
    router_pb2_grpc,
    slave_pb2,
    slave_pb2_grpc,
    sns_pb2,
    sns_pb2_grpc,
)

Context = Any  # grpc.aio.ServicerContext[Any, Any]


_never_listens = socket.socket()
_never_listens.bind(("127.0.0.1", 0))
NOWHERE = f"127.0.0.1:{_never_listens.getsockname()[1]}"  # refuses each connection
FULL_SECONDS = 0.05  # which a master that is full asks for


class Process:
    """A server that can be stopped as if killed, hung as if by SIGSTOP, and started again on its port."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.incarnation = 0
        self.running = asyncio.Event()  # cleared: hung
        self.running.set()
        self._server: Server | None = None

    @property
    def alive(self) -> bool:
        return self._server is not None

    @property
    def well(self) -> bool:
        return self.alive and self.running.is_set()

    def add_services(self, server: grpc.aio.Server) -> None:
        raise NotImplementedError

    async def start(self) -> None:
        self.incarnation += 1
        self.running.set()
        server = Server()
        health = {"Check": grpc.unary_unary_rpc_method_handler(self._check_health)}
        server.handlers.add_registered_method_handlers("grpc.health.v1.Health", health)
        self.add_services(server.handlers)
        await server.start([self.address], [])
        await server.set_serving(True)
        self._server = server

    async def _check_health(self, _: bytes, context: Context) -> bytes:
        await self.running.wait()
        return b""

    async def kill(self) -> None:
        server, self._server = self._server, None
        if server:
            await server.stop(0)
        self.running.set()

    def hang(self) -> None:
        self.running.clear()

    def resume(self) -> None:
        self.running.set()


class _WhileRunning:
    """The context of a call, which sends nothing while its process hangs."""

    def __init__(self, context: Context, running: asyncio.Event) -> None:
        self._context, self._running = context, running

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    async def write(self, message: bytes) -> None:
        await self._running.wait()
        await self._context.write(message)


class _Message(Delivery):
    def __init__(self, posts: sns_pb2.Posts) -> None:
        super().__init__()
        self._serialised = posts.SerializeToString()


class _Feed:
    """Stands for service.timelines.feed.Feed, with a task for each timeline."""

    def __init__(self, master: "Master") -> None:
        self._master, self._news = master, asyncio.Queue()
        self.numbers: dict[int, asyncio.Task[None]] = {}

    def open(self, number: int, request: sns_pb2.TimelineRequest, _: bytes) -> None:
        self._master.shared_timelines += 1
        self.numbers[number] = asyncio.create_task(self._serve(number, request))

    def close(self, number: int) -> None:
        if task := self.numbers.pop(number, None):
            self._master.shared_timelines -= 1
            task.cancel()

    def put(self, number: int, news: object, taken: asyncio.Event | None = None) -> None:
        self._news.put_nowait((number, news, taken or asyncio.Event()))

    async def next(self) -> tuple[int, object]:
        number, news, taken = await self._news.get()
        taken.set()
        if isinstance(news, Ended):
            self.close(number)
        return number, news

    def more(self) -> list[tuple[int, object]]:
        return []

    async def _serve(self, number: int, request: sns_pb2.TimelineRequest) -> None:
        try:
            async for posts in self._master.posts_of(request):
                self.put(number, _Message(posts), taken := asyncio.Event())
                await taken.wait()
            self.put(number, Ended())
        except CallFailed as e:
            self.put(number, Ended(e))


class Master(Process, sns_pb2_grpc.SnsServicer, master_pb2_grpc.MasterServicer):
    """`faults` decides per command what goes wrong: see `Writes`."""

    def __init__(self, address: str, name: str, cluster: "Cluster") -> None:
        super().__init__(address)
        self.name, self.cluster, self.model = name, cluster, cluster.model
        self.since = 0  # of the last write
        self.streams = 0
        self.timelines = 0  # that were opened
        self.shared_timelines = 0  # that are open
        self.sent = Counter[str]()  # posts to the timelines of each user
        self.refusing = ""
        self.full = False  # of timelines
        self.turned_away = 0  # because of that
        self.reading = set[str]()  # users whose timelines count for a single login
        self.beating, self.cluster_clients = dict[object, bool](), lambda: 0
        self.course_reads = 0
        self.lists = 0
        self.health_checks = 0
        self.overload_reports = 0
        self.is_shedding = False
        self.limiter: Limiter | None = None  # with one, it sheds load as a real master does
        self.read_seconds = 0.0  # of each page, list, opening or further batch of stored posts; it serves one at a time
        self.reads = 0  # that it has served
        self.busy_seconds = 0.0
        self._processor = asyncio.Lock()
        self.has_quorum = asyncio.Event()  # cleared: it sends only heartbeats
        self.has_quorum.set()
        self.answers_reads = asyncio.Event()  # cleared: it computes
        self.answers_reads.set()
        self.takes_writes = asyncio.Event()  # cleared: it runs, but commits nothing
        self.takes_writes.set()

    def add_services(self, server: grpc.aio.Server) -> None:
        sns_pb2_grpc.add_SnsServicer_to_server(self, server)
        raw = grpc.stream_stream_rpc_method_handler(self._share)
        server.add_registered_method_handlers("tinysns.v1.Sns", {"Timelines": raw})  # instead of the generated one
        master_pb2_grpc.add_MasterServicer_to_server(self, server)
        course = {"List": grpc.unary_unary_rpc_method_handler(self._course_list)}
        server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("csce438.SNSService", course),))

    async def Writes(self, requests: AsyncIterator[sns_pb2.Commands], context: Context) -> None:
        if self.cluster.is_older:
            await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")
        self.streams += 1
        async for command in self._commands(requests, context):
            await self._may_serve(context)
            await self.takes_writes.wait()
            fault = self.cluster.fault()
            if fault == "lose the command":  # on its way to the leader; it still gets an answer
                self.cluster.lost += 1
                expected = (
                    self.model.sessions[command.session].last + 1 if command.session in self.model.sessions else 1
                )
                gap = sns_pb2.Answer(number=command.number, outcome=Outcome.GAP, expected=min(expected, command.number))
                await context.write(sns_pb2.Answers(answers=[gap]))
                continue
            if fault == "refuse":
                self.cluster.refused += 1
                await abort(context, grpc.StatusCode.UNAVAILABLE, "NO_LEADER", "no contact with a leader")
            if fault == "be full":
                code = grpc.StatusCode.RESOURCE_EXHAUSTED
                await abort(context, code, "OVERLOADED", "too much waits", retry_seconds=FULL_SECONDS)
            answer = self._apply(command)
            if fault == "lose the answer":
                await abort(context, grpc.StatusCode.UNAVAILABLE, "LOST", "gone", definite=False)
            if fault == "be late":
                await asyncio.sleep(0.05)
            await context.write(sns_pb2.Answers(answers=[answer]))

    async def _commands(
        self, requests: AsyncIterator[sns_pb2.Commands], context: Context
    ) -> AsyncIterator[sns_pb2.Command]:
        """Yield the commands as release 0.3.0 does, which takes a token only as metadata."""
        bearer = dict(context.invocation_metadata()).get("authorization", "")
        async for message in requests:
            if not message.commands:
                await abort(context, grpc.StatusCode.INVALID_ARGUMENT, "COMMAND_COUNT", "a message has no commands")
            for command in message.commands:
                self.cluster.tokens[command.login.user] = bearer.removeprefix("Bearer ")
                yield command

    def _apply(self, command: sns_pb2.Command) -> sns_pb2.Answer:
        self.since = command.since
        if command.HasField("deletion"):  # as release 0.4.0 does
            return sns_pb2.Answer(number=command.number, outcome=Outcome.INVALID, detail="the command holds no write")
        if command.session in self.cluster.forgotten:
            never_executed = command.number > self.model.sessions[command.session].last
            expected = int(never_executed and not self.cluster.forgotten_long_ago)
            return sns_pb2.Answer(number=command.number, outcome=Outcome.SESSION_EXPIRED, expected=expected)
        if self.cluster.invalid_text and self.cluster.invalid_text in command.post.texts:
            return sns_pb2.Answer(number=command.number, outcome=Outcome.INVALID, detail="that text is not wanted here")
        answer = self.model.apply(command)
        if self.cluster.newer_text and self.cluster.newer_text in command.post.texts:
            answer.outcome = 99
        return answer

    async def posts_of(self, request: sns_pb2.TimelineRequest) -> AsyncIterator[sns_pb2.Posts]:
        if self.full:
            self.turned_away += 1
            raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_TIMELINES", "open this one on another")
        self.timelines += 1
        await self._take_read(request.open_within_ms / 1000 or None)
        await self._may_serve()
        if request.user not in self.model.users:
            raise CallFailed(grpc.StatusCode.NOT_FOUND, "UNKNOWN_USER", f"no user {request.user!r}: log in first")
        cursor = request.after_position
        if cursor > position_at(self.model.index + 1, 0):
            raise CallFailed(grpc.StatusCode.OUT_OF_RANGE, "CURSOR_AHEAD", "the cursor is ahead; begin again from 0")
        if request.newest and (newest := self.model.timeline(request.user, 0, 1 << 32)[-request.newest :]):
            cursor = max(cursor, newest[0].position - 1)
        if request.backlog:
            posts = self.model.newest(request.user, request.newest)
            cursor = self.model.cursor
            yield sns_pb2.Posts(posts=posts, cursor=cursor)
            self.sent[request.user] += len(posts)
        has_caught_up = has_sent_posts = False
        while True:
            grown = self.model.grown
            # Now and then a batch begins before the cursor, as a real one that straddles it does.
            again = self.cluster.random.choice((0, 0, 0, 1)) if self.cluster.unruly else 0
            posts = self.model.timeline(request.user, max(0, cursor - again), self.cluster.batch_posts)
            if posts:
                if has_sent_posts and not has_caught_up:
                    await self._compute()
                has_sent_posts = True
                cursor = posts[-1].position
                yield sns_pb2.Posts(posts=posts)
                self.sent[request.user] += len(posts)
            elif request.until_now:
                return
            else:
                if not has_caught_up:
                    has_caught_up = True
                    yield sns_pb2.Posts(caught_up=True, cursor=self.model.cursor if request.newest else 0)
                await grown.wait()
            await self._may_serve()

    async def _share(self, _: object, context: Context) -> None:
        if self.cluster.is_older:
            await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")
        if self.full:
            self.turned_away += 1
            await context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "Concurrent RPC limit exceeded!")
        feed = _Feed(self)
        try:
            await SharedStream(_WhileRunning(context, self.running), feed, self).carry()
        finally:
            for number in [*feed.numbers]:
                feed.close(number)

    async def List(self, request: sns_pb2.ListRequest, context: Context) -> sns_pb2.ListReply:
        self.lists += 1
        await self._take_read(context.time_remaining())
        await self._may_serve(context)
        if request.user not in self.model.users:
            await abort(context, grpc.StatusCode.NOT_FOUND, "UNKNOWN_USER", f"no user {request.user!r}: log in first")
        return self.model.listing(request.user)

    async def GetPosts(self, request: sns_pb2.PostsRequest, context: Context) -> sns_pb2.PostPage:
        """Return the newest posts of an author. Other pages need a real master."""
        if self.cluster.is_older:
            await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")
        await self._take_read(context.time_remaining())
        await self._may_serve(context)
        posts = [post for post in reversed(self.model.posts) if post.author == request.author]
        return sns_pb2.PostPage(posts=posts[: request.limit], more=len(posts) > request.limit)

    async def GetUsers(self, request: sns_pb2.UsersRequest, context: Context) -> sns_pb2.UserPage:
        self.health_checks += request.limit == 1
        self.overload_reports += OVERLOAD_REPORT in context.invocation_metadata()
        if self.cluster.is_older:
            await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")
        await self._may_serve(context)
        names = self.model.users
        if user := request.followers_of or request.followed_by:
            listing = await self.List(sns_pb2.ListRequest(user=user), context)
            names = set(listing.followers if request.followers_of else listing.following) - {user}
        found = sorted(name for name in names if name.startswith(request.prefix) and name > request.cursor)
        return sns_pb2.UserPage(users=found[: request.limit], more=len(found) > request.limit)

    async def _course_list(self, _: bytes, context: Context) -> bytes:
        self.course_reads += 1
        await self._may_serve(context)
        await self.answers_reads.wait()
        return b""

    async def HasTimeline(self, request: sns_pb2.HasTimelineRequest, context: Context) -> sns_pb2.HasTimelineReply:
        if self.cluster.is_older:
            await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")
        return sns_pb2.HasTimelineReply(is_open=request.user in self.reading)

    async def _take_read(self, deadline_seconds: float | None) -> None:
        self.cluster.read_deadlines.append(deadline_seconds)
        if self.is_shedding:
            raise CallFailed(grpc.StatusCode.RESOURCE_EXHAUSTED, "OVERLOADED", "too much waits", FULL_SECONDS)
        await self.cluster.takes_reads.wait()
        async with slot(self.limiter, Deadline.after(deadline_seconds)) if self.limiter is not None else nullcontext():
            await self._compute()
        self.reads += 1

    async def _compute(self) -> None:
        if self.read_seconds:
            async with self._processor:
                seconds = self.read_seconds
                await asyncio.sleep(seconds)
                self.busy_seconds += seconds

    async def _may_serve(self, context: Context = None) -> None:
        await self.running.wait()
        await self.has_quorum.wait()
        if self.refusing:
            error = CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_LEADER", self.refusing)
            if context is None:
                raise error
            await error.end(context, definite=True)

    async def GetStatus(self, request: master_pb2.StatusRequest, context: Context) -> master_pb2.MasterStatus:
        await self.running.wait()
        leads = self.cluster.leader is self
        return master_pb2.MasterStatus(
            name=self.name, address=self.address, node=int(self.name[1:]), incarnation=self.incarnation, pid=4000,
            serving=not self.refusing, problem=self.refusing, term=self.cluster.term,
            leader_address=self.cluster.leader.address,
            role=master_pb2.LEADER if leads else master_pb2.FOLLOWER, commit_index=self.model.index, leader=1,
            applied_index=self.model.index, started_unix_ns=time.time_ns(), voters=self.cluster.voters,
            learners=self.cluster.learners,
        )  # fmt: skip

    async def GetDigest(self, request: master_pb2.DigestRequest, context: Context) -> master_pb2.StateDigest:
        return master_pb2.StateDigest(applied_index=self.model.index, sha256="d1")

    async def ChangeMember(
        self, request: master_pb2.ChangeMemberRequest, context: Context
    ) -> master_pb2.ChangeMemberReply:
        if self.refusing:
            await abort(context, grpc.StatusCode.FAILED_PRECONDITION, "UNSAFE", f"nothing was changed: {self.refusing}")
        self.cluster.changes.append((request.node, request.part))
        if len(self.cluster.changes) > 1:  # the first one is lost
            for members, part in ((self.cluster.voters, master_pb2.VOTER), (self.cluster.learners, master_pb2.LEARNER)):
                members.discard(request.node)
                if request.part == part:
                    members.add(request.node)
        return master_pb2.ChangeMemberReply()


class Router(Process, router_pb2_grpc.RouterServicer):
    """`term`: of the leader that it tells; None: the right one. `empty`: no master has reported to it."""

    def __init__(self, address: str, cluster: "Cluster") -> None:
        super().__init__(address)
        self.cluster = cluster
        self.term: int | None = None
        self.empty = False
        self.is_deserted = False  # its host was removed, so masters do not report to it
        self.is_cut_off = False  # it knows masters, but no leader
        self.asked = 0
        self.answer_seconds = 0.0  # which it takes for an answer
        self.stays: list[str] = []  # what each Watch asked for

    def add_services(self, server: grpc.aio.Server) -> None:
        router_pb2_grpc.add_RouterServicer_to_server(self, server)

    async def GetRoute(self, request: router_pb2.RouteRequest, context: Context) -> router_pb2.Route:
        self.asked += 1
        await self.running.wait()
        await asyncio.sleep(self.answer_seconds)
        if self.empty:
            await abort(context, grpc.StatusCode.UNAVAILABLE, "NO_MASTER", "no master has reported yet")
        return self._route()

    async def Watch(self, request: router_pb2.RouteRequest, context: Context) -> None:
        self.stays.append(request.stay)
        while True:
            changed = self.cluster.route_changed
            await context.write(self._route())
            await changed.wait()

    def _route(self) -> router_pb2.Route:
        route = router_pb2.Route() if self.is_deserted else self.cluster.route()
        if self.term is not None:
            route.term = self.term
        if self.is_cut_off:
            route.leader = ""
        return route

    async def GetMasters(self, request: router_pb2.MastersRequest, context: Context) -> router_pb2.Masters:
        known = [
            router_pb2.KnownMaster(
                address=m.address, connected=m.alive, state=router_pb2.MasterState(name=m.name, slave=s.address)
            )
            for m, s in zip(self.cluster.masters, self.cluster.slaves, strict=True)
        ]
        return router_pb2.Masters(masters=known, router_pid=3000, router_started_unix_ns=time.time_ns())


class Slave(Process, slave_pb2_grpc.SlaveServicer):
    def __init__(self, address: str, name: str) -> None:
        super().__init__(address)
        self.name = name

    def add_services(self, server: grpc.aio.Server) -> None:
        slave_pb2_grpc.add_SlaveServicer_to_server(self, server)

    async def GetStatus(self, request: slave_pb2.SlaveStatusRequest, context: Context) -> slave_pb2.SlaveStatus:
        return slave_pb2.SlaveStatus(
            name=self.name, pid=5000, state="serving", master_pid=4000, restarts=2, started_unix_ns=time.time_ns()
        )


class Cluster:
    """`async with Cluster()`: routers, three masters (the first leads) and their slaves, all started."""

    def __init__(self, seed: int = 0, routers: int = 1) -> None:
        self.random = random.Random(seed)
        self.model = Model()
        self.unruly = False  # whether timelines repeat posts and commands meet `faults`
        self.faults: dict[str, float] = {}  # name (see Master.Writes) -> probability for each command
        self.lost = 0  # commands
        self.refused = 0  # commands
        self.is_older = False  # of a release that knows neither Writes nor Timelines
        self.tokens: dict[str, str] = {}  # with which each user has logged in
        self.forgotten: set[int] = set()
        self.forgotten_long_ago = False  # so long that nobody knows what became of a write
        self.invalid_text = ""
        self.newer_text = ""  # a post with it has an outcome that no client knows yet
        self.term = 1
        self.voters, self.learners = {1, 2, 3}, set[int]()
        self.changes: list[tuple[int, int]] = []  # of members, as they were asked for
        self.route_changed = asyncio.Event()
        port, slave_port = free_ports(2)
        self.masters = [Master(f"127.0.0.{10 + n}:{port}", f"h{n}", self) for n in (1, 2, 3)]
        self.slaves = [Slave(f"127.0.0.{10 + n}:{slave_port}", f"h{n}") for n in (1, 2, 3)]
        self.routers = [Router(f"127.0.0.{100 + n}:{port}", self) for n in range(routers)]
        self.readers: list[Master] = []  # those that routes name
        self._all_readers: list[Master] = []
        self.leader = self.masters[0]
        self.dead: list[str] = []  # addresses, by the word of the routers
        self.clients = 0  # that the routers report
        self.takes_reads = asyncio.Event()  # cleared: pages, lists and timelines wait, but health checks do not
        self.takes_reads.set()
        self.batch_posts = 50  # of a timeline
        self.read_deadlines: list[float | None] = []  # of all pages, lists and timelines, in seconds
        self.spread: list[Master] = []  # without it, routes are those of release 0.3.0
        self.primary: Master | None = None  # under the policy `balanced`; None: `available`

    async def __aenter__(self) -> Self:
        for process in self._processes():
            await process.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await asyncio.gather(*(process.kill() for process in self._processes()))

    def _processes(self) -> "itertools.chain[Process]":
        return itertools.chain[Process](self.masters, self._all_readers, self.slaves, self.routers)

    @property
    def router_addresses(self) -> list[str]:
        return [router.address for router in self.routers]

    async def met_by(self, client: Client) -> None:
        """Returns once it has both links: then it goes where it wants to, and not to the master that was faster."""
        await until(lambda: len(client.connected) >= LINKS)

    @property
    def posted(self) -> list[str]:
        return [post.text for post in self.model.posts]

    def write(self, *writes: Write) -> None:
        """Apply writes of other clients."""
        for write in writes:
            self.model.apply(command_to_wire(Command(random_session(), 1, write)))

    async def add_reader(self) -> Master:
        n = 4 + len(self._all_readers)
        reader = Master(f"127.0.0.{10 + n}:{self.leader.address.rpartition(':')[2]}", f"h{n}", self)
        self._all_readers.append(reader)
        await reader.start()
        self.readers.append(reader)
        self.tell_routers()
        return reader

    def hang_masters(self) -> None:
        for master in self.masters:
            master.hang()

    def resume_masters(self) -> None:
        for master in self.masters:
            master.resume()

    async def kill_masters(self) -> None:
        await asyncio.gather(*(master.kill() for master in self.masters))

    async def start_masters(self) -> None:
        await asyncio.gather(*(master.start() for master in self.masters))

    def elect(self) -> None:
        """Make the next healthy master the leader."""
        at = self.masters.index(self.leader)
        self.leader = next((m for m in (*self.masters[at + 1 :], *self.masters[:at]) if m.well), self.leader)
        self.term += 1
        self.tell_routers()

    def tell_routers(self) -> None:
        self.route_changed.set()
        self.route_changed = asyncio.Event()

    def route(self) -> router_pb2.Route:
        primary = self.primary or self.leader
        backups = [m.address for m in (*self.masters, *self.readers) if m is not primary]
        return router_pb2.Route(
            primary=primary.address, backups=backups, leader=self.leader.address, term=self.term,
            routers=self.router_addresses, policy="balanced" if self.primary else "available", dead=self.dead,
            log_index=self.model.index, clients=self.clients, readers=[m.address for m in self.readers],
            spread=[m.address for m in self.spread],
        )  # fmt: skip

    @contextmanager
    def shedding(self) -> Iterator[None]:
        for master in self.masters:
            master.is_shedding = True
        yield
        for master in self.masters:
            master.is_shedding = False

    def fault(self) -> str:
        """What goes wrong with the command at hand; empty: nothing."""
        for name, probability in self.faults.items():
            if self.random.random() < probability:
                return name
        return ""


class Service:
    """A `Cluster` in a thread of its own, for tests that block. `do` runs a coroutine there."""

    def __init__(self) -> None:
        self._runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop = self._runner.get_loop()
        self._thread = threading.Thread(target=self._run, name="double")
        self._thread.start()
        self.cluster = self.do(Cluster().__aenter__())

    def _run(self) -> None:
        # The runner ends the tasks that are left. If they were only collected, gRPC would print into a later test.
        with self._runner:
            self._loop.run_forever()

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(60)

    def write(self, *writes: Write) -> None:
        self._loop.call_soon_threadsafe(self.cluster.write, *writes)

    def stop(self) -> None:
        try:
            self.do(self.cluster.__aexit__(None, None, None))
        finally:
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join()
