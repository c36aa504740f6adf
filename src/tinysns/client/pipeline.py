"""Send any number of posts of one author in order, with several batches in flight.

`add` waits while the session's window is full, so a slow service slows down the source. Batches take effect in order.
After a failure, the posts that certainly took effect are therefore the first ones.
"""

import asyncio
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Protocol

from tinysns.client._deriving import Run
from tinysns.client._links import timing
from tinysns.client.errors import Indefinite, Reason, SnsError, definite, refusal
from tinysns.domain.writes import Answer, Post, Write

# Larger batches are not faster. All batches in flight are sent again when a master dies: 4 MiB with a full window.
_BATCH_POSTS = 64
_BATCH_BYTES = 64 * 1024
_FIRST_BATCH_BYTES = 16 * 1024  # for a slow line; on a fast one, long posts would take twice the time
# The bytes in flight until batches are answered promptly: 4 s at 256 kbit/s. On a slow line, the last batches of a full
# window would miss their deadlines.
_FIRST_FLIGHT_BYTES = 128 * 1024


class Window(Protocol):
    """The part of a session that a flow uses."""

    async def room(self) -> None: ...

    def submit(self, write: Write) -> asyncio.Future[Answer]: ...


class PostPipeline:
    """The posts of one author on their way through a session. Do not use it after an error."""

    def __init__(self, window: Window, author: str) -> None:
        self._window = window
        self._author = author
        self._flying = deque[tuple[int, asyncio.Future[Answer]]]()  # for each batch: its number of posts, and answer
        self._posted = 0
        self._free_bytes = _FIRST_FLIGHT_BYTES
        self._batch_bytes = _FIRST_BATCH_BYTES

    def packed(self, texts: str | Iterable[str]) -> Iterator[tuple[str, ...]]:
        """Group texts into batches of limited size."""
        batch, size_bytes = list[str](), 0
        for text in each_text(texts):
            text_bytes = len(str(text).encode(errors="surrogatepass"))  # `add` rejects all but valid text
            if batch and (len(batch) == _BATCH_POSTS or size_bytes + text_bytes > self._batch_bytes):
                yield tuple(batch)
                batch, size_bytes = [], 0
            batch.append(text)
            size_bytes += text_bytes
        if batch:
            yield tuple(batch)

    async def add(self, texts: Sequence[str]) -> None:
        """Send one batch when the window has room. Raise SnsError if it or an earlier one failed: see `finish`."""
        try:
            while not (error := self._settle()) and self._flying and self._free_bytes <= 0:
                await asyncio.wait((self._flying[0][1],))
            if error:
                raise error
            await self._window.room()
            post = Post(self._author, tuple(each_text(texts)))
            answer = self._window.submit(post)
        except SnsError as e:
            raise await self._account(e) from None
        size_bytes = len("".join(post.texts).encode())
        self._free_bytes -= size_bytes
        answer.add_done_callback(partial(self._on_done, size_bytes, answer.get_loop().time()))
        self._flying.append((len(post.texts), answer))

    async def finish(self) -> int:
        """Wait for all answers, and return the number of posts. Raise SnsError.

        `posted` of the error is the number of posts that certainly took effect: the first ones. The error is Definite
        only if all others certainly had no effect.
        """
        while not (error := self._settle()):
            if not self._flying:
                return self._posted
            await asyncio.wait((self._flying[0][1],))
        raise await self._account(error) from None

    @property
    def posted(self) -> int:
        """How many posts certainly took effect until now: the first ones."""
        self._settle()
        return self._posted

    def _on_done(self, size_bytes: int, sent_at: float, answer: asyncio.Future[Answer]) -> None:
        self._free_bytes += size_bytes
        if answer.get_loop().time() - sent_at < timing.PROMPT_BATCH_SECONDS:  # the flight and its batches grow alike
            self._free_bytes += size_bytes
            more_bytes = size_bytes * _FIRST_BATCH_BYTES // _FIRST_FLIGHT_BYTES
            self._batch_bytes = min(self._batch_bytes + more_bytes, _BATCH_BYTES)
        if not answer.cancelled():
            answer.exception()  # otherwise, asyncio logs the error if the caller abandons the flow

    def _settle(self) -> SnsError | None:
        """Count the first batches that took effect. Return the error of the next one, if it has failed."""
        while self._flying and self._flying[0][1].done():
            if error := self._error_of(self._flying[0][1]):
                return error
            self._posted += self._flying.popleft()[0]
        return None

    def _error_of(self, answer: asyncio.Future[Answer]) -> SnsError | None:
        try:
            return refusal(Post(self._author, ()), answer.result().outcome)
        except SnsError as e:
            return e

    async def _account(self, error: SnsError) -> SnsError:
        """Wait until all batches are answered or have reached their deadlines. Return the error to raise."""
        if self._flying:
            await asyncio.wait([answer for _, answer in self._flying])
        posted, errors = self.posted, [self._error_of(answer) for _, answer in self._flying]
        if error.definite and not all(e is not None and e.definite for e in errors):
            error = Indefinite(f"{error}; later posts may have taken effect")
        error.posted = posted
        return error


def post_from_thread(wait: Run, window: Window, author: str, texts: str | Iterable[str]) -> int:
    """Do what `User.post_all` does, but read `texts` in the calling thread, because that may block."""
    pipeline = PostPipeline(window, author)
    for batch in pipeline.packed(texts):
        wait(pipeline.add(batch))
    return wait(pipeline.finish())


def each_text(texts: str | Iterable[str]) -> Iterable[str]:
    """Treat a string as one text, and not as one text for each character. Raise Definite for other values."""
    if isinstance(texts, Mapping | bytes | bytearray) or not isinstance(texts, Iterable):
        raise definite(Reason.INVALID, f"pass a str or a list of them as the post, not {type(texts).__name__}")
    return (texts,) if isinstance(texts, str) else texts
