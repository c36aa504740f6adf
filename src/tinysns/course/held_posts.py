"""Store the posts that timeline streams receive, and limit how many can wait.

If a stream has no room for another post, it is not read, and flow control stops its client. A stream without held posts
always has room for one, whatever the other streams hold. So no stream waits for another, and each continues when its
own posts are stored.
"""

import asyncio
import logging
from collections.abc import Callable

from tinysns.course.backend import WriteSession
from tinysns.domain.names import MAX_BATCH_BYTES
from tinysns.domain.writes import Outcome, Post
from tinysns.rpc.failures import CallFailed, denied, unknown_user
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.tasks import Tasks

log = logging.getLogger(__name__)

MAX_HELD_POSTS = 256
MAX_HELD_BYTES = MAX_BATCH_BYTES  # held posts become one write
MAX_TOTAL_HELD_BYTES = 64 * 1024 * 1024  # of all streams of a process together
NO_SPACE_PAUSE_SECONDS = 5.0


class PostPool:
    """State that all streams of a process share."""

    def __init__(self, new_session: Callable[[], WriteSession], tasks: Tasks) -> None:
        self.new_session, self.tasks = new_session, tasks
        self.held_bytes = 0
        self.writers = set[asyncio.Task[None]]()
        """one for each stream with held posts, even if its client has disconnected"""
        self.lost = LogLimit(log)


class HeldPosts:
    """The held posts of one stream. One write runs at a time. Posts that arrive during it become the next write.

    Most streams never post, so the objects for writing are created with the first post.
    """

    _stored: asyncio.Event
    """set after each write"""

    def __init__(self, user: str, pool: PostPool) -> None:
        self._user, self._pool = user, pool
        self._waiting: list[str] = []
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
        size_bytes = len(text.encode())
        try:
            while self._failure is None and not self._has_capacity(size_bytes):
                self._stored.clear()
                await self._stored.wait()
        finally:  # also write this post if the client hangs up while it waits for room
            if self._failure is None:
                self._waiting.append(text)
                self._hold(1, size_bytes)
                self._write()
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
        return not self.count or (
            self.count < MAX_HELD_POSTS
            and self.size_bytes + size_bytes <= MAX_HELD_BYTES
            and self._pool.held_bytes + size_bytes <= MAX_TOTAL_HELD_BYTES
        )

    def _hold(self, count: int, size_bytes: int) -> None:
        """Add to the held posts; negative numbers remove."""
        self.count += count
        self.size_bytes += size_bytes
        self._pool.held_bytes += size_bytes

    def _write(self) -> None:
        """Start the writer unless it runs."""
        if self._writer is None:
            self._stored = asyncio.Event()
        if self._writer is None or self._writer.done():
            self._writer = self._pool.tasks.start(f"posts of {self._user}", self._write_all())
            self._pool.writers.add(self._writer)
            self._writer.add_done_callback(self._pool.writers.discard)

    async def _write_all(self) -> None:
        """Write until no post waits, or until a post is refused."""
        while self._waiting:
            # All in one write, except a last post that was added without room when its client hung up.
            count = len(self._waiting) - (self.size_bytes > MAX_HELD_BYTES)
            texts, self._waiting = self._waiting[:count], self._waiting[count:]
            try:
                self._session = self._session or self._pool.new_session()
                outcome = await _write_when_there_is_space(self._session, Post(self._user, tuple(texts)))
                if outcome is not Outcome.DONE:
                    raise denied(self._user) if outcome is Outcome.DENIED else unknown_user(self._user)
            except asyncio.CancelledError:
                self._pool.lost.warn(f"{self.count} posts of {self._user} may be missing: the process has stopped")
                raise
            except CallFailed as e:
                self._pool.lost.warn(f"{len(texts)} posts of {self._user} may be missing: {e}")
                self._session = None
                if e.definite is not False:  # after an unknown outcome, later posts are still written
                    self._failure = e
                    texts, self._waiting = texts + self._waiting, []
            self._hold(-len(texts), -sum(len(text.encode()) for text in texts))
            self._stored.set()


async def _write_when_there_is_space(session: WriteSession, post: Post) -> Outcome:
    """Repeat a post that was refused for lack of disk space, because a course client never sends it again."""
    while True:
        outcome = (await session.write(post)).outcome
        if outcome is not Outcome.NO_SPACE:
            return outcome
        await asyncio.sleep(NO_SPACE_PAUSE_SECONDS)
