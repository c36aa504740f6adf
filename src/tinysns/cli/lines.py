"""Read numbered lines from standard input as they arrive, with bounded memory, and with any line ends.

`sns post USER -` and `sns shell` choose the encoding by the first rule that applies:

1. A byte order mark names it: UTF-8, UTF-16 or UTF-32.
2. `--encoding` names it.
3. Input is refused if it has zero bytes where UTF-16 has them (`_MAY_BE_UTF_16`). Every line end in UTF-16 has one.
4. All other input is UTF-8.

A line ends with LF, CR LF, or CR alone.
"""

import asyncio
import codecs
import os
import re
import stat
import threading
from collections.abc import AsyncIterator
from concurrent.futures import Future
from dataclasses import dataclass
from io import BufferedReader
from typing import BinaryIO

from tinysns.client import Definite
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.runtime.tasks import readable
from tinysns.runtime.text_files import BYTE_ORDER_MARK, LINE_END, marked_encoding

_READ_BYTES = 64 * 1024
_KEPT_CHARACTERS = MAX_TEXT_BYTES + 2  # enough to detect a line that is too long, even after a byte order mark

# In UTF-16, half of each Latin letter, digit, space and line end is a zero byte.
_MAY_BE_UTF_16 = re.compile(
    rb"\A[^\r\n]*\0"  # in the first line
    rb"|[\r\n]\0|\0[\r\n]"  # beside a line end
)

# Decode invalid bytes to a lone surrogate, which no valid text has. The lines before them are then still posted.
_MARK_INVALID = "tinysns-mark-invalid"
codecs.register_error(_MARK_INVALID, lambda error: ("\udcff", getattr(error, "end", 0)))


@dataclass(frozen=True, slots=True)
class Line:
    """`number` counts from 1, empty lines included. `decoded` is truncated if the line is too long."""

    number: int
    decoded: str
    encoding: str = "UTF-8"

    def text(self) -> str:
        """Return the text without the line end. Raise Definite if it is too long, or invalid in its encoding."""
        text = self.decoded.removeprefix(BYTE_ORDER_MARK)  # in any line, because `cat` joins files with their marks
        try:
            size_bytes = len(text.encode())
        except UnicodeEncodeError:
            remedy = "name the encoding of standard input, as in --encoding cp1252 or --encoding utf-16-le"
            raise Definite(f"line {self.number} is not {self.encoding} text; {remedy}") from None
        if size_bytes > MAX_TEXT_BYTES:
            raise Definite(f"line {self.number} is longer than a post can be ({MAX_TEXT_BYTES} bytes)")
        return text


async def lines(stream: BinaryIO, encoding: str | None = None) -> AsyncIterator[list[Line]]:
    """Yield the lines in batches as they arrive. The last line needs no line end. Raise Definite.

    `encoding`: that of a stream without a byte order mark. None: the user has named none.
    """
    chunks, chunk = _chunks(stream), b""
    async for more in chunks:  # four bytes show the encoding, but a shorter line from a keyboard must not wait
        if len(chunk := chunk + more) >= 4 or chunk.endswith((b"\n", b"\r")):
            break
    encoding = _encoding_of(chunk, encoding)
    decoder = codecs.getincrementaldecoder(encoding)(_MARK_INVALID)
    rest, number, after_return = "", 0, False
    while chunk:
        if text := _decode(decoder, chunk):
            *complete, rest = LINE_END.split(rest + (text.removeprefix("\n") if after_return else text))
            rest, after_return = rest[:_KEPT_CHARACTERS], text.endswith("\r")
            yield [Line(n, line[:_KEPT_CHARACTERS], encoding) for n, line in enumerate(complete, number + 1)]
            number += len(complete)
        chunk = await anext(chunks, b"")
    if rest := rest + _decode(decoder, b""):
        yield [Line(number + 1, rest, encoding)]


def _encoding_of(head: bytes, named: str | None) -> str:
    """Return the encoding of input that begins with these bytes. Raise Definite if only the user can know it."""
    if marked := marked_encoding(head):
        return marked
    if named:
        return named
    if _MAY_BE_UTF_16.search(head) or b"\0" in head.rpartition(b"\n")[2]:  # or a zero in a last line without an end
        raise Definite(
            "standard input may be UTF-16 without a byte order mark: it has zero bytes;"
            " pass its encoding, such as --encoding utf-16-le or --encoding utf-8"
        )
    return "UTF-8"


def _decode(decoder: codecs.IncrementalDecoder, chunk: bytes) -> str:
    """Decode the next bytes; none at the end. Raise Definite if the decoder cannot continue."""
    try:
        return decoder.decode(chunk, final=not chunk)
    except UnicodeError as e:  # such as UTF-16 without a byte order
        raise Definite(f"cannot decode standard input ({e}); name another --encoding, such as utf-16-le") from None


async def _chunks(stream: BinaryIO) -> AsyncIterator[bytes]:
    """Yield the bytes of the stream. Wait for pipes and terminals on the event loop, so that Ctrl-C works at once."""
    try:
        descriptor = stream.fileno()
    except OSError:  # not a real file, as in tests
        yield stream.read()
        return
    waits = not stat.S_ISREG(os.fstat(descriptor).st_mode)
    while True:
        try:
            if waits:
                await readable(descriptor)
        except (OSError, NotImplementedError):  # the loop cannot watch /dev/null, or any file on Windows
            chunk = await _read_in_thread(stream)
        else:
            chunk = os.read(descriptor, _READ_BYTES)
        if not chunk:
            return
        yield chunk


async def _read_in_thread(stream: BinaryIO) -> bytes:
    """Return the next bytes. The thread is a daemon, and holds no lock of a buffer, so the process can end first."""
    raw = stream.raw if isinstance(stream, BufferedReader) else stream
    chunk = Future[bytes]()
    chunk.set_running_or_notify_cancel()

    def read() -> None:
        try:
            chunk.set_result(raw.read(_READ_BYTES) or b"")
        except OSError as e:
            chunk.set_exception(e)

    threading.Thread(target=read, name="read input", daemon=True).start()
    return await asyncio.wrap_future(chunk)
