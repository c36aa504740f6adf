"""Receives the runner's orders on standard input, and answers on standard output."""

import asyncio
import sys
from collections.abc import Awaitable

from tinysns.client import Limits

CLIENT_LIMITS = Limits(connect_seconds=10.0)
"""For all clients of a run. They connect at the same time, which can take long on a busy machine."""


class Abandoned(Exception):
    """The runner has ended."""


class Orders:
    """The client's connection to the runner."""

    def __init__(self) -> None:
        self._reader: asyncio.StreamReader | None = None

    async def wait_for(self, word: str) -> str:
        """Wait for the order `word`, and return what follows it. Raises Abandoned if the input ends before."""
        while True:
            got, rest = await self.next()
            if got == word:
                return rest

    async def run_until_stop(self, stopped: asyncio.Event, *loops: Awaitable[None]) -> None:
        """Run the loops. At the order `stop`, set `stopped` and wait for their end. Raises Abandoned."""
        working = asyncio.gather(*loops)
        try:
            await self.wait_for("stop")
            stopped.set()
            await working
        finally:
            working.cancel()
            await asyncio.gather(working, return_exceptions=True)

    async def next(self) -> tuple[str, str]:
        """Return the next order, and what follows it. Raises Abandoned if the input ends."""
        if self._reader is None:
            self._reader = asyncio.StreamReader()
            protocol = asyncio.StreamReaderProtocol(self._reader)
            await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
        if not (line := (await self._reader.readline()).decode()):
            raise Abandoned("the runner ended before this client")
        word, _, rest = line.strip().partition(" ")
        return word, rest

    def send(self, word: str) -> None:
        """Send a line to the runner."""
        print(word, flush=True)
