"""Read numbered lines from standard input as they arrive, with bounded memory."""

import os
import stat
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from typing import BinaryIO

from tinysns.client import Definite
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.runtime.tasks import readable

_READ_BYTES = 64 * 1024
_KEPT_BYTES = MAX_TEXT_BYTES + 2  # enough to detect a line that is too long, even with a carriage return


@dataclass(frozen=True, slots=True)
class Line:
    """`number` counts from 1, empty lines included. `raw` is truncated if the line is too long."""

    number: int
    raw: bytes

    def text(self) -> str:
        """Return the text without the line ending. Raise Definite if it is too long or not UTF-8."""
        raw = self.raw.removesuffix(b"\r")
        if len(raw) > MAX_TEXT_BYTES:
            raise Definite(f"line {self.number} is longer than a post can be ({MAX_TEXT_BYTES} bytes)")
        try:
            return raw.decode()
        except UnicodeDecodeError:
            raise Definite(f"line {self.number} is not UTF-8 text") from None


async def lines(stream: BinaryIO) -> AsyncIterator[list[Line]]:
    """Yield the lines in batches as they arrive. The last line needs no line ending."""
    rest, number = b"", 0
    async for chunk in _chunks(stream):
        *complete, rest = (rest + chunk).split(b"\n")
        rest = rest[:_KEPT_BYTES]
        yield [Line(n, raw[:_KEPT_BYTES]) for n, raw in enumerate(complete, number + 1)]
        number += len(complete)
    if rest:
        yield [Line(number + 1, rest)]


async def _chunks(stream: BinaryIO) -> AsyncIterator[bytes]:
    """Yield the bytes of the stream. Wait for pipes and terminals on the event loop, so that Ctrl-C works at once."""
    try:
        descriptor = stream.fileno()
    except OSError:  # not a real file, as in tests
        yield stream.read()
        return
    waits = not stat.S_ISREG(os.fstat(descriptor).st_mode)
    while True:
        if waits:
            with suppress(PermissionError):  # epoll(7) rejects files that never block, such as /dev/null
                await readable(descriptor)
        if not (chunk := os.read(descriptor, _READ_BYTES)):
            return
        yield chunk
