"""The backup router of this host: clients use it when the router is down.

It runs in the slave, because a process of its own would also need supervision, on every host. It has its own server and
tasks. If it fails, for example because its port is taken, the slave closes it, logs the problem and starts it again.
The slave watches the master all the time.

The backup router never computes for long, and never uses the disk. If it delays the event loop, the slave does not
blame the master (domain/supervision.py).
"""

import asyncio
import contextlib
import logging
from collections.abc import Iterable

from msgspec.structs import asdict

from tinysns.domain.problems import Problem
from tinysns.router.server import RoutingServer
from tinysns.runtime.metrics import Figure
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import RouterSettings, RoutingSettings, SlaveSettings

log = logging.getLogger(__name__)

AGAIN_SECONDS = 1.0


class BackupRouter:
    """A backup router that runs until `close`. `slave`: the settings of the slave. `settings`: its own."""

    def __init__(self, slave: SlaveSettings, settings: RoutingSettings) -> None:
        self._settings = RouterSettings(
            name=slave.name,
            members=slave.members,
            routers=slave.routers,
            tls_routers=slave.tls_routers,
            **asdict(settings),
        )
        self._server: RoutingServer | None = None  # None while it is closed
        self.problem: Problem | None = None
        """Why it does not run."""
        self._closing = False
        self._wake = asyncio.Event()  # it has failed, or must close
        self._closed = asyncio.Event()

    async def run(self) -> None:
        """Serve until `close` is called. Start again after a failure."""
        while not self._closing:
            await self._serve()
            if self._closing:
                break
            self._wake.clear()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(AGAIN_SECONDS):  # nothing reports when a port becomes free
                    await self._wake.wait()
        self._closed.set()

    async def close(self) -> None:
        """Stop the backup router, and return once its server has stopped. Call this only after starting `run`."""
        self._closing = True
        self._wake.set()
        await self._closed.wait()

    def figures(self) -> Iterable[Figure]:
        """Return the Prometheus metrics; none while it is closed."""
        return self._server.figures() if self._server is not None else ()

    async def _serve(self) -> None:
        try:
            server = RoutingServer(self._settings, lambda _: self._wake.set())  # `Tasks` has logged the error
            try:
                await server.start()
                self.problem = None
                self._server = server
                await self._wake.wait()
            finally:
                self._server = None
                await server.stop()
        except CannotStart as e:
            self._log_problem(e)
        except Exception as e:  # no error here may stop the watch over the master
            self._log_problem(CannotStart(repr(e)), e)

    def _log_problem(self, why: CannotStart, bug: Exception | None = None) -> None:
        if why.problem != self.problem:
            log.error("there is no backup router on this host: %s", why, exc_info=bug)
        self.problem = why.problem
