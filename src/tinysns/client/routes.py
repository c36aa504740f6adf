"""Ask the routers which masters exist and in which order to try them, and follow changes.

A client needs routers only to connect. If all of them are lost, it continues with the last route.

    connect        ask one router; if it fails or does not answer at once, ask the next one as well
    follow         watch one router; without changes it is silent, so ask it every 3 s to see whether it is alive
    lower terms    the router's route is outdated, so watch another router; if only lower terms arrive for 3 s, accept
                   them: it is a new cluster
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

import grpc

from tinysns.client import calls
from tinysns.client.errors import Unreachable
from tinysns.client.links import cancelled_from_outside, spread
from tinysns.client.reasons import NO_ANSWER, no_router_answers, reason
from tinysns.domain.addresses import check_address
from tinysns.rpc.channels import Opener
from tinysns.rpc.failures import info
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import router_pb2

_ANSWER_SECONDS = 1.0  # initially; doubled after each timeout
# Delay before one more router is asked. On the same network, a router answers in 5 ms. Each router that is asked counts
# this client in its load balancing, so ask few.
_HEDGE_SECONDS = 0.01
_FIRST_PAUSE_SECONDS = 0.02
_LONGEST_PAUSE_SECONDS = 0.5
_LOOK_SECONDS = 3.0  # between checks of the watched router; until then, a hang only delays changes of the route
_ACCEPT_LOWER_SECONDS = 3.0  # longer than masters and routers need to reconnect

_KNOWS_NO_MASTER = "it knows no master"


@dataclass(frozen=True, slots=True)
class Route:
    """The masters for a client, and the routers. Addresses are "address:port"."""

    order: tuple[str, ...] = ()  # the primary, then its backups
    leader: str = ""  # empty while there is none
    term: int = 0
    routers: tuple[str, ...] = ()
    policy: str = "available"  # or "balanced"
    dead: tuple[str, ...] = ()  # masters that most others have lost, and that are not back
    log_index: int = field(default=0, compare=False)  # the log has reached it

    @property
    def primary(self) -> str:
        """The master to try first; empty if there is none."""
        return self.order[0] if self.order else ""

    @property
    def follows_leader(self) -> bool:
        """Whether clients should use the leader, and not any master."""
        return bool(self.leader) and self.primary == self.leader and self.policy == "available"


class Routes:
    """The current route, as the routers report it.

    `on_change`: called with each new route.
    `on_log_index`: called with the log index that a router reports.
    `to_router`: opens a channel to a router.
    Raise BadAddress if one of `routers` is not a literal "address:port".
    """

    def __init__(
        self,
        routers: Sequence[str],
        tasks: Tasks,
        on_change: Callable[[Route], None],
        on_log_index: Callable[[int], None],
        to_router: Opener,
    ) -> None:
        for router in routers:
            check_address(router)
        self.current = Route()
        self._given = tuple(dict.fromkeys(routers))
        self._tasks = tasks
        self._on_change = on_change
        self._on_log_index = on_log_index
        self._to_router = to_router
        self._answered = ""  # the router that answered last
        self._term = 0  # of the last route with a leader that was accepted
        self._lower_since: float | None = None  # when the first lower term arrived after it

    async def find(self, deadline_seconds: float) -> None:
        """Ask the routers until one knows a master. Raise Unreachable at the deadline."""
        replies, found = dict.fromkeys(self._given, NO_ANSWER), asyncio.Queue[Route | None]()
        left, asking = self._in_turn(), list[asyncio.Task[None]]()
        try:
            async with asyncio.timeout(deadline_seconds):
                route = None
                while route is None:
                    if left:
                        router = left.pop(0)
                        asking.append(self._tasks.start(f"ask {router}", self._ask(router, replies, found)))
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(_HEDGE_SECONDS if left else None):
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
        """Follow changes of the route, on one router after the other, until cancelled."""
        pause_seconds, tried = _FIRST_PAUSE_SECONDS, set[str]()
        while True:
            router = next((router for router in self._in_turn() if router not in tried), "")
            if not router:
                await asyncio.sleep(spread(pause_seconds))  # back-off while no router answers
                pause_seconds = min(2 * pause_seconds, _LONGEST_PAUSE_SECONDS)
                tried.clear()
                continue
            if await self._watch_one(router):
                pause_seconds = _FIRST_PAUSE_SECONDS
                tried.clear()
            tried.add(router)

    async def _ask(self, router: str, replies: dict[str, str], found: "asyncio.Queue[Route | None]") -> None:
        """Ask a router until it returns a route, and put that into `found`. For each failed try, put None."""
        pause_seconds, answer_seconds = _FIRST_PAUSE_SECONDS, _ANSWER_SECONDS
        while True:
            async with self._to_router(router) as channel:
                try:
                    route = decode(await calls.route(channel)(router_pb2.RouteRequest(), timeout=answer_seconds))
                    replies[router] = _KNOWS_NO_MASTER
                    if route.order:
                        self._answered = router
                        found.put_nowait(route)
                        return
                except grpc.aio.AioRpcError as e:
                    replies[router] = _KNOWS_NO_MASTER if info(e)[0] == "NO_MASTER" else reason(e)
                    if e.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
                        answer_seconds *= 2  # the router may be far away, or busy
            found.put_nowait(None)
            await asyncio.sleep(spread(pause_seconds))  # back-off: no event shows that a router is back
            pause_seconds = min(2 * pause_seconds, _LONGEST_PAUSE_SECONDS)

    def _in_turn(self) -> list[str]:
        """Return all routers, starting with the one that answered last."""
        known = list(dict.fromkeys((*self._given, *self.current.routers)))
        at = known.index(self._answered) if self._answered in known else 0
        return known[at:] + known[:at]

    async def _watch_one(self, router: str) -> bool:
        """Watch a router until the stream ends. Return whether it sent a usable route."""
        answered = False
        async with self._to_router(router) as channel:
            call = calls.watch_route(channel)(router_pb2.RouteRequest(stay=self.current.primary))
            guard = self._tasks.start(f"look after {router}", self._look_after(channel, call))
            try:
                async for message in call:
                    if not self._take(decode(message)):
                        break
                    answered, self._answered = True, router
            except grpc.aio.AioRpcError:
                pass  # the router is lost; the caller tries the next one
            except asyncio.CancelledError:
                if cancelled_from_outside():
                    raise
            finally:
                guard.cancel()
        return answered

    async def _look_after(self, channel: grpc.aio.Channel, watch: grpc.aio.Call) -> None:
        """Cancel the Watch of a router that hangs.

        The replies also contain the log index. A client that rarely writes gets it only here, and needs it for
        `Command.since`.
        """
        while True:
            await asyncio.sleep(_LOOK_SECONDS)
            request = router_pb2.RouteRequest(stay=self.current.primary)
            try:
                self._on_log_index((await calls.route(channel)(request, timeout=_ANSWER_SECONDS)).log_index)
            except grpc.aio.AioRpcError as e:
                if e.code() is grpc.StatusCode.DEADLINE_EXCEEDED:  # other errors are replies, or end the Watch as well
                    watch.cancel()
                    return

    def _take(self, route: Route) -> bool:
        """Use this route. Return False if it is outdated."""
        if not route.order:
            return True  # it names no master: keep the last route
        if route.leader:
            if route.term < self._term and not self._term_has_expired():
                return False
            self._term, self._lower_since = route.term, None
        if route != self.current:
            self.current = route
            self._on_change(route)
        return True

    def _term_has_expired(self) -> bool:
        now = asyncio.get_running_loop().time()
        if self._lower_since is None:
            self._lower_since = now
        return now - self._lower_since >= _ACCEPT_LOWER_SECONDS


def decode(route: router_pb2.Route) -> Route:
    order = (route.primary, *route.backups) if route.primary else tuple(route.backups)
    policy = route.policy or "available"
    return Route(order, route.leader, route.term, tuple(route.routers), policy, tuple(route.dead), route.log_index)
