"""A visitor: reads all the time, and logs in every second as a new client, which knows only the routers."""

import asyncio
import contextlib
from collections.abc import Sequence

from chaos.history import Recorder
from chaos.traffic.orders import CLIENT_LIMITS, Orders
from tinysns.client import Client, SnsError

_READ_EVERY_SECONDS = 0.05
_LOGIN_EVERY_SECONDS = 1.0


class Visitor:
    """One user. Failed calls are repeated, and only successful ones are recorded."""

    def __init__(self, user: str, recorder: Recorder) -> None:
        self._user, self._recorder = user, recorder
        self._stopped = asyncio.Event()

    async def visit(self, routers: Sequence[str], orders: Orders) -> None:
        """Read and log in from `go` until `stop`. Raises SnsError, Abandoned."""
        async with Client(routers, limits=CLIENT_LIMITS) as client:
            await client.session().login(self._user)
            orders.send("ready")
            await orders.wait_for("go")
            await orders.run_until_stop(self._stopped, self._read(client), self._log_in(routers))

    async def _read(self, client: Client) -> None:
        while not self._stopped.is_set():
            with contextlib.suppress(SnsError):
                await client.list(self._user)
                self._recorder.write("read")
            await self._pause(_READ_EVERY_SECONDS)

    async def _log_in(self, routers: Sequence[str]) -> None:
        while not self._stopped.is_set():
            self._recorder.write("comes")
            while not self._stopped.is_set():
                with contextlib.suppress(SnsError):
                    async with Client(routers) as client:
                        await client.session().login(self._user)
                        self._recorder.write("came")
                        break
            await self._pause(_LOGIN_EVERY_SECONDS)

    async def _pause(self, seconds: float) -> None:
        """Keep the pace, but return at `stop`."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._stopped.wait()
