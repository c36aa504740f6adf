"""Send any number of posts of one author in order, with several batches in flight.

`add` waits while the session's window is full, so a slow service slows down the source. Batches take effect in order.
After a failure, the posts that certainly took effect are therefore the first ones.
"""

import asyncio
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Protocol

from tinysns.client.errors import Indefinite, SnsError, refusal
from tinysns.domain.writes import Answer, Post, Write

# Larger batches are not faster. All batches in flight are sent again when a master dies: 4 MiB with a full window.
_BATCH_POSTS = 64
_BATCH_BYTES = 64 * 1024


class Window(Protocol):
    """The part of a session that a flow uses."""

    async def room(self) -> None: ...

    def submit(self, write: Write) -> asyncio.Future[Answer]: ...


@dataclass(frozen=True, slots=True)
class _SentBatch:
    post: Post
    answer: asyncio.Future[Answer]

    def error(self) -> SnsError | None:
        """Return why this batch did not take effect, or None if it did. Call this only after its answer."""
        error = self.answer.exception()
        if error is None:
            return refusal(self.post, self.answer.result().outcome)
        if not isinstance(error, SnsError):
            raise error
        return error


class PostPipeline:
    """The posts of one author on their way through a session. Do not use it after an error."""

    def __init__(self, window: Window, author: str) -> None:
        self._window = window
        self._author = author
        self._flying: deque[_SentBatch] = deque()
        self._posted = 0

    async def add(self, texts: Sequence[str]) -> None:
        """Send one batch when the window has room. Raise SnsError if it or an earlier one failed: see `finish`."""
        try:
            while self._flying and self._flying[0].answer.done():
                self._settle()
            await self._window.room()
            post = Post(self._author, tuple(each_text(texts)))
            answer = self._window.submit(post)
            answer.add_done_callback(_looked_at)
            self._flying.append(_SentBatch(post, answer))
        except SnsError as e:
            raise await self._account(e) from None

    async def finish(self) -> int:
        """Wait for all answers, and return the number of posts. Raise SnsError.

        `posted` of the error is the number of posts that certainly took effect: the first ones. The error is Definite
        only if all others certainly had no effect.
        """
        try:
            while self._flying:
                await asyncio.wait((self._flying[0].answer,))
                self._settle()
        except SnsError as e:
            raise await self._account(e) from None
        return self._posted

    @property
    def posted(self) -> int:
        """How many posts certainly took effect until now: the first ones."""
        while self._flying and self._flying[0].answer.done() and self._flying[0].error() is None:
            self._settle()
        return self._posted

    def _settle(self) -> None:
        if error := self._flying[0].error():
            raise error
        self._posted += len(self._flying.popleft().post.texts)

    async def _account(self, error: SnsError) -> SnsError:
        """Wait until all batches are answered or have reached their deadlines. Return the error to raise."""
        if self._flying:
            await asyncio.wait([batch.answer for batch in self._flying])
        error.posted = self.posted
        errors = [batch.error() for batch in self._flying]
        if error.definite and not all(e is not None and e.definite for e in errors):
            posted, error = error.posted, Indefinite(f"{error}; later posts may have taken effect")
            error.posted = posted
        return error


def _looked_at(answer: asyncio.Future[Answer]) -> None:
    """Retrieve the error. Otherwise, asyncio logs it if the caller abandons the flow."""
    if not answer.cancelled():
        answer.exception()


def each_text(texts: str | Iterable[str]) -> Iterable[str]:
    """Treat a string as one text, and not as one text for each character."""
    return (texts,) if isinstance(texts, str) else texts


def packed(texts: str | Iterable[str]) -> Iterator[tuple[str, ...]]:
    """Group texts into batches of limited size."""
    batch, size_bytes = list[str](), 0
    for text in each_text(texts):
        text_bytes = len(text.encode(errors="surrogatepass"))  # `add` rejects text that is not valid UTF-8
        if batch and (len(batch) == _BATCH_POSTS or size_bytes + text_bytes > _BATCH_BYTES):
            yield tuple(batch)
            batch, size_bytes = [], 0
        batch.append(text)
        size_bytes += text_bytes
    if batch:
        yield tuple(batch)
