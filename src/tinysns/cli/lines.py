"""Read numbered lines from standard input as they arrive, with bounded memory, and with any line ends.

`sns post USER -` and `sns shell` choose the encoding by the first rule that applies:

1. `--encoding` names it. The option also wins over a byte order mark.
2. A byte order mark names it: UTF-8, UTF-16 or UTF-32.
3. Input that may be UTF-16 without a mark is refused, such as a first line with a zero byte (`_MAY_BE_UTF_16`). This
   check cannot recognize every Chinese or Japanese word.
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

# Bytes that are often valid as UTF-8, but are more likely UTF-16 or UTF-32 without a byte order mark.
_MAY_BE_UTF_16 = re.compile(
    rb"\A[^\r\n]*\0"  # a zero in the first line: half of a Latin letter, a digit or a space
    rb"|[\r\n]\0|\0[\r\n]"  # a zero beside a line end
    rb"|\A.?[\x01-\x08\x0b\x0c\x0e-\x1a].[\x01-\x08\x0b\x0c\x0e-\x1a]"  # two letters of Greek, Arabic, Tamil, Thai...
    rb"|\A(?=[^\r\n]*\Z).*[\x01-\x08\x0e-\x1a]"  # a control character and no line end: some Chinese words
    rb"|\A(?:(?:.\t){2,}|(?:\t.){2,})\Z",  # one word of Hindi or Bengali, where half of each letter is a tab
    re.DOTALL,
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

    `encoding`: that of the stream. None: the one that its byte order mark names, or else UTF-8.
    """
    chunks, chunk = _chunks(stream), b""
    async for more in chunks:  # four bytes show the encoding, but a shorter line from a keyboard must not wait
        if len(chunk := chunk + more) >= 4 or chunk.endswith((b"\n", b"\r")):
            break
    encoding = encoding or _encoding_of(chunk)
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


def _encoding_of(head: bytes) -> str:
    """Return the encoding of input that begins with these bytes. Raise Definite if only the user can know it."""
    if marked := marked_encoding(head):
        return marked
    if _MAY_BE_UTF_16.search(head) or b"\0" in head.rpartition(b"\n")[2]:  # or a zero in a last line without an end
        why = "it has zero bytes" if b"\0" in head else f"it begins with {head[:4].hex(' ')}"
        raise Definite(
            f"standard input may be UTF-16 without a byte order mark: {why};"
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
