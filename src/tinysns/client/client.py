"""The client: log in, follow, post and read, while masters and routers fail and return.

async with Client("localhost:3010") as client:
    ada = client.user("ada")
    await ada.login()
    await ada.post("hello")
    async for post in ada.timeline(newest=20):
        print(post.author, post.text)

A call tries one master after the other, and takes effect at most once. Within `Limits.deadline_seconds` it returns, or
raises SnsError: Definite if it had no effect and will have none, Indefinite if that is unknown.
"""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path
from types import TracebackType
from typing import Literal, Self
from weakref import WeakSet

from tinysns.client._links.picker import Picker
from tinysns.client._links.pool import Pool
from tinysns.client._process import check_loop, enter_process
from tinysns.client._routes.routes import Routes
from tinysns.client._writes.outbox import Outbox
from tinysns.client.errors import Unreachable
from tinysns.client.limits import Limits
from tinysns.client.reads import Reads
from tinysns.client.route import Route
from tinysns.client.session import Session
from tinysns.client.user import User
from tinysns.client.waits import Wait, Waits
from tinysns.client.write_queue import WriteQueue
from tinysns.domain.addresses import BadAddress, router_list
from tinysns.domain.writes import SESSION_WINDOW
from tinysns.rpc.bearer import check_token
from tinysns.rpc.call_id import adjacent_sessions
from tinysns.rpc.channels import Opener
from tinysns.rpc.lookup import look_up
from tinysns.rpc.tls import MASTER, ROUTER, opener_for_clients
from tinysns.runtime import discovery
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit


class Client(Reads):
    """A client of the service, with connections to a router and two masters, and to more with readers or under load.

    Use it on one event loop only.

    `routers`: "host:port" of one or more routers. One that answers is enough, because it names the others. By default,
    the client finds routers and CA certificate as `sns` does: in SNS_ROUTERS and SNS_CA, on a host of the service, or
    from a running playground.
    `ca`: file with the service's CA certificate. It turns TLS on, so `routers` must be TLS ports.
    `token`: token of a registered name, for all calls; needs TLS. For several names, use `user`.
    `on_wait`: called when a call or timeline has waited for `Limits.notice_seconds`, and again (`over`) when no such
    wait is left. It is not called for other waits in between. It runs on the event loop, and must not block.
    Without it, the logger "tinysns.client" gets one warning after 5 s.
    `to_master`: opens the channels to masters instead, for example with an operator's certificate.
    Raise ValueError (such as BadAddress or NotConfigured), and OSError (such as ssl.SSLError) if `ca` cannot be used.
    """

    def __init__(
        self,
        routers: str | Sequence[str] | None = None,
        *,
        ca: str | Path | None = None,
        token: str = "",
        limits: Limits | None = None,
        on_wait: Callable[[Wait], None] | None = None,
        to_master: Opener | None = None,
    ) -> None:
        if routers is None:
            routers, found_ca = discovery.endpoints(discovery.config_file(), 'Client("HOST:PORT")')
            ca = ca or found_ca
        self._routers = router_list(routers)
        if not self._routers:
            raise BadAddress("a client needs the address of at least one router, like 10.0.0.1:3010")
        self._uses_tls = ca is not None or to_master is not None
        self._check_token(token)
        limits = limits or Limits()
        self._tasks = Tasks(self._crashed)
        pool = self._pool = Pool(self._tasks, limits.try_seconds, to_master or opener_for_clients(ca, MASTER))
        seconds = limits.notice_seconds
        waits = Waits(on_wait, seconds) if on_wait else Waits.logged(seconds, lambda: pool.problem)
        super().__init__(Picker(pool), limits, waits, token, self._require_connected)
        self._to_router = opener_for_clients(ca, ROUTER)
        self._new_session = adjacent_sessions().__next__
        self._routes: Routes | None = None
        self._queues = WeakSet[WriteQueue]()  # weak, so that programs need not close each user
        self._state: Literal["new", "connected", "closed"] = "new"
        self._changing_state = asyncio.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None  # while it is connected

    async def connect(self) -> Self:
        """Connect, unless the client is connected. Return the client. `async with` calls this, and `close` at its end.

        Raise Unreachable, with the reply of each router, if none answers or knows a master. You can then try again.
        Raise RuntimeError if the client is closed, or cannot run in this process.
        """
        enter_process()
        async with self._changing_state:
            if self._state == "new":
                await self._connect()
            self._require_connected()
        return self

    async def close(self) -> None:
        """End all sessions, timelines and connections, for good. Unanswered writes fail. You can repeat the call."""
        if self._loop is not None and self._loop.is_closed():  # its tasks have ended with it
            self._state = "closed"
            return
        check_loop(self._loop)
        async with self._changing_state:
            self._state = "closed"
            for queue in list(self._queues):  # at once: a call that waits must not find only the client closed
                queue.fail("the session was closed before the answer")
            self._picker.close("the client was closed before the answer")
            await self._stop()
            self._loop = None

    async def wait_until_ready(self) -> None:
        """Wait until the client also has its spare connections, for example before you kill a master.

        Calls need no such wait. Raise Unreachable after `Limits.deadline_seconds`.
        """
        self._require_connected()
        try:
            async with TimeLimit(self._limits.deadline_seconds):
                await self._pool.connect_all()
        except TimeoutError:
            raise Unreachable(self._pool.problem or "cannot connect to a spare master; see `sns status`") from None

    async def __aenter__(self) -> Self:
        return await self.connect()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.close()

    @property
    def route(self) -> Route:
        return self._pool.route

    @property
    def connected(self) -> tuple[str, ...]:
        """The addresses of the masters to which this client is connected."""
        return tuple(link.address for link in self._pool.connected())

    def user(self, name: str, *, token: str | None = None) -> User:
        """Return an object for the calls of one user. This sends nothing, and all users share the connections.

        `token`: that of the name, if it is registered; needs TLS. By default, the client's token.
        Raise ValueError for a token that cannot be sent.
        """
        token = self._token if token is None else token
        self._check_token(token)
        return User(name, self._new_queue(SESSION_WINDOW, token, rests=True), self._reads_with)

    def session(self, window: int = SESSION_WINDOW) -> Session:
        """Return an object for the writes of several users in one order. `window`: the maximum number in flight."""
        return Session(self._new_queue(window, self._token, rests=False), self._reads_with)

    async def _connect(self) -> None:
        try:
            with self._waits.waiting("the connection to the service"):
                addresses = await look_up(self._routers, self._limits.connect_seconds, Unreachable)
                pool = self._pool
                self._routes = Routes(addresses, self._tasks, pool.set_route, self._to_router, pool.until_linked)
                await self._routes.find(self._limits.connect_seconds)
            self._tasks.start("watch the route", self._routes.watch())
            await self._pool.connect(self._limits.try_seconds)
        except BaseException:  # even after a cancellation, no task may keep running
            await self._stop()
            raise
        self._state, self._loop = "connected", asyncio.get_running_loop()

    async def _stop(self) -> None:
        await self._tasks.stop()
        if self._routes is not None:
            await self._routes.close()

    def _reads_with(self, token: str) -> Reads:
        self._check_token(token)
        return Reads(self._picker, self._limits, self._waits, token, self._require_connected)

    def _new_queue(self, window: int, token: str, *, rests: bool) -> WriteQueue:
        if self._state == "closed":
            self._require_connected()
        queue = WriteQueue(
            self._picker,
            self._tasks,
            self._limits,
            self._waits,
            Outbox(self._new_session),
            window,
            rests=rests,
            on_submit=self._require_connected,
            token=token,
        )
        self._queues.add(queue)
        return queue

    def _check_token(self, token: str) -> None:
        check_token(token)
        if token and not self._uses_tls:
            raise ValueError("a token goes over TLS only: pass the CA certificate of the service")

    def _require_connected(self) -> None:
        """Raise RuntimeError unless the client is connected. Otherwise, a timeline would wait for a master forever."""
        if self._state == "new":
            raise RuntimeError("a Client is not connected; use: async with Client(...) as client, or await connect()")
        if self._state == "closed":
            raise RuntimeError("a closed Client is not connected; use: async with Client(...), which creates a new one")
        check_loop(self._loop)

    def _crashed(self, error: BaseException) -> None:
        """Fail all pending calls after a bug in a background task, because their answers would never arrive."""
        sentence = f"the client has crashed: {error!r}"
        for queue in self._queues:
            queue.fail(sentence)
        self._picker.close(sentence)
