"""Keep links to all masters, and choose the master for each call."""

import asyncio
import contextlib
from collections.abc import Callable, Sequence

from tinysns.client.errors import Definite
from tinysns.client.links import Link
from tinysns.client.routes import Route
from tinysns.rpc.channels import Opener, open_channel
from tinysns.runtime.tasks import Tasks

_LOOK_AGAIN_SECONDS = 0.2
_ADVANTAGE_SECONDS = 0.02  # how long `connect` still waits for the preferred masters when another one is ready


class Masters:
    """Links to all masters that a route has named.

    A master that is missing from the newest route may still be alive. It is tried last, and dropped when it cannot be
    reached.

    `answer_seconds`: timeout of a health check.
    `to_master`: opens a channel to a master.
    `primary`: returns the master for a new timeline under the policy `balanced`. Without it, the client chooses one.
    `shares`: carry all timelines to a master on one stream.
    """

    def __init__(
        self,
        tasks: Tasks,
        answer_seconds: float,
        to_master: Opener = open_channel,
        primary: Callable[[], str] | None = None,
        shares: bool = False,
    ) -> None:
        self._tasks = tasks
        self._answer_seconds = answer_seconds
        self._to_master = to_master
        self._primary = primary
        self._shares = shares
        self._links: dict[str, Link] = {}
        self._listeners: set[Callable[[], None]] = set()
        self._changed = asyncio.Event()
        self._left = ""
        self.route = Route()
        self.log_index = 0
        """Highest log index seen in routes and answers; 0 if none yet."""

    def set_route(self, route: Route) -> None:
        """Use this route. End the streams to masters that it reports as dead, and connect to all that it names."""
        died = set(route.dead) - set(self.route.dead)
        self.route = route
        self.note_log_index(route.log_index)
        for address in died & self._links.keys():
            self._links[address].lost()
        for address in route.order:
            if link := self._links.get(address):
                link.wake()
            else:
                link = Link(address, self._notify, self._answer_seconds, self._to_master, self._shares, self._drop_link)
                self._links[address] = link
                self._tasks.start(f"link {address}", link.keep())
        self._notify()

    def leave(self, sentence: str) -> None:
        """Make pending and later calls of `pick` raise Definite with this sentence, because the links end."""
        self._left = sentence
        self._notify()

    def note_log_index(self, log_index: int) -> None:
        """Record that the log has reached this index."""
        self.log_index = max(self.log_index, log_index)

    def add_listener(self, listener: Callable[[], None]) -> None:
        """Call `listener` on each change of the route or of a link."""
        self._listeners.add(listener)

    def remove_listener(self, listener: Callable[[], None]) -> None:
        self._listeners.discard(listener)

    @property
    def order(self) -> tuple[str, ...]:
        """The addresses of all masters, in the order in which to try them."""
        return tuple(dict.fromkeys((*self.route.order, *self._links)))

    @property
    def leader(self) -> Link | None:
        """The link to the leader, if the link is ready and the policy sends clients to the leader."""
        link = self._links.get(self.route.leader) if self.route.follows_leader else None
        return link if link and link.ready else None

    def ready(self, address: str) -> bool:
        """Return whether the link to this master is connected."""
        return address in self._links and self._links[address].ready

    @property
    def problem(self) -> str:
        """The reason why no master can be reached; empty if one can."""
        if any(link.ready for link in self._links.values()):
            return ""
        named = ", ".join(self.order)
        return f"cannot connect to any master that the routers name: {named}" if named else "no master is known"

    async def connect(self, seconds: float) -> None:
        """Wait up to `seconds` for the first master of the route. Otherwise, the first calls go to the fastest one.

        Under the policy `balanced`, wait for all masters of the route, so that the first timelines are spread.
        """
        loop, others_ready = asyncio.get_running_loop(), False
        wanted = self.route.order if self.balanced else self.route.order[:1]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds) as limit:
                while not all(self.ready(address) for address in wanted):
                    if not others_ready and any(link.ready for link in self._links.values()):
                        others_ready = True
                        limit.reschedule(loop.time() + min(_ADVANTAGE_SECONDS, seconds))
                    await self.changed(seconds)

    async def pick(self, leave: str = "", only: Sequence[str] = ()) -> Link:
        """Return the link to the next connected master after `leave`. Wait while there is none.

        `only`: choose from these masters.
        """
        return (await self._ready(leave, only))[0]

    async def pick_for_timeline(self, leave: str = "", only: Sequence[str] = ()) -> Link:
        """Return the link for a new timeline. Wait while no master is connected.

        Under the policy `balanced`, choose the master with the fewest timelines of this client. Routers balance
        clients, and do not know how many timelines each client has.
        """
        ready = await self._ready(leave, only)
        if not self.balanced or only:
            return ready[0]
        elsewhere = [link for link in ready if link.address != leave] or ready
        if self._primary is not None:
            address = self._primary()
            return next((link for link in elsewhere if link.address == address), elsewhere[0])
        return min(elsewhere, key=lambda link: link.timelines)

    def probe_timelines(self) -> None:
        """Check the health of all masters that carry timelines. Silence can also mean that there are no new posts."""
        for link in self._links.values():
            if link.timelines:
                link.probe()

    @property
    def balanced(self) -> bool:
        """Whether to spread timelines over all masters."""
        return self.route.policy == "balanced"

    def _drop_link(self, link: Link) -> bool:
        """Drop the link to a master that is missing from the route. Return whether it was dropped.

        Routers name the master again when it is back. If no other master can be reached, keep trying all of them.
        """
        if self.problem or link.address in self.route.order:
            return False
        del self._links[link.address]
        return True

    async def _ready(self, leave: str, only: Sequence[str]) -> list[Link]:
        """Return all connected links, in the order in which to try them. Wait while there is none."""
        while True:
            if self._left:
                raise Definite(self._left)
            order = [a for a in self.order if a in only] if only else list(self.order)
            if leave in order:
                at = order.index(leave) + 1
                order = order[at:] + order[:at]
            if ready := [self._links[address] for address in order if self._links[address].ready]:
                return ready
            await self.changed(_LOOK_AGAIN_SECONDS)

    async def changed(self, seconds: float) -> None:
        """Wait for the next change of the route or of a link, but not longer than `seconds`."""
        # Not wait_for: in Python 3.11, it loses a cancellation that arrives in the same turn of the loop as the change.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._changed.wait()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
        for listener in tuple(self._listeners):
            listener()


class Backoff:
    """The delays between tries: none in the first round over all masters, then longer ones until one answers."""

    _FIRST_SECONDS = 0.005
    _LONGEST_SECONDS = 0.2

    def __init__(self, masters: Masters) -> None:
        self._masters = masters
        self._in_vain = 0
        self.answers = 0

    def answered(self) -> None:
        """Reset the delays, because a master has answered."""
        self._in_vain = 0
        self.answers += 1

    @property
    def timeout_factor(self) -> int:
        """Timeout factor of a try. Doubles with each failed round over all masters, up to 16, to avoid retry storms."""
        return 1 << min(self._rounds, 4)

    @property
    def _rounds(self) -> int:
        return self._in_vain // max(1, len(self._masters.order))

    async def before_next(self) -> None:
        """Wait before the next try. Call this after each try without an answer."""
        self._in_vain += 1
        if self._rounds:
            over = self._in_vain - len(self._masters.order)
            await self._masters.changed(min(self._FIRST_SECONDS * 2 ** min(over, 16), self._LONGEST_SECONDS))
