"""Ask the routers which masters exist and in which order to try them, and follow changes.

A client needs routers only to connect. If all of them are lost, it continues with the last route.

    connect         ask one router; if it fails or does not answer at once, ask the next one as well
    follow          watch one router, which repeats the route as its heartbeat; if it is lost, watch another one
    lost host       a second router reports the loss of the first one's host (lookout.py); watch that one
    lower terms     the router's route is outdated, so watch another router; if only lower terms arrive for 3 s, accept
                    them: it is a new cluster
    no leader       if that lasts for 5 s, the masters may have stopped reporting to this router, so watch another one
    new client      until a route names a leader, try each router once without that wait: the first may be cut off

Each route names the routers, so a client can outlive all routers that it was given.
"""

import asyncio
import contextlib
import math
import random
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial

import grpc

from tinysns.client._links import timing
from tinysns.client._links.retry import Backoff, turn_in_crowd
from tinysns.client._links.watchdog import Watchdog
from tinysns.client._routes.lookout import Lookout, next_route
from tinysns.client.errors import Unreachable, no_router_answers
from tinysns.client.route import Route, decode
from tinysns.domain import pace
from tinysns.domain.addresses import check_address
from tinysns.rpc import calls
from tinysns.rpc.channels import Opener
from tinysns.rpc.failures import info
from tinysns.rpc.reasons import NO_ANSWER, reason
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit
from tinysns.wire.v1 import router_pb2

_KNOWS_NO_MASTER = "it knows no master"


class Routes:
    """The current route, as the routers report it.

    `on_route`: called with each route that is accepted, even if it has not changed.
    `to_router`: opens a channel to a router.
    `until_linked`: returns once the client has a link to this master.
    Raise BadAddress if one of `routers` is not a literal "address:port".
    """

    def __init__(
        self,
        routers: Sequence[str],
        tasks: Tasks,
        on_route: Callable[[Route], None],
        to_router: Opener,
        until_linked: Callable[[str], Awaitable[None]],
    ) -> None:
        for router in routers:
            check_address(router)
        self.current = Route()
        self._given = tuple(dict.fromkeys(routers))
        self._tasks = tasks
        self._on_route = on_route
        self._to_router = to_router
        self._until_linked = until_linked
        self._answered = ""  # the router that answered last
        self._channel: grpc.aio.Channel | None = None  # to that router, until `watch` takes it over
        self._term = 0  # of the last route with a leader that was accepted
        self._watched = set[str]()  # the routers that were tried while no route had named a leader
        self._lower_since: float | None = None  # when the first lower term arrived after it

    async def find(self, deadline_seconds: float) -> None:
        """Ask the routers until one knows a master. Raise Unreachable at the deadline."""
        replies, found = dict.fromkeys(self._given, NO_ANSWER), asyncio.Queue[Route | None]()
        left, asking = self._in_turn(), list[asyncio.Task[None]]()
        try:
            async with TimeLimit(deadline_seconds):
                route = None
                while route is None:
                    if left:
                        router = left.pop(0)
                        asking.append(self._tasks.start(f"ask {router}", self._ask(router, replies, found)))
                    with contextlib.suppress(TimeoutError):
                        async with TimeLimit(timing.NEXT_ROUTER_SECONDS if left else None):
                            route = await found.get()
                self._take(route)
        except TimeoutError:
            if _KNOWS_NO_MASTER in replies.values():
                tried = ", ".join(f"{router}: {reply}" for router, reply in replies.items())
                raise Unreachable(f"no router knows a master, is the service running? (tried {tried})") from None
            raise no_router_answers(replies) from None
        finally:
            for task in asking:
                task.cancel()
            await asyncio.gather(*asking, return_exceptions=True)

    async def watch(self) -> None:
        """Follow changes of the route, on one router after the other, until cancelled. Call `find` first."""
        backoff = Backoff(timing.ROUTER_PAUSES_SECONDS)
        router, tried = self._answered, set[str]()
        while True:
            channel = self._channel or self._to_router(router)
            self._channel = None
            async with channel:
                has_answered = await self._watch_one(router, channel, backoff.timeout_factor)
            if self._channel is not None:  # the lookout has taken over
                router = self._answered
                continue
            if has_answered:
                self._answered = router
                backoff.succeeded()
                tried.clear()
            tried.add(router)
            crowd_seconds = self.current.crowd_seconds
            if tried.issuperset(self._in_turn()):
                tried.clear()
                await asyncio.sleep(backoff.failed(crowd_seconds))
            left = [router for router in self._in_turn() if router not in tried]
            left = [router for router in left if router in self.current.routers] or left  # the others may be gone
            router = random.choice(left) if crowd_seconds else left[0]
            await asyncio.sleep(turn_in_crowd(crowd_seconds))

    async def close(self) -> None:
        """Close a channel that `watch` has not taken over. Stop the tasks first."""
        channel, self._channel = self._channel, None
        if channel is not None:
            await channel.close()

    async def _ask(self, router: str, replies: dict[str, str], found: "asyncio.Queue[Route | None]") -> None:
        """Ask a router until it returns a route, and put that into `found`. For each failed try, put None."""
        backoff = Backoff(timing.ROUTER_PAUSES_SECONDS)
        while True:
            async with contextlib.AsyncExitStack() as closing:
                channel = await closing.enter_async_context(self._to_router(router))
                try:
                    async with TimeLimit(timing.ROUTER_ANSWER_SECONDS * backoff.timeout_factor):
                        route = decode(await calls.route(channel)(router_pb2.RouteRequest(router=router)))
                    replies[router] = _KNOWS_NO_MASTER
                    if route.order:
                        if self._channel is None:  # keep it: a second TLS handshake costs more than all the rest
                            self._answered, self._channel = router, channel
                            closing.pop_all()
                        found.put_nowait(route)
                        return
                except grpc.aio.AioRpcError as e:
                    replies[router] = _KNOWS_NO_MASTER if info(e)[0] == "NO_MASTER" else reason(e)
                except TimeoutError:
                    replies[router] = NO_ANSWER
            found.put_nowait(None)
            await asyncio.sleep(backoff.failed())  # no event shows that a router is back

    def _in_turn(self) -> list[str]:
        """Return all routers, starting with the one that answered last."""
        known = list(dict.fromkeys((*self._given, *self.current.routers)))
        at = known.index(self._answered) if self._answered in known else 0
        return known[at:] + known[:at]

    async def _watch_one(self, router: str, channel: grpc.aio.Channel, timeout_factor: int) -> bool:
        """Watch a router until it fails, hangs or is outdated. Return whether it sent a usable route."""

        async def ask() -> None:
            # While heartbeats are late, a client that rarely writes gets the log index only here.
            answer = await calls.route(channel)(router_pb2.RouteRequest(stay=self.current.primary))
            self._on_route(replace(self.current, log_index=answer.log_index))

        def leave() -> None:
            if not silence.expired():
                silence.reschedule(0)

        def on_loss(second: str, its_channel: grpc.aio.Channel, route: router_pb2.Route) -> bool:
            if not self._take(decode(route)):
                return False
            self._answered, self._channel = second, its_channel
            leave()
            return True

        lookout = Lookout(router, self._tasks, self._to_router, self._until_linked, on_loss)
        loop, answered, leave_at = asyncio.get_running_loop(), False, math.inf
        if not self._term and router not in self._watched:
            self._watched.add(router)
            leave_at = loop.time()
        request = router_pb2.RouteRequest(stay=self.current.primary, heartbeats=True, router=router)
        with contextlib.suppress(grpc.aio.AioRpcError, TimeoutError):  # it is lost; the caller tries the next router
            async with TimeLimit(None) as silence:
                watchdog = Watchdog(
                    channel,
                    self._tasks,
                    ask,
                    leave,
                    pace.ROUTER_HEARTBEAT_SECONDS,
                    lambda: timing.ROUTER_ANSWER_SECONDS * (1 if answered else timeout_factor),
                    lambda: self.current.crowd_seconds,
                )
                watchdog.expect_heartbeats(True)
                with contextlib.closing(watchdog), contextlib.closing(lookout):
                    call = self._tasks.adopt(partial(calls.watch_route(channel), request))
                    while message := await next_route(call):
                        leaderless_until = min(leave_at, loop.time() + timing.LEADERLESS_SECONDS)
                        leave_at = math.inf if message.leader else leaderless_until
                        if not self._take(decode(message)) or loop.time() >= leave_at:
                            break
                        answered = True
                        lookout.note_route(message)
                        watchdog.note_message(message.heartbeat_ms / 1000)
        return answered

    def _take(self, route: Route) -> bool:
        """Use this route. Return False if it is outdated."""
        if not route.order:
            return True  # it names no master: keep the last route
        if route.leader:
            if route.term < self._term and not self._term_has_expired():
                return False
            self._term, self._lower_since = route.term, None
        self.current = route
        self._on_route(route)
        return True

    def _term_has_expired(self) -> bool:
        now = asyncio.get_running_loop().time()
        if self._lower_since is None:
            self._lower_since = now
        return now - self._lower_since >= timing.LOWER_TERM_SECONDS
