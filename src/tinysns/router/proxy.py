"""Connect the course gateway of a router with the masters, through the client library.

The proxy follows the routing table, and keeps links to all masters. It opens them at the first call. So without course
clients, a failover has fewer connections to handle.

The timelines of all course clients share one stream to each master, and their posts another one: gRPC needs 20 KiB for
each open stream. The library alone decides when to leave a master.
"""

import asyncio
import contextlib
import math
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable
from contextlib import aclosing

import grpc

from tinysns.client._proxy import FAILURES, Cursor, Link, Outbox, Picker, Pool, State, Subscription, read
from tinysns.client.errors import Definite, SnsError
from tinysns.client.limits import Limits
from tinysns.client.route import decode
from tinysns.client.waits import Waits
from tinysns.client.write_queue import WriteQueue
from tinysns.course.interfaces import Interface
from tinysns.domain.writes import Answer, Write
from tinysns.router.course_messages import CourseMessages, MessageOf
from tinysns.router.policy import Routing
from tinysns.rpc import calls
from tinysns.rpc.budget import claim_for_replies, require_for_reply
from tinysns.rpc.call_id import random_session
from tinysns.rpc.channels import MANY_CALLS
from tinysns.rpc.failures import CallFailed, passed_on
from tinysns.rpc.poller import Poller
from tinysns.rpc.tls import opener_to_members
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1.sns_pb2 import HasTimelineRequest, TimelineRequest

# Further reads wait here. At a master, thousands would all be late, and their answers would delay the health checks.
MAX_RUNNING_READS = 32


class Proxy:
    """The implementation of course.backend.Service for routers."""

    def __init__(self, routing: Routing, tasks: Tasks) -> None:
        self._routing, self._tasks = routing, tasks
        to_master = opener_to_members(routing.settings.tls, routing.settings.members, MANY_CALLS)
        self._limits = Limits(deadline_seconds=math.inf)
        self._waits = Waits(None, self._limits.notice_seconds)
        self._pool = Pool(tasks, self._limits.try_seconds, to_master, is_of_router=True)
        self._picker = Picker(self._pool)
        self._wanted = False
        self._connected = asyncio.Event()
        self._reads = asyncio.Semaphore(MAX_RUNNING_READS)
        self._answered_at = 0.0  # of the last read, in loop time
        self._reply_bytes = Counter[str]()  # of the last read, by method
        self._messages = CourseMessages()
        self._poller = Poller()
        self._timelines = 0  # that are open

    async def connect(self) -> None:
        """Start to follow the route and to keep links to all masters, unless an earlier call did.

        Wait briefly for the links. Otherwise, the first timelines would all go to the master that connects first.
        """
        if not self._wanted:
            self._wanted = True
            self._tasks.start("proxy: route", self._follow_route())
        self._pool.note_log_index(self._routing.table.log_index)
        if not self._connected.is_set():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._limits.try_seconds):
                    await self._connected.wait()

    def session(self) -> "_ProxySession":
        outbox = Outbox(random_session, insists=True)
        writes = WriteQueue(self._picker, self._tasks, self._limits, self._waits, outbox, window=1, rests=True)
        return _ProxySession(self.connect, writes)

    async def read(self, interface: Interface, method: str, request: bytes, seconds: float) -> bytes:
        """Claim room for a reply like the last one first. Otherwise, unread calls would fill the queue of reads."""
        path = f"/{interface.service}/{method}"
        require_for_reply(self._reply_bytes[path])
        reply = await self._read(path, request, seconds)
        self._reply_bytes[path] = len(reply)
        return reply

    async def has_timeline(self, user: str, seconds: float) -> bool:
        """Ask all masters, because timelines stay on a master when another one leads."""

        async def ask(link: Link) -> bool:
            try:
                async with asyncio.timeout(seconds):
                    request = HasTimelineRequest(user=user)
                    return (await link.call(calls.has_timeline, request)).is_open
            except (*FAILURES, TimeoutError):  # a lost master has no timelines
                return False

        await self.connect()
        return any(await asyncio.gather(*map(ask, self._pool.connected())))

    async def timeline(self, user: str, newest: int, message_of: MessageOf) -> AsyncGenerator[Iterable[bytes], None]:
        await self.connect()
        cursor = Cursor(TimelineRequest(user=user, newest=newest, backlog=True))
        subscription = Subscription(self._picker, self._waits.waiting("a timeline"), cursor, (), "")
        claim = claim_for_replies()  # for the queue, and for the messages that the stream is sending
        subscription.on_queued = lambda size_bytes: claim.set(claim.size_bytes + size_bytes)
        self._count_timelines(1)
        is_backlog = True
        try:
            while True:
                if (unread := subscription.take_message()) is None:
                    if subscription.state is State.ENDED:
                        return
                    await subscription.changed()
                    continue
                messages, size_bytes = self._messages.of(*unread, message_of), len(unread[0])
                if is_backlog:
                    messages.reverse()
                    is_backlog = False
                del unread
                yield messages
                messages.clear()  # they are sent, and an idle stream must not keep them
                claim.set(claim.size_bytes - size_bytes)
        except Definite as e:
            raise _error_of_master(e) from None
        finally:
            subscription.close()
            claim.set(0)
            self._count_timelines(-1)

    def _count_timelines(self, change: int) -> None:
        self._timelines += change
        self._poller.fit(self._timelines)

    async def _read(self, path: str, request: bytes, seconds: float) -> bytes:
        """Forward a call unchanged to one master after the other, until one answers. Raise CallFailed."""
        await self.connect()

        def method(channel: grpc.aio.Channel) -> "grpc.aio.UnaryUnaryMultiCallable[bytes, bytes]":
            return channel.unary_unary(path)

        with self._waits.waiting("a call") as waiting:
            try:
                async with self._turn(seconds):
                    return await read(self._picker, waiting, method, request)
            except Definite as e:
                raise _error_of_master(e) from None
            except TimeoutError:
                why = waiting.reason or self._pool.problem
                sentence = f"no master has answered within {seconds:.3g} s ({why}); try again"
                raise CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", sentence, definite=True) from None

    @contextlib.asynccontextmanager
    async def _turn(self, seconds: float) -> AsyncIterator[None]:
        """Run a read after those that came earlier. Raise TimeoutError after `seconds`.

        While the read waits for its turn, each answer to another one starts this time again.
        """
        loop = asyncio.get_running_loop()
        began = loop.time()

        def deadline() -> float:
            return max(began, self._answered_at) + seconds

        while True:
            try:
                async with asyncio.timeout_at(deadline()):
                    await self._reads.acquire()
                break
            except TimeoutError:
                if deadline() <= loop.time():
                    raise
        try:
            async with asyncio.timeout_at(deadline()):
                yield
            self._answered_at = loop.time()
        finally:
            self._reads.release()

    async def _follow_route(self) -> None:
        async with aclosing(self._routing.routes()) as routes:
            async for route in routes:
                self._pool.set_route(decode(route))
                if not self._connected.is_set():
                    await self._pool.connect(self._limits.try_seconds)
                    self._connected.set()


class _ProxySession:
    """A course.backend.WriteSession for routers."""

    def __init__(self, connect: Callable[[], Awaitable[None]], session: WriteQueue) -> None:
        self._connect, self._session = connect, session

    async def write(self, write: Write, seconds: float | None = None) -> Answer:
        await self._connect()
        try:
            return await self._session.submit(write, seconds)
        except asyncio.CancelledError:
            self._session.fail("the call of the course client has ended")
            raise
        except SnsError as e:
            self._session.fail("the call of the course client has ended")
            if e.definite and seconds is None:  # a master has refused the write
                raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "REFUSED", str(e)) from None
            raise CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", str(e), definite=e.definite) from None


def _error_of_master(error: Definite) -> CallFailed:
    """Return the error of the master, for a call that every master would refuse."""
    if not isinstance(error.__cause__, grpc.aio.AioRpcError):
        return CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", "the router stops; try again", definite=True)
    return passed_on(error.__cause__)
