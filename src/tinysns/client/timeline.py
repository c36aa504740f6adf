"""A live timeline as an object: iterate over it, read it with a time limit, or close it from any thread."""

import asyncio
import math
import traceback
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import AbstractAsyncContextManager, suppress
from numbers import Real
from typing import Any, Self, TypeVar

from tinysns.client._deriving import Run
from tinysns.client._process import check_loop
from tinysns.client._reads.cursor import position_after
from tinysns.client._reads.from_now import FromNow
from tinysns.client._reads.timeline import State, Subscription
from tinysns.client.errors import Definite, Reason, Unreachable, definite
from tinysns.client.results import TimelinePost, decode_batch
from tinysns.runtime.limiter import Deadline
from tinysns.runtime.time_limit import TimeLimit
from tinysns.wire.v1.sns_pb2 import Posts

T = TypeVar("T")


class Timeline(AsyncIterator[TimelinePost]):
    """The result of `Client.timeline`. It opens at its first use, and stays open after a timeout or cancellation.

    It ends with `close`, with the end of an `async with` block, with an error, or when nothing refers to it.
    `batches`: opens the queue of its batches.
    `unanswered`: returns the error for an `open` that takes longer than `open_seconds`.
    `place`: surrounds the wait of `open`, and raises TimeoutError at its deadline.
    `from_now`: tells `batches` where such a timeline starts.
    """

    def __init__(
        self,
        batches: Callable[[], Subscription],
        cursor: int,
        open_seconds: float,
        unanswered: Callable[[], Unreachable],
        place: Callable[[Deadline], AbstractAsyncContextManager[object]] = lambda limit: TimeLimit(limit.left_seconds),
        from_now: FromNow | None = None,
    ) -> None:
        self._from_now = from_now
        self._subscribe = batches
        self._after_position = cursor
        self._open_seconds = open_seconds
        self._unanswered = unanswered
        self._place = place
        self._subscription: Subscription | None = None  # from the first use on
        self._loop: asyncio.AbstractEventLoop | None = None  # of the first use
        self._posts = deque[TimelinePost]()  # the rest of one batch
        self._last_position = 0  # up to which the program has got all posts
        self._batch_end: tuple[TimelinePost | None, int] = None, 0  # the last of `_posts`, and the position after it
        self._openings = list[asyncio.Timeout]()  # of the running calls of `open`; `close` lets them expire
        self._is_closed = False

    @property
    def cursor(self) -> int:
        """The `after_position` from which another timeline continues this one, once this one is open."""
        return self._last_position or self._start_position or self._after_position

    async def open(self) -> Self:
        """Wait until the timeline has its starting point, and return it. `async with` calls this.

        Raise Unreachable after `Limits.deadline_seconds`, and Definite.
        """
        if self._start_position is not None:
            return self
        check_loop(self._loop)
        self._loop = asyncio.get_running_loop()
        if self._is_closed:
            raise _closed()
        self._note_use()
        try:
            async with TimeLimit(None) as until_closed:
                self._openings.append(until_closed)
                try:
                    async with self._place(Deadline.after(self._open_seconds)):
                        while self._start_position is None:
                            self._refill()
                            await self._changed()
                finally:
                    self._openings.remove(until_closed)
        except TimeoutError:
            raise (_closed() if self._is_closed else self._unanswered()) from None
        finally:
            self._note_end_of_wait()
        return self

    async def get(self, timeout_seconds: float | None = None) -> TimelinePost | None:
        """Return the next post, or None if none arrives in time. With 0, return a post only if it has arrived.

        Raise Definite, with CLOSED once the timeline is closed.
        """
        _check_timeout(timeout_seconds)
        if post := self._next_arrived():
            return post
        try:
            with suppress(TimeoutError):
                async with TimeLimit(timeout_seconds):  # even with 0, the loop runs: the program may await nothing else
                    while post is None:
                        await self._changed()
                        post = self._next_arrived()
        finally:
            self._note_end_of_wait()
        return post or self._next_arrived()

    def close(self) -> None:
        """End the timeline and the loops over it. You can call this from any thread, and repeat the call."""
        self._is_closed = True
        if self._loop is not None:
            with suppress(RuntimeError):  # the loop is closed, and has ended the timeline
                self._loop.call_soon_threadsafe(self._close_on_loop)

    async def aclose(self) -> None:
        if self._loop is asyncio.get_running_loop():
            self._close_on_loop()
        else:
            self.close()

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
            while (post := self._next_arrived()) is None:
                if self._is_closed or self._subscription is None:
                    raise StopAsyncIteration
                await self._subscription.changed()
        except asyncio.CancelledError as e:
            self._note_end_of_wait()
            # A cancelled task keeps this traceback, which must not keep the timeline open.
            traceback.clear_frames(e.__traceback__)
            del self
            raise
        return post

    def _note_write(self) -> None:
        self._note_end_of_wait()

    def __del__(self) -> None:
        if not self._is_closed:
            self.close()

    @property
    def _start_position(self) -> int | None:
        return self._subscription.cursor.start_position if self._subscription else None

    def _note_use(self) -> None:
        if self._from_now is not None:
            self._from_now.note_use(self)

    def _note_end_of_wait(self) -> None:
        """If the program goes on before a master has set the start of `from_now`, that start could be too late."""
        if self._from_now is not None and not self._from_now.is_late and self._start_position is None:
            self._from_now.is_late = True
            if self._subscription is not None and self._subscription.state is not State.ENDED:
                self._subscription.close()
                self._subscription = None

    def _take(self) -> TimelinePost | None:
        """Return the next post of the current batch. Other threads may call this."""
        if self._is_closed or not self._posts:
            return None
        try:
            post = self._posts.popleft()
        except IndexError:  # another thread was faster
            return None
        if not post.deleted:
            self._last_position = post.position
        last, end_position = self._batch_end
        if post is last:
            self._last_position = max(self._last_position, end_position)
        return post

    def _next_arrived(self) -> TimelinePost | None:
        while (post := self._take()) is None and self._refill():
            pass
        return post

    def _refill(self) -> bool:
        """Take a batch from the queue, and return whether there was one. The first call opens the queue."""
        if self._is_closed:
            return False
        check_loop(self._loop)
        try:
            if self._subscription is None:
                self._loop = asyncio.get_running_loop()
                self._note_use()
                self._subscription = self._subscribe()
            message = self._subscription.take_message()
        except Exception:  # each error ends the timeline
            self._close_on_loop()
            raise
        # Another thread may have closed the timeline before it had a loop.
        if self._is_closed or (message is None and self._subscription.state is State.ENDED):
            self._close_on_loop()
        elif message is not None:
            self._add_batch(Posts.FromString(message[0]), message[1])
            return True
        return False

    def _add_batch(self, message: Posts, new_after: int) -> None:
        if batch := decode_batch(message, new_after):
            self._batch_end = batch[-1], position_after(message)
            self._posts += batch
        elif not self._posts:
            self._last_position = max(self._last_position, position_after(message))

    async def _changed(self) -> None:
        if self._is_closed or self._subscription is None:
            raise _closed()
        await self._subscription.changed()

    def _close_on_loop(self) -> None:
        self._is_closed = True
        self._posts.clear()
        if self._subscription is not None:
            self._subscription.close()
        for opening in self._openings:
            if opening.when() is None:
                opening.reschedule(0)


def _closed() -> Definite:
    return definite(Reason.CLOSED, "this timeline is closed; open another one from its cursor")


def _check_timeout(seconds: object) -> None:
    if seconds is not None and (not isinstance(seconds, Real) or math.isnan(seconds)):  # nan would delay other timers
        raise definite(Reason.INVALID, f"a timeout is a number of seconds or None, not {seconds!r:.80}")


class BlockingTimeline(Iterator[TimelinePost]):
    """The result of `BlockingClient.timeline`: a Timeline without asyncio. `with` opens and closes it."""

    def __init__(self, timeline: Timeline, wait: Run) -> None:
        self._timeline, self._wait = timeline, wait
        if timeline._from_now is not None:
            timeline._from_now.note_blocking_call()

    @property
    def cursor(self) -> int:
        """The `after_position` from which another timeline continues this one, once this one is open."""
        return self._timeline.cursor

    def open(self) -> Self:
        """Wait until the timeline has its starting point, and return it. Raise Unreachable or Definite."""
        self._wait(self._timeline.__aenter__())
        return self

    def get(self, timeout_seconds: float | None = None) -> TimelinePost | None:
        """Return the next post, or None if none arrives in time. With 0, return a post only if it has arrived.

        Raise Definite, with CLOSED once the timeline is closed.
        """
        return self._timeline._take() or self._unless_closed(self._timeline.get(timeout_seconds), _closed)

    def close(self) -> None:
        """End the timeline and the loops over it. You can call this from any thread, and repeat the call."""
        self._timeline.close()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(self, *_: object) -> None:
        self.close()

    def __next__(self) -> TimelinePost:
        return self._timeline._take() or self._unless_closed(self._timeline.__anext__(), StopIteration)

    def _unless_closed(self, work: Coroutine[Any, Any, T], end: Callable[[], Exception]) -> T:
        """Run `work`. Raise `end` if the timeline is closed, even if its client is closed as well."""
        if self._timeline._is_closed:
            work.close()
            raise end()
        try:
            return self._wait(work)
        except StopAsyncIteration:
            raise end() from None
