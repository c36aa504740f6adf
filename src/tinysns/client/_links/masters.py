"""Keep links to a few masters, and choose the link for each call.

choosing.py says which links stay open. Further links are opened when calls need them, and closed when they are idle.
"""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Collection, Sequence
from weakref import WeakSet

from tinysns.client._links import spreading, timing
from tinysns.client._links.backoff import Backoff, turn_in_crowd
from tinysns.client._links.choosing import LINKS, Choice
from tinysns.client._links.link import Link, State
from tinysns.client._links.routes import Route
from tinysns.client._links.watchdog import answer_seconds
from tinysns.client.errors import Definite
from tinysns.client.waits import Waiting
from tinysns.domain import pace
from tinysns.rpc.channels import Opener, open_channel
from tinysns.runtime.tasks import Tasks


class Masters:
    """The links of a client.

    `answer_seconds`: how long a master may take to connect, or to answer a health check.
    `to_master`: opens a channel to a master.
    `keeps_all`: keep links to all masters, as routers do.
    """

    def __init__(
        self, tasks: Tasks, answer_seconds: float, to_master: Opener = open_channel, *, keeps_all: bool = False
    ) -> None:
        self._tasks, self._answer_seconds, self._to_master = tasks, answer_seconds, to_master
        self._keeps_all = keeps_all
        self._links: dict[str, Link] = {}  # connected or connecting
        self._backoffs = defaultdict[str, Backoff](lambda: Backoff(timing.DIAL_PAUSES_SECONDS))
        self._paused: dict[str, asyncio.TimerHandle] = {}  # masters that are not dialed until their timer ends
        self._reads_timelines = False
        self._are_homes_silent = False  # a read has waited in vain, and no home has connected since
        self._changed = asyncio.Event()
        self._left = ""
        self._choice = Choice()
        self._mover = spreading.Mover(self._choice, self.connected, self._homes)
        self.log_index = 0
        """Highest log index seen in routes and answers; 0 if none yet."""
        self.resuming = WeakSet[Waiting]()
        """The waits of timelines that have lost their master, and have no message from the next one yet."""

    def set_route(self, route: Route) -> None:
        """Use this route. End the links to masters that it reports as dead."""
        before = self.route
        self._choice.set_route(route)
        self.note_log_index(route.log_index)
        if route == before:
            return
        for address in self._backoffs.keys() - self.order:
            del self._backoffs[address]
        for address in self._paused.keys() & route.order:  # it may be back
            self._paused.pop(address).cancel()
        for address in (set(route.dead) - set(before.dead)) & self._links.keys():
            self._links[address].lose()
        self._notify()

    def close(self, sentence: str) -> None:
        """Make pending and later calls of `pick` raise Definite with this sentence, and end all links."""
        self._left = sentence
        for link in tuple(self._links.values()):
            link.close()
        self._notify()

    def note_log_index(self, log_index: int) -> None:
        """Record that the log has reached this index."""
        self.log_index = max(self.log_index, log_index)

    @property
    def route(self) -> Route:
        return self._choice.route

    @property
    def order(self) -> tuple[str, ...]:
        """The addresses of all masters, in the order in which to try them."""
        return self._choice.order

    @property
    def leader(self) -> Link | None:
        """The link to the leader, if the link is ready and the policy sends clients to the leader."""
        link = self._links.get(self.route.leader) if self.route.follows_leader else None
        return link if link and link.ready else None

    def connected(self, only: Collection[str] = ()) -> list[Link]:
        """Return the links that are ready, in the order in which to try them. `only`: choose from these masters."""
        return [link for a in self._choice.among(only) if (link := self._links.get(a)) and link.ready]

    @property
    def problem(self) -> str:
        """The reason why no master can be reached; empty if one can."""
        if self.connected():
            return ""
        named = ", ".join(self.order)
        return f"cannot connect to any master that the routers name: {named}" if named else "no master is known"

    async def pick(self, avoid: Collection[Link] = ()) -> Link:
        """Return the link for a write: the first that is ready, if possible not in `avoid`. Wait for one."""
        if not self._choice.writes:
            self._choice.writes = True
            self._notify()
            if self.route.readers:
                await self._connect_to_wanted(self._answer_seconds)
        return (await self._candidates(avoid, ()))[0]

    async def pick_for_read(self, avoid: Collection[Link] = ()) -> Link:
        """Return the link for a page or list. Wait while no master is connected."""
        if homes := await self._reach_homes(avoid):
            return min(homes, key=lambda link: len(link.calls))
        return (await self._candidates(avoid, ()))[0]

    async def pick_for_timeline(self, avoid: Collection[Link] = (), only: Collection[str] = ()) -> Link:
        """Return the link for a timeline. Wait while no master is connected."""
        if not only and (homes := await self._reach_homes(avoid)):
            if avoid:
                self._mover.wake()
            else:
                await self._connect_to_more_homes()
            if homes := self._homes(avoid):
                return spreading.least_used(homes)
        link = (await self._candidates(avoid, only))[0]
        self._mover.wake()
        return link

    def note_timeline(self, link: Link) -> None:
        """Call this before a timeline opens. A client that several masters count would slow down all heartbeats."""
        link.is_counted = not any(one.is_counted and one.timelines for one in {*self._links.values()} - {link})
        if sum(one.timelines for one in self._links.values()) == pace.FEW_CLIENTS:
            self._notify()  # from this timeline on, `_wanted` has all homes

    def expect_timelines(self) -> None:
        """Keep a stream for timelines open on each link. After a failover, a crowd then needs no new calls."""
        if not self._reads_timelines:
            self._reads_timelines = True
            self._tasks.start("move timelines", self._mover.run())
            for link in self.connected():
                link.timeline_stream()

    def dial_another(self, only: Collection[str] = ()) -> None:
        """Connect to one more master, because the connected ones do not help. Do nothing while a new link connects."""
        if not self._is_connecting(only):
            free = [a for a in only or self.order if a in self.order and a not in self._links and a not in self._paused]
            for address in sorted(free, key=lambda address: address in self.route.dead)[:1]:
                self._dial(address)

    async def changed(self, seconds: float | None) -> None:
        """Wait for the next change of the route or of a link, but not longer than `seconds`."""
        # Not wait_for: in Python 3.11, it loses a cancellation that arrives in the same turn of the loop as the change.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._changed.wait()

    async def until_linked(self, address: str) -> None:
        """Return once the client has a link to this master."""
        while address not in self._links:
            await self.changed(None)

    async def _candidates(self, avoid: Collection[Link], only: Collection[str]) -> list[Link]:
        while True:
            if self._left:
                raise Definite(self._left)
            if links := self.connected(only):
                return [link for link in links if link not in avoid] or links
            self.dial_another(only)
            await self.changed(self._timeout_seconds)

    async def _reach_homes(self, avoid: Collection[Link]) -> list[Link]:
        """Return `_homes`. If there are none, connect to another one, but wait only once for silent ones."""
        choice = self._choice
        if not choice.reads:
            choice.reads = True
            self._notify()
        if choice.homes and not self._are_homes_silent and not self._homes(avoid):
            try:
                async with asyncio.timeout(self._timeout_seconds):
                    while choice.homes and not self._homes(avoid):
                        self.dial_another(choice.homes)
                        if not self._is_connecting(choice.homes):
                            break
                        await self.changed(None)
            except TimeoutError:
                self._are_homes_silent = True
        return self._homes(avoid)

    async def _connect_to_more_homes(self) -> None:
        """Wait once for each wanted master, while all homes carry timelines. Else it gets its share only by moves."""
        tried = set[str]()
        # Timelines that open during a wait can make the client want more homes.
        while all(link.movable for link in self._homes()) and not tried.issuperset(wanted := self._wanted()):
            tried.update(wanted)
            await self._connect_to(wanted, self._answer_seconds)

    def _homes(self, avoid: Collection[Link] = ()) -> list[Link]:
        """Return the links to homes that are ready, in the order of this client."""
        return [link for a in self._choice.homes if (link := self._links.get(a)) and link.ready and link not in avoid]

    def _is_connecting(self, only: Collection[str]) -> bool:
        since = asyncio.get_running_loop().time() - self._timeout_seconds
        links = (self._links.get(address) for address in self._choice.among(only))
        return any(link and not link.ready and link.used_at > since for link in links)

    @property
    def _timeout_seconds(self) -> float:
        return answer_seconds(self._answer_seconds, self.route.crowd_seconds)

    async def connect(self, seconds: float) -> None:
        """Open the first links, and keep links from here on. Call this once, after the first `set_route`."""
        self._tasks.start("keep links", self._keep())
        await self._connect_to_wanted(seconds)

    async def connect_all(self) -> None:
        """Wait for all links that writes and reads need, with their spares. Raise Definite if the client is closed."""
        self._choice.writes = self._choice.reads = True
        while len(self.connected()) < min(LINKS, len(self.route.order)) or self._is_connecting(()) or self._lacks_links:
            if self._left:
                raise Definite(self._left)
            for address in self._wanted():
                self._dial(address)
            await self.changed(self._timeout_seconds)

    @property
    def _lacks_links(self) -> bool:
        return any(address not in self._links for address in self._wanted())

    async def _connect_to_wanted(self, seconds: float) -> None:
        """Wait up to `seconds` for the preferred master. Otherwise, the first calls go to the fastest one."""
        if wanted := self._wanted():
            for address in wanted:
                self._dial(address)
            await self._connect_to(wanted[:1], seconds)

    async def _connect_to(self, addresses: Sequence[str], seconds: float) -> None:
        """Wait up to `seconds` for these masters. Once any master is connected, wait only for a moment."""
        for address in addresses:
            self._dial(address)
        loop, is_shortened = asyncio.get_running_loop(), False
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds) as limit:
                while not self.connected() or any(not self._links[a].ready for a in self._links.keys() & addresses):
                    if not is_shortened and self.connected():
                        is_shortened = True
                        moment_seconds = answer_seconds(timing.PREFERRED_MASTER_SECONDS, self.route.crowd_seconds)
                        limit.reschedule(loop.time() + min(moment_seconds, seconds))
                    await self.changed(None)

    async def _keep(self) -> None:
        while True:
            if self._lacks_links:
                await self._wait_for_turn()
                for address in self._wanted():
                    self._dial(address)
            self._close_idle()
            has_more = len(self._links) > max(LINKS, len(self._wanted())) and not self._keeps_all
            await self.changed(timing.IDLE_LINK_SECONDS if has_more else None)

    async def _wait_for_turn(self) -> None:
        """Let a failover end first: a new connection costs more than the move of a timeline."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(pace.MAX_CROWD_SECONDS):
                while True:
                    await asyncio.sleep(timing.FAILOVER_SECONDS + turn_in_crowd(self.route.crowd_seconds))
                    if not any(waiting.has_begun for waiting in self.resuming):  # an error can keep one that has ended
                        return

    def _wanted(self) -> list[str]:
        if self._keeps_all:
            return [address for address in self.route.order if address not in self._paused]
        links = self._links.values()
        homes = len(self.order) if sum(link.timelines for link in links) > pace.FEW_CLIENTS else LINKS
        return self._choice.wanted(self._links, [link.address for link in links if link.is_busy], self._paused, homes)

    def _close_idle(self) -> None:
        wanted = self._wanted()
        if len(self.connected(wanted)) >= LINKS:
            since = asyncio.get_running_loop().time() - timing.IDLE_LINK_SECONDS
            for link in tuple(self._links.values()):
                if link.address not in wanted and not link.is_busy and link.used_at <= since:
                    link.lose()

    def _dial(self, address: str) -> None:
        """Open a link, unless there is one or the last one has just failed."""
        if not self._left and address not in self._links and address not in self._paused:
            self._links[address] = Link(
                address,
                self._to_master(address),
                self._tasks,
                self._link_changed,
                self._answer_seconds,
                lambda: self.route.crowd_seconds,
                self._backoffs[address].timeout_factor,
            )

    def _link_changed(self, link: Link) -> None:
        if link.state is State.OVER:
            del self._links[link.address]
            backoff = self._backoffs[link.address]
            if link.has_worked:
                backoff.succeeded()
            seconds = backoff.failed(self.route.crowd_seconds)
            self._paused[link.address] = asyncio.get_running_loop().call_later(seconds, self._end_pause, link.address)
        else:
            self._are_homes_silent &= link.address not in self._choice.homes
            if self._reads_timelines:
                link.timeline_stream()
        self._notify()

    def _end_pause(self, address: str) -> None:
        del self._paused[address]
        self._notify()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
        self._mover.wake()
