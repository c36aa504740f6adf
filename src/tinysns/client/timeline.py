"""A live timeline as an object: iterate over it, read it with a time limit, or close it from any thread."""

import asyncio
import math
import traceback
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator
from contextlib import suppress
from typing import Any, NoReturn, Self, TypeVar

from tinysns.client._deriving import Run
from tinysns.client._process import check_loop
from tinysns.client._reads.timeline import Start
from tinysns.client.errors import Definite, Reason, Unreachable, definite
from tinysns.client.results import TimelinePost
from tinysns.runtime.tasks import cancel
from tinysns.runtime.time_limit import TimeLimit

T = TypeVar("T")


class Timeline(AsyncGenerator[TimelinePost]):
    """The result of `Client.timeline`. It opens at its first use, and stays open after a timeout or cancellation.

    It ends with `close`, with the end of an `async with` block, with an error, or when nothing refers to it.
    `unanswered`: returns the error for an `open` that takes longer than `open_seconds`.
    """

    def __init__(
        self,
        batches: AsyncGenerator[list[TimelinePost]],
        cursor: int,
        open_seconds: float,
        unanswered: Callable[[], Unreachable],
    ) -> None:
        self._batches, self._cursor = batches, cursor
        self._open_seconds, self._unanswered = open_seconds, unanswered
        self._posts = deque[TimelinePost]()
        # A task reads the next batch, so that the cancellation of a caller does not reach the generator.
        self._reading: asyncio.Task[list[TimelinePost]] | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_open = self._is_closed = False

    @property
    def cursor(self) -> int:
        """The `after_position` from which another timeline continues this one, once this one is open."""
        return self._cursor

    async def open(self) -> Self:
        """Wait until the timeline has its starting point, and return it. `async with` calls this.

        Raise Unreachable after `Limits.deadline_seconds`, and Definite.
        """
        try:
            async with TimeLimit(self._open_seconds):
                while not self._is_open:
                    await self._read()
        except TimeoutError:
            raise self._unanswered() from None
        return self

    async def get(self, timeout_seconds: float | None = None) -> TimelinePost | None:
        """Return the next post, or None if none arrives in time. Raise Definite, with CLOSED once it is closed."""
        if timeout_seconds is not None and math.isnan(timeout_seconds):  # it would delay other timers of the loop
            raise definite(Reason.INVALID, "a timeout is a number of seconds or None, not nan")
        with suppress(TimeoutError):
            async with TimeLimit(timeout_seconds):
                while (post := self._take()) is None:
                    await self._read()
                return post
        return None

    def close(self) -> None:
        """End the timeline and the loops over it. You can call this from any thread, and repeat the call."""
        self._is_closed = True
        if self._loop is not None:
            with suppress(RuntimeError):  # the loop is closed, and has ended the timeline
                self._loop.call_soon_threadsafe(lambda: asyncio.ensure_future(self.aclose()))

    async def aclose(self) -> None:
        self._is_closed = True
        self._posts.clear()
        if self._reading is not None:
            await cancel(self._reading)
        await self._batches.aclose()

    async def __aenter__(self) -> Self:
        try:
            return await self.open()
        except BaseException:
            await self.aclose()
            raise

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def __anext__(self) -> TimelinePost:
        try:
            while (post := self._take()) is None:
                if self._is_closed:
                    raise StopAsyncIteration
                await self._wait_for_batch()
        except asyncio.CancelledError as e:
            # A cancelled task keeps this traceback, which must not keep the timeline open.
            traceback.clear_frames(e.__traceback__)
            del self
            raise
        return post

    async def asend(self, _: None, /) -> TimelinePost:
        return await anext(self)

    async def athrow(self, error: Any, value: Any = None, _: Any = None, /) -> NoReturn:
        await self.aclose()
        raise error if value is None else value

    def __del__(self) -> None:
        if self._reading is not None:  # without it, asyncio closes the generator
            with suppress(RuntimeError):
                self._reading.get_loop().call_soon_threadsafe(self._reading.cancel)

    def _take(self) -> TimelinePost | None:
        """Return a post that has arrived. Other threads may call this."""
        with suppress(IndexError):
            if not self._is_closed:
                post = self._posts.popleft()
                if not post.deleted:
                    self._cursor = post.position
                return post
        return None

    async def _read(self) -> None:
        if self._is_closed:
            raise _closed()
        await self._wait_for_batch()

    async def _wait_for_batch(self) -> None:
        check_loop(self._loop)
        if self._reading is None:
            self._loop = asyncio.get_running_loop()
            if self._is_closed:  # by another thread, which has not seen the loop
                return
            self._reading = self._loop.create_task(_next(self._batches), name="read a timeline")
            self._reading.add_done_callback(lambda task: task.cancelled() or task.exception())  # nobody may ask
        reading = self._reading
        if not reading.done():
            await asyncio.wait((reading,))
        if reading is self._reading:  # otherwise, another caller has taken the batch
            self._reading = None
            self._is_closed |= reading.cancelled() or reading.exception() is not None
            if not reading.cancelled():
                self._keep(reading.result())

    def _keep(self, batch: list[TimelinePost]) -> None:
        if isinstance(batch, Start):
            self._is_open, self._cursor = True, batch.cursor
        self._posts += batch


def _closed() -> Definite:
    return definite(Reason.CLOSED, "this timeline is closed; open another one from its cursor")


async def _next(batches: AsyncGenerator[list[TimelinePost]]) -> list[TimelinePost]:
    return await anext(batches, [])


class BlockingTimeline(Iterator[TimelinePost]):
    """The result of `BlockingClient.timeline`: a Timeline without asyncio. `with` opens and closes it."""

    def __init__(self, timeline: Timeline, wait: Run) -> None:
        self._timeline, self._wait = timeline, wait

    @property
    def cursor(self) -> int:
        """The `after_position` from which another timeline continues this one, once this one is open."""
        return self._timeline.cursor

    def open(self) -> Self:
        """Wait until the timeline has its starting point, and return it. Raise Unreachable or Definite."""
        self._wait(self._timeline.__aenter__())
        return self

    def get(self, timeout_seconds: float | None = None) -> TimelinePost | None:
        """Return the next post, or None if none arrives in time. Raise Definite, with CLOSED once it is closed."""
        return self._timeline._take() or self._unless_closed(self._timeline.get(timeout_seconds), _closed)

    def close(self) -> None:
        """End the timeline and the loops over it. You can call this from any thread, and repeat the call."""
        self._timeline.close()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(self, *_: object) -> None:
        self.close()

    def __next__(self) -> TimelinePost:
        return self._timeline._take() or self._unless_closed(self._timeline.asend(None), StopIteration)

    def send(self, _: None, /) -> TimelinePost:
        return next(self)

    def throw(self, error: Any, value: Any = None, _: Any = None, /) -> NoReturn:
        self.close()
        raise error if value is None else value

    def _unless_closed(self, work: Coroutine[Any, Any, T], end: Callable[[], Exception]) -> T:
        """Run `work`. Raise `end` if the timeline is closed, even if its client is closed as well."""
        if self._timeline._is_closed:
            work.close()
            raise end()
        try:
            return self._wait(work)
        except StopAsyncIteration:
            raise end() from None
