"""Keep links to a few masters, and choose the link for each call.

choosing.py says which links stay open. Further links are opened when calls need them, and closed when they are idle.

Each master goes through these states. link.py has those in capitals.

    not linked ---> CONNECTING ---> SERVING <---> FAILING
        ^               |              |             |
        +--- paused <--OVER <----------+-------------+

If a link is FAILING, the others send a probe. Once a master answers, all work leaves the links that are FAILING. So
nothing moves while all masters are slow, or have no quorum. Work that no link takes waits in a queue, without a timer.
"""

import asyncio
import contextlib
from collections import OrderedDict, defaultdict
from collections.abc import Collection, Sequence
from enum import Enum, auto
from weakref import WeakSet, WeakValueDictionary

from tinysns.client._links import spreading, timing
from tinysns.client._links.backoff import Backoff, turn_in_crowd
from tinysns.client._links.choosing import LINKS, Choice
from tinysns.client._links.link import Link, State
from tinysns.client._links.pauses import Work
from tinysns.client._links.resends import Resends
from tinysns.client._links.routes import Route
from tinysns.client._links.timeout import Timeout, in_crowd
from tinysns.client.errors import Definite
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
    """Each link keeps a stream for timelines open, and spreading.py runs. A failover then needs no new calls."""
    CLOSED = auto()
    """No link opens, and all work fails."""


class Homes(Enum):
    """What a read does while no home (choosing.py) takes it."""

    AWAITED = auto()
    """It waits for a home to connect, for one timeout."""
    SILENT = auto()
    """It goes to another master at once: an earlier read has waited in vain, and no home has connected since."""


class Masters:
    """The links of a client.

    `try_seconds`: the floor of the timeout.
    `to_master`: opens a channel to a master.
    `keeps_all`: keep links to all masters, as routers do.
    """

    def __init__(
        self, tasks: Tasks, try_seconds: float, to_master: Opener = open_channel, *, keeps_all: bool = False
    ) -> None:
        self.timeout = Timeout(try_seconds, lambda: asyncio.get_running_loop().time(), self._is_alone)
        self._tasks = tasks
        self._to_master = to_master
        self._keeps_all = keeps_all
        self._links: dict[str, Link] = {}  # connected or connecting
        self._backoffs = defaultdict[str, Backoff](lambda: Backoff(timing.DIAL_PAUSES_SECONDS))
        self._paused: dict[str, asyncio.TimerHandle] = {}  # masters that are not dialed until their timer ends
        self._phase = Phase.CALLS
        self._homes_state = Homes.AWAITED
        self._why_closed = ""
        self._changed = asyncio.Event()
        self._dialed = asyncio.Event()  # unlike `_changed`, it does not wake a whole crowd in a failover
        self._queues = WeakValueDictionary[tuple[Work, frozenset[str]], OrderedDict[asyncio.Event, None]]()
        self._choice = Choice()
        self._mover = spreading.Mover(self._choice, self.connected, self._homes)
        self.resends = Resends()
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
        for link in self.connected():
            link.pauses.hurry()
            if route.term != before.term:
                link.failed_at.clear()
            if link.address == before.leader != route.leader and link.is_busy:  # it may be cut off
                link.probe()
        self.notify()

    def close(self, sentence: str) -> None:
        """Make pending and later waits for a link raise Definite with this sentence, and end all links."""
        self._phase = Phase.CLOSED
        self._why_closed = sentence
        self.resends.close()
        for link in tuple(self._links.values()):
            link.close()
        self.notify()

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

    def crowd_seconds(self) -> float:
        return self.route.crowd_seconds

    def connected(self, only: Collection[str] = ()) -> list[Link]:
        """Return the links that are ready, in the order in which to try them. `only`: choose from these masters."""
        return [link for a in self._choice.among(only) if (link := self._links.get(a)) and link.ready]

    @property
    def problem(self) -> str:
        """The reason why no master serves; empty if one does."""
        if links := self.connected():
            return "" if self._in_state(State.SERVING) else links[0].problem
        named = ", ".join(self.order)
        return f"cannot connect to any master that the routers name: {named}" if named else "no master is known"

    def link_for_writes(self, current: Link | None) -> Link | None:
        """Return the link for a session that has used `current`, or None if it must wait in `pick_for_writes`."""
        if not self._choice.writes or self._phase is Phase.CLOSED or self._is_overloaded(Work.WRITE):
            return None
        route = self.route
        leader = self._links.get(route.leader) if route.follows_leader else None  # a standby would have to forward
        for link in (leader, current):
            if link is None or link.address in route.dead:
                continue
            if link.takes(Work.WRITE) and not link.avoided_until(Work.WRITE):
                return link
        return self._best(Work.WRITE)

    async def pick_for_writes(self, waiting: Waiting) -> Link:
        if not self._choice.writes:
            self._choice.writes = True
            self.notify()
            if self.route.readers:
                await self._connect_to_wanted(self.timeout.seconds)
        return await self._wait_for_link(Work.WRITE, waiting)

    async def pick_for_resending(self) -> Link:
        """Return the link for abandoned writes (resends.py). They join no queue, so a new call there still probes."""
        while (link := self.link_for_writes(None)) is None:
            is_overloaded = self._is_overloaded(Work.WRITE)
            was_connecting = self._is_connecting(())
            if not is_overloaded:
                self._dial_another()
            needs_timer = is_overloaded or was_connecting or self._is_connecting(())  # they can end without an event
            await self.changed(self._timeout_seconds if needs_timer else None)
        return link

    async def pick_for_read(self, work: Work, waiting: Waiting) -> Link:
        await self._reach_homes(work)
        other = await self._wait_for_link(work, waiting)
        homes = self._homes(work)
        return min(homes, key=lambda link: (link.avoided_until(work), len(link.calls)), default=other)

    async def pick_for_timeline(self, waiting: Waiting, only: Collection[str] = ()) -> Link:
        if only:
            return await self._wait_for_link(Work.TIMELINE, waiting, only)
        await self._reach_homes(Work.TIMELINE)
        if self._homes(Work.TIMELINE) and waiting not in self.resuming:
            await self._connect_to_more_homes()
        other = await self._wait_for_link(Work.TIMELINE, waiting)
        self._mover.wake()
        homes = self._homes(Work.TIMELINE)
        return spreading.least_used(homes) if homes else other

    def note_timeline(self, link: Link) -> None:
        """Call this before a timeline opens. A client that several masters count would slow down all heartbeats."""
        link.is_counted = not any(one.is_counted and one.timelines for one in {*self._links.values()} - {link})
        if sum(one.timelines for one in self._links.values()) == pace.FEW_CLIENTS:
            self.notify()  # from this timeline on, `_wanted` has all homes

    def expect_timelines(self) -> None:
        if self._phase is Phase.CALLS:
            self._phase = Phase.TIMELINES
            self._tasks.start("move timelines", self._mover.run())
            for link in self.connected():
                link.timeline_stream()

    def _dial_another(self, only: Collection[str] = ()) -> None:
        """Connect to one more master, because the connected ones do not help. Do nothing while a new link connects."""
        if not self._is_connecting(only):
            free = [a for a in only or self.order if a in self.order and a not in self._links and a not in self._paused]
            for address in sorted(free, key=lambda address: address in self.route.dead)[:1]:
                self._dial(address)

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

    def _best(self, work: Work, only: Collection[str] = ()) -> Link | None:
        """Return the first link that takes this work. Links that have failed it come last, and take turns."""
        if self._is_overloaded(work, only):
            return None
        links = (link for link in self.connected(only) if link.takes(work))
        return min(links, key=lambda link: (link.address in self.route.dead, link.avoided_until(work)), default=None)

    async def _wait_for_link(self, work: Work, waiting: Waiting, only: Collection[str] = ()) -> Link:
        """Return `_best`, once there is one. Only the first caller in a queue wakes up for changes."""
        if link := self._best(work, only):
            return link
        waiting.reason = waiting.reason or next((link.problem for link in self.connected(only)), "")
        queue = self._queues.setdefault((work, frozenset(only)), OrderedDict())
        if not queue:  # the pauses of a crowd are longer than the deadline of a call
            for failing in self._in_state(State.FAILING):
                failing.probe()
        woken = asyncio.Event()
        try:
            while (link := self._best(work, only)) is None:
                self._raise_if_closed()
                queue[woken] = None
                if next(iter(queue)) is woken:
                    if not self._is_overloaded(work, only):
                        self._dial_another(only)
                    await self.changed(self._timeout_seconds)
                else:
                    woken.clear()
                    await woken.wait()
            return link
        finally:
            queue.pop(woken, None)
            # All go on at once. A lock would pass one in each turn of the loop, which takes long in a busy program.
            while queue and (link or self._phase is Phase.CLOSED):
                queue.popitem(last=False)[0].set()
            if queue:
                next(iter(queue)).set()

    def _raise_if_closed(self) -> None:
        if self._phase is Phase.CLOSED:
            raise Definite(self._why_closed)

    def _is_overloaded(self, work: Work, only: Collection[str] = ()) -> bool:
        for link in self._links.values():
            if link.pauses.asked and work in link.pauses.asked and (not only or link.address in only):
                return True
        return False

    def _in_state(self, state: State) -> list[Link]:
        return [link for link in self._links.values() if link.state is state]

    def _is_alone(self, address: str) -> bool:
        return all(link.address == address for link in self._in_state(State.SERVING))

    async def _reach_homes(self, work: Work) -> None:
        """Connect to another home, if none takes this work."""
        choice = self._choice
        if not choice.reads:
            choice.reads = True
            self.notify()
        if choice.homes and self._homes_state is Homes.AWAITED and not self._homes(work):
            try:
                async with TimeLimit(self._timeout_seconds):
                    while choice.homes and not self._homes(work) and not self._is_overloaded(work):
                        self._dial_another(choice.homes)
                        if not self._is_connecting(choice.homes):
                            break
                        await self.changed(None)
            except TimeoutError:
                self._homes_state = Homes.SILENT

    async def _connect_to_more_homes(self) -> None:
        """Wait once for each wanted master, while all homes carry timelines. Else it gets its share only by moves."""
        tried = set[str]()
        # Timelines that open during a wait can make the client want more homes.
        while all(link.movable for link in self._homes()) and not tried.issuperset(wanted := self._wanted()):
            tried.update(wanted)
            await self._connect_to(wanted, self.timeout.seconds)

    def _homes(self, work: Work | None = None) -> list[Link]:
        """Return the links to homes that serve, in the order of this client. `work`: only those that take it."""
        links = (link for address in self._choice.homes if (link := self._links.get(address)))
        return [link for link in links if (link.takes(work) if work else link.state is State.SERVING)]

    def _is_connecting(self, only: Collection[str]) -> bool:
        since = asyncio.get_running_loop().time() - self._timeout_seconds
        links = (self._links.get(address) for address in self._choice.among(only))
        return any(link and not link.ready and link.used_at > since for link in links)

    @property
    def _timeout_seconds(self) -> float:
        return in_crowd(self.timeout.seconds, self.route.crowd_seconds)

    async def connect(self, seconds: float) -> None:
        """Open the first links, and keep links from here on. Call this once, after the first `set_route`."""
        self._tasks.start("keep links", self._keep())
        await self._connect_to_wanted(seconds)

    async def connect_all(self) -> None:
        """Wait for all links that writes and reads need, with their spares. Raise Definite if the client is closed."""
        self._choice.writes = self._choice.reads = True
        while len(self.connected()) < min(LINKS, len(self.route.order)) or self._is_connecting(()) or self._lacks_links:
            self._raise_if_closed()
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
                for address in self._wanted():
                    self._dial(address)
            self._close_idle()
            has_more = len(self._links) > max(LINKS, len(self._wanted())) and not self._keeps_all
            await self.changed(timing.IDLE_LINK_SECONDS if has_more else None)

    async def _wait_for_turn(self) -> None:
        """Let a failover end first: a new connection costs more than the move of a timeline."""
        with contextlib.suppress(TimeoutError):
            async with TimeLimit(pace.MAX_CROWD_SECONDS):
                while True:
                    await asyncio.sleep(pace.FAILOVER_SECONDS + turn_in_crowd(self.route.crowd_seconds))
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

    def on_probe_answered(self) -> None:
        for link in self._in_state(State.FAILING):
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
            if link.address in self._choice.homes:
                self._homes_state = Homes.AWAITED
            if self._phase is Phase.TIMELINES:
                link.timeline_stream()
        self._look_for_way_out()
        self.notify()

    def _look_for_way_out(self) -> None:
        """Look for a master that answers, if work waits on a link that is FAILING."""
        if any(link.is_busy for link in self._in_state(State.FAILING)):
            serving = self._in_state(State.SERVING)
            for link in serving:
                link.probe()
            if not serving:
                self._dial_another()

    def _end_pause(self, address: str) -> None:
        del self._paused[address]
        self.notify()

    def notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
        self._mover.wake()
