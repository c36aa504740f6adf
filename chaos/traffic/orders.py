"""Receives the runner's orders on standard input, and answers on standard output."""

import asyncio
import sys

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
            got, rest = await self.next(f"before it said {word!r}")
            if got == word:
                return rest

    async def next(self, before: str) -> tuple[str, str]:
        """Return the next order, and what follows it. If the input ends, raise Abandoned with `before` in its text."""
        if self._reader is None:
            self._reader = asyncio.StreamReader()
            protocol = asyncio.StreamReaderProtocol(self._reader)
            await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
        if not (line := (await self._reader.readline()).decode()):
            raise Abandoned(f"the runner ended {before}")
        word, _, rest = line.strip().partition(" ")
        return word, rest

    def send(self, word: str) -> None:
        """Send a line to the runner."""
        print(word, flush=True)
