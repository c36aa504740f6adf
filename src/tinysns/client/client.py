"""The client: log in, follow, post and read, while masters and routers fail and return.

async with Client(["10.67.0.11:3016"], ca="ca.pem") as client:
    session = client.session()
    await session.login("ada")
    await session.post("ada", ["hello"])
    async for post in client.timeline("bob"):
        print(post.author, post.text)

A call tries one master after the other, and takes effect at most once. Within `Limits.deadline_seconds` it returns, or
raises SnsError: Definite if it had no effect and will have none, Indefinite if that is unknown.
"""

import asyncio
import math
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from pathlib import Path
from types import TracebackType
from typing import Self
from weakref import WeakSet

from tinysns.client import calls, results
from tinysns.client.errors import Definite, Indefinite, Unreachable
from tinysns.client.limits import Limits
from tinysns.client.masters import Masters
from tinysns.client.outbox import Outbox
from tinysns.client.pages import A, Method, Pages, Q, definite_errors
from tinysns.client.results import Listing, TimelinePost
from tinysns.client.retrying import read
from tinysns.client.routes import Route, Routes
from tinysns.client.session import Session
from tinysns.client.timeline import HEARTBEAT_MS, batches_of
from tinysns.client.waits import Wait, Waiting, Waits
from tinysns.domain.names import Refused, check_name
from tinysns.domain.writes import SESSION_WINDOW
from tinysns.rpc.call_id import random_session
from tinysns.rpc.channels import Opener
from tinysns.rpc.tls import MASTER, ROUTER, opener_for_clients
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import sns_pb2


class Client(Pages):
    """A client of the service, with connections to a router and two masters. Use it on one event loop only.

    `routers`: literal "address:port" of one or more routers. One that answers is enough, because it names the others.
    `ca`: file with the service's CA certificate. It turns TLS on, so `routers` must be TLS ports.
    `token`: token of a registered name (`Session.register`); needs `ca`.
    `on_wait`: called when a call or timeline has waited for `Limits.notice_seconds`, and again (`over`) when none
    waits. Each outage causes one such pair of calls. They run on the event loop, and must not block or raise.
    `to_master`: opens the channels to masters instead, for example with an operator's certificate.
    Raise BadAddress (a ValueError) for an invalid address, and OSError (such as ssl.SSLError) if `ca` cannot be used.
    """

    def __init__(
        self,
        routers: Sequence[str],
        *,
        ca: str | Path | None = None,
        token: str = "",
        limits: Limits | None = None,
        on_wait: Callable[[Wait], None] | None = None,
        to_master: Opener | None = None,
    ) -> None:
        if not routers:
            raise ValueError("a client needs the address of at least one router")
        self._limits = limits or Limits()
        self._tasks = Tasks(self._crashed)
        to_master = to_master or opener_for_clients(ca, MASTER, token)
        self._masters = Masters(self._tasks, self._limits.try_seconds, to_master)
        to_router = opener_for_clients(ca, ROUTER)
        self._routes = Routes(routers, self._tasks, self._masters.set_route, to_router)
        self._waits = Waits(on_wait, self._limits.notice_seconds)
        self._sessions = WeakSet[Session]()  # weak, so that programs need not close each session
        self._entered = False
        self._ever_entered = False

    async def __aenter__(self) -> Self:
        """Connect. Raise Unreachable, with the reply of each router, if none answers or knows a master."""
        try:
            with self._waits.waiting("the connection to the service"):
                await self._routes.find(self._limits.connect_seconds)
            self._tasks.start("watch the route", self._routes.watch())
            await self._masters.connect(self._limits.try_seconds)
        except BaseException:  # even after a cancellation, no task may keep running
            await self._tasks.stop()
            raise
        self._entered = self._ever_entered = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._entered = False
        await asyncio.gather(*(session.close() for session in self._sessions))
        self._masters.leave("the client was closed before the answer")
        await self._tasks.stop()

    @property
    def route(self) -> Route:
        return self._masters.route

    @property
    def masters(self) -> tuple[str, ...]:
        """The addresses of all known masters, in the order in which the client tries them."""
        return self._masters.order

    @property
    def connected(self) -> tuple[str, ...]:
        """The addresses of the masters to which this client is connected."""
        return tuple(link.address for link in self._masters.connected())

    def session(self, window: int = SESSION_WINDOW) -> Session:
        """Return a new session. It ends with the client, or when nothing refers to it.

        You can create it before `async with`, but it writes only inside.

        `window`: the maximum number of writes in flight.
        """
        if self._ever_entered:
            self._check_entered()
        session = Session(
            self._masters,
            self._tasks,
            self._limits,
            self._waits,
            Outbox(random_session),
            window,
            on_submit=self._check_ever_entered,
        )
        self._sessions.add(session)
        return session

    async def timeline(
        self, user: str, after_position: int = 0, *, only: Sequence[str] = ()
    ) -> AsyncGenerator[TimelinePost]:
        """Yield the posts of all authors that `user` follows, after this position. Then wait for new ones.

        Each post arrives once and in order, even if masters fail. If you read slowly, the service waits for you.

        `only`: read only from these masters ("address:port").
        Raise Definite for an unknown user, and CursorAhead for a position that this cluster has not reached: start
        again from 0.
        """
        async with aclosing(self._batches(user, after_position, only)) as batches:
            async for batch in batches:
                for post in batch:
                    yield post

    def timeline_batches(
        self, user: str, after_position: int = 0, *, only: Sequence[str] = (), heartbeat_ms: int = HEARTBEAT_MS
    ) -> AsyncGenerator[list[TimelinePost]]:
        """Yield the posts of `timeline` in batches as they arrive, which is faster.

        An empty batch means that there are no more posts at the moment. One comes after each `heartbeat_ms` without
        posts; 0: never.
        """
        return self._batches(user, after_position, only, idle_ms=heartbeat_ms)

    async def history(
        self, user: str, after_position: int = 0, *, newest: int = 0, only: Sequence[str] = ()
    ) -> list[TimelinePost]:
        """Return all posts of the timeline up to now.

        `newest`: start this many posts before the end. This counts only authors that `user` follows now. Posts of
        authors that it has unfollowed come in addition.
        Raise Unreachable, and the errors of `timeline`.
        """
        batches = self.history_batches(user, after_position, newest=newest, only=only)
        return [post async for batch in batches for post in batch]

    async def history_batches(
        self, user: str, after_position: int = 0, *, newest: int = 0, only: Sequence[str] = ()
    ) -> AsyncGenerator[list[TimelinePost]]:
        """Yield the posts of `history` in batches as they arrive. No batch is empty."""
        waiting = self._waiting_for(user)
        reading = self._batches(user, after_position, only, until_now=True, newest=newest, waiting=waiting)
        async with aclosing(reading) as batches:
            while True:
                try:
                    async with asyncio.timeout(self._limits.deadline_seconds):
                        batch = await anext(batches)
                except StopAsyncIteration:
                    return
                except TimeoutError:
                    raise self._unanswered(waiting, only) from None
                if batch:
                    yield batch

    async def _batches(
        self,
        user: str,
        after_position: int,
        only: Sequence[str],
        *,
        idle_ms: int | None = None,
        until_now: bool = False,
        newest: int = 0,
        waiting: Waiting | None = None,
    ) -> AsyncGenerator[list[TimelinePost]]:
        self._check_entered()
        _check_name(user)
        request = sns_pb2.TimelineRequest(user=user, after_position=after_position, until_now=until_now, newest=newest)
        request.heartbeat_ms = HEARTBEAT_MS if idle_ms is None else idle_ms  # only older masters use it
        idle_seconds = idle_ms / 1000 if idle_ms else None
        with waiting or self._waiting_for(user) as waiting:
            async with aclosing(batches_of(self._masters, waiting, request, only, idle_seconds)) as batches:
                async for batch in batches:
                    yield batch

    async def list(self, user: str) -> Listing:
        """Return all users, and the followers and follows of `user`. Raise Unreachable or Definite.

        The call is linearizable: the lists include every write that was acknowledged before it. It fails if they
        are longer than 4 MiB: use `users_page`, `followers_page` and `following_page` for a large service.
        """
        _check_name(user)
        return results.decode_listing(await self._read("a list", calls.list_users, sns_pb2.ListRequest(user=user)))

    async def delete_post(self, author: str, position: int) -> bool:
        """Delete a post. Return False if there is none at this position, perhaps because an earlier try deleted it.

        Readers that have the post keep it. All masters must be running. You can safely repeat the call.
        Raise Indefinite at the deadline, UpgradeNeeded, and Definite for an unknown author or a missing token.
        """
        _check_name(author)
        if not 0 <= position < 1 << 64:
            raise Definite(f"{position} is not a position; use that of a post")
        request = sns_pb2.DeletePostRequest(author=author, position=position)
        try:
            with definite_errors("delete posts"):
                return (await self._read("a deletion", calls.delete_post, request)).found
        except Unreachable as e:
            raise Indefinite(f"{e}; the post may be deleted or not, so try again") from None

    async def _read(self, what: str, method: "Method[Q, A]", request: Q) -> A:
        self._check_entered()
        limit_seconds = self._limits.deadline_seconds
        with self._waits.waiting(what) as waiting:
            try:
                async with asyncio.timeout(None if limit_seconds == math.inf else limit_seconds):
                    return await read(self._masters, waiting, method, request, self._limits.try_seconds)
            except TimeoutError:
                raise self._unanswered(waiting) from None

    def _waiting_for(self, user: str) -> Waiting:
        return self._waits.waiting(f"the timeline of {user!r}")

    def _unanswered(self, waiting: Waiting, only: Sequence[str] = ()) -> Unreachable:
        why = waiting.reason or f"tried {', '.join(only or self.masters)}"
        return Unreachable(f"no master has answered in time ({why})")

    def _check_entered(self) -> None:
        if not self._entered:  # outside the context, no task looks for masters: a timeline would wait forever
            raise RuntimeError("a Client is not connected; use: async with Client(...) as client")

    def _check_ever_entered(self) -> None:
        if not self._ever_entered:  # after the context, a session is closed and raises its own error
            self._check_entered()

    def _crashed(self, error: BaseException) -> None:
        """Fail all pending calls after a bug in a background task, because their answers would never arrive."""
        sentence = f"the client has crashed: {error!r}"
        for session in self._sessions:
            session.fail(sentence)
        self._masters.leave(sentence)


def _check_name(user: str) -> None:
    try:
        check_name(user)
    except Refused as e:
        raise Definite(str(e)) from None
