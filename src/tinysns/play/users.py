"""The two users of the playground: one posts, the other reads. Measures how long each write waits."""

import asyncio
import time
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from dataclasses import dataclass

from tinysns.client import Client, Session, TimelinePost
from tinysns.client.errors import Definite, Refusal, ReloadNeeded, SnsError, refusal
from tinysns.client.low_level import writes_of
from tinysns.domain.writes import PROBE, Answer, Post
from tinysns.runtime.tasks import Tasks

WRITER, FOLLOWER = "ann", "bob"
_NOT_FOLLOWING = (
    f"The post is stored, but {FOLLOWER} does not follow {WRITER}."
    f" To see the next posts here, run: sns follow {FOLLOWER} {WRITER}"
)
_SHOWN_POSTS = 12
_SHOWN_CHARACTERS = 500
_MEASURED_WRITES = 1_000
_MAX_WAITING = 12  # posts, and as many probes. Together they fit into the window of a session


@dataclass(frozen=True, slots=True)
class Measured:
    """A write. `at`: Unix time when it was sent. `ms`: until it was acknowledged."""

    number: int
    at: float
    ms: float

    @property
    def answered_at(self) -> float:
        return self.at + self.ms / 1000


@dataclass(slots=True, eq=False)
class ShownPost:
    """Times are Unix times, and 0 if unknown. `position` is 0 until the post is stored."""

    author: str
    text: str
    sent_at: float = 0.0
    received_at: float = 0.0
    position: int = 0


class Users:
    """`on_change` is called when a post has arrived or a write was acknowledged. Writes wait without a deadline."""

    def __init__(self, client: Client, tasks: Tasks, on_change: Callable[[], None]) -> None:
        self._client, self._tasks, self._on_change = client, tasks, on_change
        self._session = client.session()
        self._clock = asyncio.get_running_loop().time
        self._stored = deque[ShownPost](maxlen=_MAX_WAITING)  # to find their `sent_at` when they arrive
        self._unanswered: list[float] = []
        self._unacknowledged: list[ShownPost] = []
        self.writes = deque[Measured](maxlen=_MEASURED_WRITES)
        self.posts = deque[ShownPost](maxlen=_SHOWN_POSTS)
        """The posts that the reader has received, except deleted ones."""
        self.position = 0
        """The position of the last post that the reader has received."""
        self.problems: dict[str, str] = {}
        """Why a user cannot post or read, for example because a program has registered the name."""

    @property
    def waiting(self) -> list[ShownPost]:
        """The posts that are neither acknowledged nor in `posts`."""
        return [post for post in self._unacknowledged if not post.received_at]

    @property
    def waiting_since(self) -> float:
        """Unix time when the oldest unanswered write was sent; 0 if there is none."""
        return min(self._unanswered, default=0.0)

    async def enter(self) -> None:
        """Log both in, and let the reader follow the writer."""
        with suppress(Refusal):  # in a folder that was kept, all this has been done
            for user in (WRITER, FOLLOWER):
                await self._session.login(user)
            await self._session.follow(FOLLOWER, WRITER)
        self._tasks.start("reader", self._read())

    def post(self, text: str) -> None:
        """Send a post without waiting for the answer. Raise Definite."""
        if len(self._unacknowledged) >= _MAX_WAITING:
            raise Definite(f"{_MAX_WAITING} posts wait already; bring back a quorum first")
        write = Post(WRITER, (text,))
        answer = writes_of(self._session).submit(write)
        self._unacknowledged.append(ShownPost(WRITER, _shortened(text), time.time()))
        self._tasks.start("post", self._await_post(write, self._unacknowledged[-1], answer))
        self._on_change()

    async def probe(self, session: Session | None = None) -> None:
        """Measure a write that has no effect. By default, it goes through the session of the posts."""
        if len(self._unanswered) < _MAX_WAITING:
            with suppress(SnsError):  # such as a full disk, which a post reports
                await self._measure(writes_of(session or self._session).submit(PROBE))

    async def _await_post(self, write: Post, post: ShownPost, pending: Awaitable[Answer]) -> None:
        try:
            answer = await self._measure(pending)
            if error := refusal(write, answer.outcome):
                raise error
        except SnsError as e:
            self.problems[WRITER] = f"{WRITER} cannot post: {e}"
        else:
            self.problems.pop(WRITER, None)
            post.position = answer.position
            self._stored.append(post)
            self._match()
        self._unacknowledged.remove(post)
        self._on_change()
        if post.position > self.position:
            await self._report_unfollow()

    async def _report_unfollow(self) -> None:
        """Explain why a stored post does not arrive, if a program has ended the reader's follow."""
        with suppress(SnsError):  # the next post checks again
            followed = await self._client.following_page(FOLLOWER, prefix=WRITER, limit=1)
            if WRITER not in followed.users:
                self.problems[WRITER] = _NOT_FOLLOWING
                self._on_change()

    async def _measure(self, write: Awaitable[Answer]) -> Answer:
        at, began = time.time(), self._clock()
        self._unanswered.append(at)
        try:
            answer = await write
        finally:
            self._unanswered.remove(at)
        number = self.writes[-1].number + 1 if self.writes else 1
        self.writes.append(Measured(number, at, round((self._clock() - began) * 1000, 2)))
        self._on_change()
        return answer

    async def _read(self) -> None:
        try:
            with closing(self._client.timeline(FOLLOWER, newest=_SHOWN_POSTS, deletions=True)) as timeline:
                async for post in timeline:
                    if post.deleted:
                        self._remove(post.position)
                    else:
                        self._show(post)
                    self._on_change()
        except ReloadNeeded:
            self.posts.clear()
            self._tasks.start("reader", self._read())
        except SnsError as e:
            self.problems[FOLLOWER] = f"{FOLLOWER} cannot read: {e}"
            self._on_change()

    def _show(self, post: TimelinePost) -> None:
        shown = ShownPost(post.author, _shortened(post.text), 0.0, time.time(), post.position)
        if all(stored.position != post.position for stored in self._stored):
            # Until its acknowledgement brings the position, only the text identifies a post. Posts arrive in order.
            sent = next((one for one in self.waiting if (one.author, one.text) == (shown.author, shown.text)), None)
            if sent:
                sent.received_at, shown.sent_at = shown.received_at, sent.sent_at
        self.posts.append(shown)
        self.position = post.position
        self._match()

    def _remove(self, position: int) -> None:
        self.posts = deque((post for post in self.posts if post.position != position), maxlen=_SHOWN_POSTS)

    def _match(self) -> None:
        """A post can arrive before it is acknowledged, and the other way round."""
        sent_at = {post.position: post.sent_at for post in self._stored}
        for post in self.posts:
            post.sent_at = sent_at.get(post.position, post.sent_at)


def _shortened(text: str) -> str:
    return text if len(text) <= _SHOWN_CHARACTERS else f"{text[:_SHOWN_CHARACTERS]} ..."
