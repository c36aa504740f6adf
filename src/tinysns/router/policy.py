"""Choose the masters for a client: the order in which it tries them, computed from their reports.

A master that does not serve comes last, but stays in the list: there may be no other. Readers come after the voters
that serve. `Routing.read_from` and `Routing.spread` name the masters for reads and for live timelines.
"""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import AsyncGenerator, Iterable
from random import Random

import grpc

from tinysns.domain import pace
from tinysns.router.reports import ReportRejected, report_of
from tinysns.router.table import Table
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.batch_timer import BatchTimer
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.settings import PROXY, RouterSettings
from tinysns.runtime.waker import Waker
from tinysns.wire.v1 import router_pb2 as pb

log = logging.getLogger(__name__)

HANG_SECONDS = 0.5  # a crowd learns of a master that hangs after this time at the latest


def available(masters: Iterable[pb.KnownMaster], leader: str) -> tuple[str, ...]:
    """Return the leader first, then the others in order of succession (native/member/src/succession.rs)."""
    order = sorted(masters, key=lambda m: (not m.state.serving, m.address != leader, m.reader, m.state.rank))
    return tuple(master.address for master in order)


def balanced(masters: Iterable[pb.KnownMaster], sent: Counter[str], chance: Random, stay: str = "") -> tuple[str, ...]:
    """Return the least loaded voter first. The order of equally loaded masters is random.

    `sent`: the number of clients that are on their way to each master. `stay`: the master that this client already
    uses. It comes first while it serves, whatever its load.
    """
    order = sorted(masters, key=lambda m: m.address)
    chance.shuffle(order)
    order.sort(key=lambda m: (not m.state.serving, m.reader, m.address != stay, m.state.open_streams + sent[m.address]))
    return tuple(master.address for master in order)


class Routing:
    """The table of masters, the policy, and the clients that wait for a new route.

    `chance` decides between equally loaded masters.
    """

    def __init__(self, settings: RouterSettings, chance: Random) -> None:
        self.settings = settings
        self.table = Table(settings.members, settings.silence_seconds, self._changed)
        self._local_master = next((m.address for m in settings.members if m.name == settings.name), "")
        self._refused = LogLimit(log)
        self._chance = chance
        self._sent = Counter[str]()  # see `route`
        self._watching: dict[asyncio.Future[None], None] = {}
        self._waker = Waker()
        self._hanging = set[str]()
        self._timer = BatchTimer(self._send_routes)
        self._reported = asyncio.Event()

    def route(self, stay: str = "") -> pb.Route | None:
        """Return the route for one client, or None while no master is connected. `stay`: the master that it uses.

        Under `balanced`, a client that is sent to a master counts as a stream there, once for each router, because the
        others probably send as many. Each report of that master halves this number, because some clients are still on
        their way.
        """
        masters = self.table.connected()
        if not masters:
            return None
        if self.settings.policy == "balanced":
            order = balanced(masters, self._sent, self._chance, stay)
            if order[0] != stay:
                self._sent[order[0]] += max(1, len(self.settings.routers))
        else:
            order = available(masters, self.table.leader)
        return pb.Route(
            primary=order[0],
            backups=order[1:],
            leader=self.table.leader,
            term=self.table.term,
            routers=self.settings.routers,
            policy=self.settings.policy,
            dead=self.table.dead(),
            readers=self.table.readers(),
            spread=self.spread(),
            read_from=self.read_from(),
            local_master=self._local_master,
        )

    def read_from(self) -> list[str]:
        """Return the masters over which clients balance their pages, lists and histories."""
        return self._replicas_or_all(spills_over=self.table.spillover.of_reads)

    def spread(self) -> list[str]:
        """Return the masters over which clients spread their live timelines; none: they use the primary.

        Only the timelines of a crowd use the standbys. The policy `balanced` treats the first client as a crowd.
        """
        is_crowd = self.settings.policy == "balanced" or self.table.is_crowded or self.clients > pace.FEW_CLIENTS
        if not is_crowd:
            return self.table.readers()
        return self._replicas_or_all(spills_over=self.table.spillover.of_timelines)

    def _replicas_or_all(self, *, spills_over: bool) -> list[str]:
        replicas = self.table.readers()
        return replicas if replicas and not spills_over else self.table.up_to_date()

    @property
    def clients(self) -> int:
        """About how many clients the cluster has. While they change routers, only the masters count them all."""
        return max(len(self._watching), self.table.clients)

    def dated(self, route: pb.Route) -> pb.Route:
        """Return a copy of the route with the log index and the number of clients, which change all the time."""
        copy = pb.Route(log_index=self.table.log_index, clients=self.clients)
        copy.MergeFrom(route)
        return copy

    def line(self) -> tuple[str, ...]:
        """Return all connected masters: the leader first, then the others in order of succession."""
        return available(self.table.connected(), self.table.leader)

    def available(self) -> str:
        """Return the leader, or else the master that is next in line. Empty while none is connected."""
        return next(iter(self.line()), "")

    def for_course_client(self) -> str:
        """Return the address for a course client, which asks once and then stays there. Empty while there is none.

        By default, a router names itself. A course client that used a master would fail with it.
        """
        is_proxy = self.settings.course_clients == PROXY
        return self.settings.listen if is_proxy and self.table.known() else self.available()

    def no_master(self) -> CallFailed:
        """Return the error for a client that cannot be sent anywhere."""
        sentence = "no master has reported yet; try again in a moment, or another router"
        if self.table.known():
            sentence = "no master is connected to this router; try another router, and see `sns status`"
        return CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", sentence)

    async def routes(self, stay: str = "", heartbeats: bool = False) -> AsyncGenerator[pb.Route, None]:
        """Yield the route, and a new one after each change. A slow client skips all but the newest.

        While no master is connected, yield no route with masters: the last one is more useful to clients.

        `heartbeats`: also yield a route without a change, at the pace that the number of clients allows.
        """
        loop = asyncio.get_running_loop()
        changed: asyncio.Future[None] = loop.create_future()
        self._watching[changed] = None
        last: pb.Route | None = None
        timer: asyncio.TimerHandle | None = None
        is_due = heartbeats

        def on_due() -> None:
            nonlocal is_due
            is_due = True
            self._waker.wake(changed)

        try:
            while True:
                route = self.route(stay)
                if is_due or (route is not None and route != last):
                    message = self.dated(route or pb.Route())
                    if route is not None:
                        last, stay = route, route.primary
                    if heartbeats:
                        seconds = self._heartbeat_seconds()
                        if timer is not None:
                            timer.cancel()
                        timer, is_due = loop.call_later(seconds, on_due), False
                        message.heartbeat_ms = round(1000 * seconds)
                    yield message
                await changed
                self._watching.pop(changed, None)
                changed = loop.create_future()
                self._watching[changed] = None
        finally:
            self._watching.pop(changed, None)
            if timer is not None:
                timer.cancel()

    def record(self, message: pb.Message, stream: int, sender: str = "") -> None:
        """Process a report. `sender`: the host in the sender's certificate. Raise CallFailed."""
        report = report_of(message)
        try:
            if self.settings.tls and not sender:
                self.table.check(report)  # answer as usual but store nothing: anybody can send this
                return
            if sender not in ("", report.state.name):
                about = report.state.name[:80]
                raise ReportRejected(f"{sender} sent a report for {about!r}; a host can report only for itself")
            self.table.record(report, stream, time.monotonic())
        except ReportRejected as e:
            self._refused.warn(f"refused: {e}")  # the master may be unable to report it
            raise
        self._sent[message.text] //= 2
        self._reported.set()

    def ended(self, address: str, stream: int) -> None:
        """Process the end of a master's stream. Clients notice a killed master themselves, so their route can wait."""
        if self.table.is_current(address, stream):
            self._timer.pause_for_failover()
            self.table.ended(address, stream)

    async def watch_silence(self) -> None:
        """Disconnect silent masters from the table, without end."""
        while True:
            self._reported.clear()
            due = self.table.next_expiry()
            if due is None:
                await self._reported.wait()
                continue
            await asyncio.sleep(max(0.0, due - time.monotonic()) + 0.001)
            now = time.monotonic()
            if now - due > self.settings.silence_seconds / 2:
                self.table.forgive(now)
            self.table.expire(now)

    def _heartbeat_seconds(self) -> float:
        now = asyncio.get_running_loop().time()
        return pace.heartbeat_seconds(len(self._watching), self.clients, pace.ROUTER_HEARTBEAT_SECONDS, now)

    def _changed(self) -> None:
        """Send the new route. A crowd gets it later, together with the next changes.

        A failover changes the route several times, and each message costs the crowd as much as its move. A hang is
        urgent, because clients do not notice it. But a leader that was only late is back within `HANG_SECONDS`.
        """
        before, self._hanging = self._hanging, self.table.hanging()
        seconds = pace.failover_seconds(pace.crowd_seconds(len(self._watching)))
        if self._hanging - before:
            self._timer.request(min(seconds, HANG_SECONDS), is_urgent=True)
        else:
            self._timer.request(seconds)

    def _send_routes(self) -> None:
        for changed in self._watching:
            self._waker.wake(changed)
