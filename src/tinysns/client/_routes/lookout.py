"""Learn from a second router that the host of the first one is lost.

A crowd has rare heartbeats, and learns of a lost host from its router (domain/pace.py). No router can report the loss
of its own host. So a client with a link to the master there also keeps one call open at another router, the *lookout*.

A few clients need a lookout only while that master leads: if its host is cut off, it still sends them heartbeats.

That call is silent until the master hangs, so it adds nothing to idle traffic or to other failovers. It needs no
heartbeats: the first router reports the loss of the lookout's host.

A new client in a crowd opens that call within 30 s. If the host is lost earlier, no router warns that client.

A move to another router would not do: a client can have timelines on all hosts.
"""

import asyncio
import contextlib
import random
from collections.abc import Awaitable, Callable
from functools import partial

import grpc

from tinysns.client._links import timing
from tinysns.client._links.retry import Backoff, turn_in_crowd
from tinysns.domain import pace
from tinysns.rpc import calls
from tinysns.rpc.channels import Opener
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit
from tinysns.wire.v1.router_pb2 import Route, RouteRequest


class Lookout:
    """Watches the host of the router at `first`, until `close`.

    `until_linked`: returns once the client has a link to this master.
    `on_loss`: gets the second router, its channel and its route. If it returns True, it has taken over the channel.
    """

    def __init__(
        self,
        first: str,
        tasks: Tasks,
        to_router: Opener,
        until_linked: Callable[[str], Awaitable[None]],
        on_loss: Callable[[str, grpc.aio.Channel, Route], bool],
    ) -> None:
        self._first, self._tasks, self._to_router = first, tasks, to_router
        self._until_linked, self._on_loss = until_linked, on_loss
        self._route = Route()  # of the first router
        self._second_master = ""  # on the host of the second router, once that has answered
        self._task: asyncio.Task[None] | None = None

    def note_route(self, route: Route) -> None:
        """Record a message of the first router."""
        if not route.local_master:
            return
        self._route = route
        is_needed = (route.clients > pace.FEW_CLIENTS or route.leader == route.local_master) and len(route.routers) > 1
        if not is_needed or self._second_master in route.dead:
            self.close()
        if is_needed and self._task is None:
            self._task = self._tasks.start("watch the router's host", self._run())

    def close(self) -> None:
        if self._task is not None:
            self._task.cancel()
        self._task = None
        self._second_master = ""

    async def _run(self) -> None:
        backoff = Backoff(timing.LOOKOUT_PAUSES_SECONDS)
        while True:
            await self._until_linked(self._route.local_master)
            await asyncio.sleep(turn_in_crowd(pace.crowd_seconds(self._route.clients)))
            others = [router for router in self._route.routers if router != self._first]
            random.shuffle(others)
            for router in others:
                if await self._wait_for_loss(router):
                    return
                if self._second_master:  # all clients of that router have lost it at once, so they take turns again
                    self._second_master = ""
                    backoff.succeeded()
                    break
            await asyncio.sleep(backoff.failed())

    async def _wait_for_loss(self, router: str) -> bool:
        """Return True once `on_loss` has taken over, and False if this router cannot serve as the lookout."""
        master = self._route.local_master
        request = RouteRequest(stay=self._route.primary, router=router, only_loss_of=master)
        async with contextlib.AsyncExitStack() as closing:
            channel = await closing.enter_async_context(self._to_router(router))
            call = self._tasks.adopt(partial(calls.watch_route(channel), request))
            with contextlib.suppress(grpc.aio.AioRpcError, TimeoutError):  # the caller tries the next router
                async with TimeLimit(timing.MAX_ANSWER_SECONDS) as first_answer:
                    while route := await next_route(call):
                        first_answer.reschedule(None)
                        if route.local_master in (master, *self._route.dead):  # `first` can have several addresses
                            break
                        self._second_master = route.local_master
                        if master in route.dead and self._on_loss(router, channel, route):
                            call.cancel()
                            closing.pop_all()
                            return True
        return False


async def next_route(call: "grpc.aio.UnaryStreamCall[RouteRequest, Route]") -> Route | None:
    """Return None at the end of the call. A call that is left during `async for` would form a cycle."""
    route = await call.read()
    return route if isinstance(route, Route) else None
