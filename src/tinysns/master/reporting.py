"""Report the state of this master to all routers, on one stream to each."""

import asyncio
import contextlib
import logging
import re
from collections.abc import Callable, Sequence

import grpc

from tinysns.domain.advice import with_remedy
from tinysns.domain.problems import Code, Problem
from tinysns.rpc.channels import Opener
from tinysns.runtime.batch_timer import BatchTimer
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import router_pb2, router_pb2_grpc

log = logging.getLogger(__name__)

# Pause between reports to a router while nothing changes. Changes have their own reports, and the others report a
# master that hangs or is cut off (`lost_peers`). So these reports only let a router notice that it alone has lost a
# master (RoutingSettings.silence_seconds). They are most of the work of an idle cluster.
DUAL_PING_SECONDS = 2.0
# The load can be reported late, because routers count the clients that they have sent to a master. Without this pause,
# each new client would cost a message.
SOON_SECONDS = 0.05
_SECONDS_PER_STREAM = 0.001
RECONNECT_SECONDS = 0.05
REFUSED_SECONDS = 1.0  # an operator must change an inventory or certificates first
# A router that does not answer is suspended, or the connection is lost. A stream alone can take long to notice that.
ANSWER_SECONDS = 6.0

_OF_THE_STREAM = (grpc.RpcError, grpc.aio.BaseError, asyncio.InvalidStateError)  # `_listen` also raises one of them
_REFUSED = (grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.PERMISSION_DENIED)
# gRPC's messages for a failed TLS handshake. A router that rejects our certificate just closes the connection.
_HANDSHAKE_FAILED = re.compile(
    r"^failed to connect.*(CERTIFICATE_VERIFY_FAILED|WRONG_VERSION_NUMBER|Hostname Verification|handshake failed"
    r"|Socket closed|Connection reset)",
    re.DOTALL,
)


class RouterLinks:
    """The links to the router and all backup routers."""

    def __init__(
        self, addresses: Sequence[str], open_channel: Opener, state: Callable[[], router_pb2.Message], tls: bool = False
    ) -> None:
        self._links = [RouterLink(address, open_channel, state, tls) for address in addresses]
        self._timer = BatchTimer(self._report_to_all)

    def start(self, tasks: Tasks) -> None:
        for link in self._links:
            tasks.start("router-link", link.run())

    @property
    def problems(self) -> list[Problem]:
        """One for each router that this master cannot report to until an operator acts."""
        return [link.problem for link in self._links if link.problem]

    def clients(self) -> int:
        """Return about how many clients the cluster has, according to the routers."""
        return max((link.clients for link in self._links if link.connected), default=0)

    def changed(self) -> None:
        """Report a change that clients are waiting for.

        The first router that answers gets the report at once, because clients watch that one. The others get it soon:
        during an election the processors have more urgent work.
        """
        if first := next((link for link in self._links if link.connected), None):
            first.changed()
        self._timer.request(SOON_SECONDS, is_urgent=True)

    def changed_soon(self, seconds: float = SOON_SECONDS) -> None:
        """Report a change that can wait, together with all others within `seconds`."""
        self._timer.request(seconds)

    def pause_for_failover(self) -> None:
        """Postpone the changes that can wait."""
        self._timer.pause_for_failover()

    def load_changed(self, open_streams: int) -> None:
        """Report a new number of timelines. The more there are, the less one of them matters."""
        self.changed_soon(max(SOON_SECONDS, open_streams * _SECONDS_PER_STREAM))

    def _report_to_all(self) -> None:
        for link in self._links:
            link.changed()


class RouterLink:
    """The DualPing stream to one router, which is opened again whenever it ends. It carries a report after each change,
    and one after each `DUAL_PING_SECONDS`.

    The first report registers the master. After a separate AddMaster call, the routing table could keep a dead master,
    because a router notices only the end of a stream.
    """

    def __init__(
        self, address: str, open_channel: Opener, state: Callable[[], router_pb2.Message], tls: bool = False
    ) -> None:
        self._address, self._open_channel, self._state, self._tls = address, open_channel, state, tls
        self._changed = asyncio.Event()
        self._failure = ""  # of the last TLS handshake
        self.problem: Problem | None = None
        """why this master cannot report until an operator acts"""
        self.connected = False
        """whether the router has answered on the current stream"""
        self.clients = 0
        """those of the cluster, according to its last answer"""

    def changed(self) -> None:
        """Send a report at once."""
        self._changed.set()

    async def run(self) -> None:
        """Keep the stream open, without end. Each attempt uses a new channel, because an old one would back off."""
        while True:
            pause_seconds = RECONNECT_SECONDS
            async with self._open_channel(self._address) as channel:
                try:
                    await self._stream(channel)
                except grpc.aio.AioRpcError as e:
                    log.debug("%s: %s", self._address, e.details())
                    if problem := self._problem_in(e):
                        pause_seconds = REFUSED_SECONDS
                        self._set_problem(problem)
                except (TimeoutError, asyncio.InvalidStateError) as e:  # no answer; stream ended before a write
                    log.debug("%s: %r", self._address, e)
            await asyncio.sleep(pause_seconds)

    def _problem_in(self, error: grpc.aio.AioRpcError) -> Problem | None:
        """Return the problem behind this error, or None if it can end without an operator."""
        details = error.details() or ""
        if error.code() in _REFUSED:
            return Problem(Code.ROUTER_REFUSES, f"{self._address}: {details}")
        found = _HANDSHAKE_FAILED.search(details) if self._tls else None
        before, self._failure = self._failure, found[1] if found else ""
        if not self._failure or self._failure != before:  # a router that dies also fails one handshake
            return None
        failed = f"TLS handshake with the router {self._address} failed ({self._failure})"
        return Problem(Code.ROUTER_REFUSES, f"{failed}: the certificates do not match")

    def _set_problem(self, problem: Problem) -> None:
        if problem != self.problem:  # the master runs, and a new one gets this until the deploy restarts the routers
            log.error("%s", with_remedy(problem), extra={"journal_level": logging.WARNING})
        self.problem = problem

    async def _stream(self, channel: grpc.aio.Channel) -> None:
        call = router_pb2_grpc.RouterStub(channel).DualPing()
        sending = asyncio.create_task(self._send_reports(call), name=f"ping {self._address}")
        try:
            await self._listen(call)
        finally:
            self.connected = False
            sending.cancel()
            (sent,) = await asyncio.gather(sending, return_exceptions=True)
            call.cancel()
            if isinstance(sent, Exception) and not isinstance(sent, _OF_THE_STREAM):
                raise sent

    async def _send_reports(self, call: "grpc.aio.StreamStreamCall[router_pb2.Message, router_pb2.Message]") -> None:
        """Send reports until the stream ends."""
        call.add_done_callback(lambda _: self._changed.set())
        while not call.done():
            self._changed.clear()
            await call.write(self._state())
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(DUAL_PING_SECONDS):
                    await self._changed.wait()

    async def _listen(self, call: "grpc.aio.StreamStreamCall[router_pb2.Message, router_pb2.Message]") -> None:
        """Read the answers until the stream ends. If they were not read, flow control would block the router."""
        while True:
            async with asyncio.timeout(ANSWER_SECONDS):
                if not isinstance(answer := await call.read(), router_pb2.Message):
                    return
                self.problem, self.connected, self.clients = None, True, answer.state.clients
