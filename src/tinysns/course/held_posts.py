"""Store the posts that timeline streams receive, and limit how many can wait.

If a stream has no room for another post, it is not read, and flow control stops its client. Streams that already hold
posts fill only half of the total. So they do not delay the others, and each continues when its own posts are stored.
The other half is for first posts, and for the last post of a client that hangs up. If that half is full as well, first
posts wait in order, and last posts are dropped.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from functools import partial
from typing import Any

from tinysns.course.backend import WriteSession
from tinysns.domain.names import MAX_BATCH_BYTES
from tinysns.domain.writes import Outcome, Post
from tinysns.rpc.failures import CallFailed, denied, unknown_user
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.tasks import Tasks

log = logging.getLogger(__name__)

# At either limit, a stream is not read until one of its posts is stored.
MAX_HELD_POSTS = 256
MAX_HELD_BYTES = MAX_BATCH_BYTES  # held posts become one write
MAX_TOTAL_HELD_BYTES = 64 * 1024 * 1024  # of all streams of a process; at this limit, none is read (see above)
NO_SPACE_PAUSE_SECONDS = 5.0
# Approximate memory besides the texts. It counts for the total, which would otherwise admit millions of short posts.
_POST_OVERHEAD_BYTES = 64
_WRITER_OVERHEAD_BYTES = 8 * 1024


class PostPool:
    """State that all streams of a process share."""

    def __init__(self, new_session: Callable[[], WriteSession], tasks: Tasks) -> None:
        self.new_session, self.tasks = new_session, tasks
        self._held_posts = self.held_bytes = 0
        self.writers = set[asyncio.Task[None]]()
        """one for each stream with held posts, even if its client has disconnected"""
        self.lost = LogLimit(log)
        self._queue = asyncio.Lock()  # serves the callers of `room` in order
        self._freed = asyncio.Event()
        self._disks_are_full = False
        self._trying = asyncio.Lock()

    def has_room(self, size_bytes: int, share: float = 1.0) -> bool:
        """Return whether one more post fits into this share of the total."""
        overhead_bytes = self._held_posts * _POST_OVERHEAD_BYTES + len(self.writers) * _WRITER_OVERHEAD_BYTES
        return self.held_bytes + overhead_bytes + size_bytes <= share * MAX_TOTAL_HELD_BYTES

    async def room(self, size_bytes: int) -> None:
        """Wait until one more post fits into the total, in the order of the calls."""
        async with self._queue:
            while not self.has_room(size_bytes):
                self._freed.clear()
                await self._freed.wait()

    def hold(self, count: int, size_bytes: int) -> None:
        """Add to the held posts; negative numbers remove."""
        self._held_posts += count
        self.held_bytes += size_bytes
        if count < 0:
            self._freed.set()

    def start_writer(self, name: str, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        writer = self.tasks.start(name, work)
        self.writers.add(writer)
        writer.add_done_callback(self._remove_writer)
        return writer

    def _remove_writer(self, writer: asyncio.Task[None]) -> None:
        self.writers.discard(writer)
        self._freed.set()

    async def when_there_is_space(self, write: Callable[[], Awaitable[Outcome]]) -> Outcome:
        """Repeat a write that is refused for lack of disk space, because a course client never sends a post again.

        Each try adds an item to the log on the full disks. So one writer tries, and the others wait for its success.
        """
        while True:
            if self._disks_are_full:
                async with self._trying:
                    while self._disks_are_full:
                        await asyncio.sleep(NO_SPACE_PAUSE_SECONDS)
                        if (outcome := await write()) is not Outcome.NO_SPACE:
                            self._disks_are_full = outcome is not Outcome.DONE  # only a stored post proves space
                            return outcome
            if (outcome := await write()) is not Outcome.NO_SPACE:
                return outcome
            self._disks_are_full = True


class HeldPosts:
    """The held posts of one stream. One write runs at a time. Posts that arrive during it become the next write.

    Most streams never post, so the objects for writing are created with the first post.

    `on_failure`: called once no post waits, if one was refused or has an unknown outcome. `stored` then raises.
    """

    _stored: asyncio.Event
    """set after each write"""

    def __init__(self, user: str, pool: PostPool, on_failure: Callable[[], None] = lambda: None) -> None:
        self._user, self._pool, self._on_failure = user, pool, on_failure
        self._waiting: list[bytes] = []  # encoded, because a string can take four times as much
        self._session: WriteSession | None = None
        self._writer: asyncio.Task[None] | None = None
        self._failure: CallFailed | None = None
        self.count = self.size_bytes = 0

    @property
    def begun(self) -> bool:
        """Whether this stream has posted."""
        return self._writer is not None

    async def add(self, text: str) -> None:
        """Hold a post, once there is room for it. Raise CallFailed if an earlier post was refused."""
        encoded = text.encode()
        del text  # thousands of streams can wait here
        try:
            while self.count and not self._has_capacity(len(encoded)):
                self._stored.clear()
                await self._stored.wait()
            if self._failure is None and not self.count:
                await self._pool.room(len(encoded))
        finally:  # also write this post if the client hangs up while it waits for room
            if self._failure is None:
                self._hold_or_drop(encoded)
        self._check()

    async def stored(self) -> None:
        """Return once all posts are stored. Raise CallFailed if one was refused."""
        if self._writer is not None:
            await asyncio.wait((self._writer,))
        self._check()

    def _check(self) -> None:
        if self._failure is not None:
            raise self._failure

    def _has_capacity(self, size_bytes: int) -> bool:
        return (
            self.count < MAX_HELD_POSTS
            and self.size_bytes + size_bytes <= MAX_HELD_BYTES
            and self._pool.has_room(size_bytes, share=0.5)
        )

    def _hold_or_drop(self, text: bytes) -> None:
        if not self._pool.has_room(len(text)):
            self._pool.lost.warn(f"a post of {self._user} is dropped: its stream has ended, and too many posts wait")
            return
        self._waiting.append(text)
        self._hold(1, len(text))
        if self._writer is None:
            self._stored = asyncio.Event()
        if self._writer is None or self._writer.done():
            self._writer = self._pool.start_writer(f"posts of {self._user}", self._write_all())

    def _hold(self, count: int, size_bytes: int) -> None:
        """Add to the held posts; negative numbers remove."""
        self.count += count
        self.size_bytes += size_bytes
        self._pool.hold(count, size_bytes)

    async def _write_all(self) -> None:
        """Write until no post waits, or until a post is refused."""
        while self._waiting:
            # All in one write, except a last post that was added without room when its client hung up.
            count = len(self._waiting) - (self.size_bytes > MAX_HELD_BYTES)
            texts, self._waiting = self._waiting[:count], self._waiting[count:]
            try:
                outcome = await self._pool.when_there_is_space(partial(self._write, texts))
                if outcome is not Outcome.DONE:
                    raise denied(self._user) if outcome is Outcome.DENIED else unknown_user(self._user)
            except asyncio.CancelledError:
                self._pool.lost.warn(f"{self.count} posts of {self._user} may be missing: the process has stopped")
                raise
            except CallFailed as e:
                self._pool.lost.warn(f"{len(texts)} posts of {self._user} may be missing: {e}")
                self._session, self._failure = None, e
                if e.definite is not False:  # after an unknown outcome, the held posts are still written
                    texts, self._waiting = texts + self._waiting, []
            self._hold(-len(texts), -sum(map(len, texts)))
            self._stored.set()
        if self._failure is not None:
            self._on_failure()

    async def _write(self, texts: Sequence[bytes]) -> Outcome:
        self._session = self._session or self._pool.new_session()
        return (await self._session.write(Post(self._user, tuple(text.decode() for text in texts)))).outcome
