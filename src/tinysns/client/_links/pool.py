"""Open, keep and close the links of a client. picker.py chooses among them for each call.

homes.py says which links stay open. The pool opens further links when calls need them, and closes them when they
are idle. Each master goes through these states. link.py has those in capitals.

    not linked ---> CONNECTING ---> SERVING <---> FAILING
        ^               |              |             |
        +--- paused <--OVER <----------+-------------+

If a link is FAILING, the others send a health check. Once a master answers, all work leaves the links that are FAILING.
So nothing moves while all masters are slow, or have no quorum.
"""

import asyncio
import contextlib
import math
import random
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from enum import Enum, auto
from weakref import WeakSet

from tinysns.client._links import timing
from tinysns.client._links.homes import LINKS, Choice, Mover
from tinysns.client._links.link import Link, State
from tinysns.client._links.retry import Backoff, Work, turn_in_crowd
from tinysns.client._links.timeout import Timeout, in_crowd
from tinysns.client.errors import Definite
from tinysns.client.route import Route
from tinysns.client.waits import Waiting
from tinysns.domain import pace
from tinysns.rpc.channels import Opener, open_channel
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit


class Phase(Enum):
    """The state of all links together. It only moves down this list."""

    CALLS = auto()
    """The client has had no live timeline."""
    TIMELINES = auto()
    """Each link keeps a stream for timelines open, and the mover runs. A failover then needs no new calls."""
    CLOSED = auto()
    """No link opens, and all work fails."""


class Pool:
    """The links of a client.

    `try_seconds`: the shortest timeout.
    `to_master`: opens a channel to a master.
    `is_of_router`: whether this client serves course clients. It then keeps links to all masters.
    """

    def __init__(
        self, tasks: Tasks, try_seconds: float, to_master: Opener = open_channel, *, is_of_router: bool = False
    ) -> None:
        self.timeout = Timeout(try_seconds, lambda: asyncio.get_running_loop().time(), self._is_alone)
        self._tasks = tasks
        self._to_master = to_master
        self.is_of_router = is_of_router
        self._links: dict[str, Link] = {}
        self.links: Mapping[str, Link] = self._links
        """Those that are connected or connecting, by address."""
        self._backoffs = defaultdict[str, Backoff](lambda: Backoff(timing.DIAL_PAUSES_SECONDS))
        self._paused: dict[str, asyncio.TimerHandle] = {}  # masters that are not dialed until their timer ends
        self._serving_since = math.inf
        self._phase = Phase.CALLS
        self._why_closed = ""
        self._changed = asyncio.Event()
        self._dialed = asyncio.Event()  # unlike `_changed`, it does not wake a whole crowd in a failover
        self.choice = Choice()
        self.mover = Mover(self.choice, self.connected, self.homes)
        self.log_index = 0
        """Highest log index seen in routes and answers; 0 if none yet."""
        self.log_index_at_connect = 0
        """Where a timeline with `from_now` starts if it was created before the client connected."""
        self.resuming = WeakSet[Waiting]()
        """The waits of timelines that have lost their master, and have no message from the next one yet."""

    # -- called by the client ------------------------------------------------------------------------------------------

    def set_route(self, route: Route) -> None:
        """Use this route. End the links to masters that it reports as dead."""
        before = self.route
        self.choice.set_route(route)
        self.note_log_index(route.log_index)
        if route == before:
            return
        for address in self._backoffs.keys() - self.order:
            del self._backoffs[address]
        for address in self._paused.keys() & route.order:  # it may be back
            self._paused.pop(address).cancel()
        for address in sorted((set(route.dead) - set(before.dead)) & self._links.keys()):
            self._links[address].lose()
        for link in self.connected():
            link.pauses.hurry()
            if route.term != before.term:
                link.failed_at.clear()
            if link.address == before.leader != route.leader and link.is_busy:  # it may be cut off
                link.check_health()
        self.notify()

    async def connect(self, seconds: float) -> None:
        """Open the first links, and keep links from here on. Call this once, after the first `set_route`."""
        self.log_index_at_connect = self.log_index
        self._tasks.start("keep links", self._keep())
        await self.connect_to_wanted(seconds)

    async def connect_all(self) -> None:
        """Wait for all links that writes and reads need, with their spares. Raise Definite if the client is closed."""
        self.choice.has_written = self.choice.has_read = True
        while len(self.connected()) < min(LINKS, len(self.route.order)) or self.is_connecting() or self._lacks_links:
            self.raise_if_closed()
            for address in self.wanted():
                self._dial(address)
            await self.changed(self.timeout_in_crowd_seconds)

    def close(self, sentence: str) -> None:
        """End all links. `raise_if_closed` then raises Definite with this sentence."""
        self._phase = Phase.CLOSED
        self._why_closed = sentence
        for link in tuple(self._links.values()):
            link.close()
        self.notify()

    def note_log_index(self, log_index: int) -> None:
        """Record that the log has reached this index."""
        self.log_index = max(self.log_index, log_index)

    def note_timeline(self, link: Link) -> None:
        """Call this before a timeline opens.

        Only one master may count this client, because the sum of their counts sets the pace of all heartbeats.
        """
        link.is_counted = not any(one.is_counted and one.timelines for one in {*self._links.values()} - {link})
        if sum(one.timelines for one in self._links.values()) == pace.FEW_CLIENTS:
            self.notify()  # from this timeline on, `wanted` has all homes

    def expect_timelines(self) -> None:
        if self._phase is Phase.CALLS:
            self._phase = Phase.TIMELINES
            self._tasks.start("move timelines", self.mover.run())
            for link in self.connected():
                link.timeline_stream()

    # -- queries -------------------------------------------------------------------------------------------------------

    @property
    def route(self) -> Route:
        return self.choice.route

    @property
    def order(self) -> tuple[str, ...]:
        """The addresses of all masters, in the order in which to try them."""
        return self.choice.order

    def crowd_seconds(self) -> float:
        return self.route.crowd_seconds

    @property
    def timeout_in_crowd_seconds(self) -> float:
        return in_crowd(self.timeout.seconds, self.route.crowd_seconds)

    @property
    def problem(self) -> str:
        """The reason why no master serves; empty if one does."""
        if links := self.connected():
            return "" if self.in_state(State.SERVING) else links[0].problem
        named = ", ".join(self.order)
        return f"cannot connect to any master that the routers name: {named}" if named else "no master is known"

    @property
    def is_closed(self) -> bool:
        return self._phase is Phase.CLOSED

    def raise_if_closed(self) -> None:
        if self._phase is Phase.CLOSED:
            raise Definite(self._why_closed)

    def connected(self, only: Collection[str] = ()) -> list[Link]:
        """Return the links that are ready, in the order in which to try them. `only`: choose from these masters."""
        return [link for a in self.choice.among(only) if (link := self._links.get(a)) and link.ready]

    def homes(self, work: Work | None = None) -> list[Link]:
        """Return the links to homes that serve, in the order of this client. `work`: only those that take it."""
        links = (link for address in self.choice.homes if (link := self._links.get(address)))
        return [link for link in links if (link.takes(work) if work else link.state is State.SERVING)]

    def in_state(self, state: State) -> list[Link]:
        return [link for link in self._links.values() if link.state is state]

    def serving_since(self, only: Collection[str] = ()) -> float:
        """Return since when some master, or one of `only`, has always served this client; infinity in an outage."""
        if only:
            return min((link.serving_since for link in self.connected(only)), default=math.inf)
        return self._serving_since

    def is_connecting(self, only: Collection[str] = ()) -> bool:
        """Return whether a link has begun to connect within the last timeout."""
        since = asyncio.get_running_loop().time() - self.timeout_in_crowd_seconds
        links = (self._links.get(address) for address in self.choice.among(only))
        return any(link and not link.ready and link.used_at > since for link in links)

    def wanted(self) -> list[str]:
        """Return the masters to keep links to, the most important one first."""
        if self.is_of_router:
            return [address for address in self.route.order if address not in self._paused]
        links = self._links.values()
        max_homes = len(self.order) if sum(link.timelines for link in links) > pace.FEW_CLIENTS else LINKS
        in_use = [link.address for link in links if link.is_busy]
        return self.choice.wanted(self._links, in_use, self._paused, max_homes)

    @property
    def _lacks_links(self) -> bool:
        return any(address not in self._links for address in self.wanted())

    def _is_alone(self, address: str) -> bool:
        return all(link.address == address for link in self.in_state(State.SERVING))

    async def changed(self, seconds: float | None) -> None:
        """Wait for the next change of the route or of a link, but not longer than `seconds`."""
        # Not wait_for: in Python 3.11, it loses a cancellation that arrives in the same turn of the loop as the change.
        with contextlib.suppress(TimeoutError):
            async with TimeLimit(seconds):
                await self._changed.wait()

    async def until_linked(self, address: str) -> None:
        """Return once the client has a link to this master."""
        while address not in self._links:
            self._dialed.clear()
            await self._dialed.wait()

    # -- opening and closing -------------------------------------------------------------------------------------------

    def dial_another(self, only: Collection[str] = ()) -> None:
        """Connect to one more master, because the connected ones do not help. Do nothing while a new link connects."""
        if not self.is_connecting(only):
            free = [a for a in only or self.order if a in self.order and a not in self._links and a not in self._paused]
            for address in sorted(free, key=lambda address: address in self.route.dead)[:1]:
                self._dial(address)

    def dial_for_reads(self) -> None:
        """Connect to a random master of `Choice.read_from` that has no link."""
        if free := [a for a in self.choice.read_from if a not in self._links and a not in self._paused]:
            self._dial(random.choice(free))

    async def connect_to_wanted(self, seconds: float) -> None:
        """Wait up to `seconds` for the preferred master. Otherwise, the first calls go to the fastest one."""
        if wanted := self.wanted():
            for address in wanted:
                self._dial(address)
            await self.connect_to(wanted[:1], seconds)

    async def connect_to(self, addresses: Sequence[str], seconds: float) -> None:
        """Wait up to `seconds` for these masters. Once any master is connected, wait only for a moment."""
        for address in addresses:
            self._dial(address)
        loop, is_shortened = asyncio.get_running_loop(), False
        with contextlib.suppress(TimeoutError):
            async with TimeLimit(seconds) as limit:
                while not self.connected() or any(not self._links[a].ready for a in self._links.keys() & addresses):
                    if not is_shortened and self.connected():
                        is_shortened = True
                        moment_seconds = in_crowd(timing.PREFERRED_MASTER_SECONDS, self.route.crowd_seconds)
                        limit.reschedule(loop.time() + min(moment_seconds, seconds))
                    await self.changed(None)

    async def _keep(self) -> None:
        while True:
            if self._lacks_links:
                await self._wait_for_turn()
                for address in self.wanted():
                    self._dial(address)
            self._close_idle()
            has_more = len(self._links) > max(LINKS, len(self.wanted())) and not self.is_of_router
            await self.changed(timing.IDLE_LINK_SECONDS if has_more else None)

    async def _wait_for_turn(self) -> None:
        """Let a failover end first: a new connection costs more than the move of a timeline."""
        with contextlib.suppress(TimeoutError):
            async with TimeLimit(pace.MAX_CROWD_SECONDS):
                while True:
                    await asyncio.sleep(pace.FAILOVER_SECONDS + turn_in_crowd(self.route.crowd_seconds))
                    # The traceback of an error can keep a wait in this weak set after its end.
                    if not any(waiting.has_begun for waiting in self.resuming):
                        return

    def _close_idle(self) -> None:
        wanted = self.wanted()
        if sum(link.state is State.SERVING for link in self.connected(wanted)) >= LINKS:
            since = asyncio.get_running_loop().time() - timing.IDLE_LINK_SECONDS
            for link in tuple(self._links.values()):
                if link.address not in wanted and not link.is_busy and link.used_at <= since:
                    link.lose()

    def _dial(self, address: str) -> None:
        """Open a link, unless there is one or the last one has just failed."""
        if self._phase is not Phase.CLOSED and address not in self._links and address not in self._paused:
            self._links[address] = Link(address, self._to_master(address), self._tasks, self)
            self._dialed.set()

    # -- called by the links -------------------------------------------------------------------------------------------

    def on_health_check_passed(self) -> None:
        for link in self.in_state(State.FAILING):
            link.evict()

    def on_state(self, link: Link) -> None:
        if link.state is State.OVER:
            del self._links[link.address]
            backoff = self._backoffs[link.address]
            if link.has_worked:
                backoff.succeeded()
            seconds = backoff.failed(self.route.crowd_seconds)
            self._paused[link.address] = asyncio.get_running_loop().call_later(seconds, self._end_pause, link.address)
        elif link.state is State.SERVING:
            if link.address in self.choice.homes:
                self.choice.are_homes_silent = False
            if self._phase is Phase.TIMELINES:
                link.timeline_stream()
        self._serving_since = min(self._serving_since, link.serving_since) if self.in_state(State.SERVING) else math.inf
        self._look_for_way_out()
        self.notify()

    def notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
        self.mover.wake()

    def _look_for_way_out(self) -> None:
        """Look for a master that answers, if work waits on a link that is FAILING."""
        if any(link.is_busy for link in self.in_state(State.FAILING)):
            serving = self.in_state(State.SERVING)
            for link in serving:
                link.check_health()
            if not serving:
                self.dial_another()

    def _end_pause(self, address: str) -> None:
        del self._paused[address]
        self.notify()
