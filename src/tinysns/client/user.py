"""The calls of one user, whose name and token are given once."""

from collections.abc import AsyncGenerator, Callable, Iterable, Sequence

from tinysns.client.reads import Reads
from tinysns.client.results import PostPage, TimelinePost, UserPage
from tinysns.client.session import Session
from tinysns.domain.paging import DEFAULT_LIMIT
from tinysns.domain.writes import Answer


class User:
    """A user of a client, from `Client.user`. Its methods are those of Session and Client, without the name.

    It has one session, so its writes take effect in the order of the calls. It needs no closing.

    `calls_with`: returns the reads and a new session for a token.
    """

    def __init__(self, name: str, token: str, calls_with: Callable[[str], tuple[Reads, Session]]) -> None:
        self.name = name
        self._calls_with = calls_with
        self._reads, self._session = calls_with(token)

    @property
    def session(self) -> Session:
        """The session of this user's writes, for `room`, `submit` and `drain`."""
        return self._session

    async def login(self) -> Answer:
        """Log in. The first login creates the user."""
        return await self._session.login(self.name)

    async def register(self, token: str) -> Answer:
        """Protect the name with this token, and send it with all later calls. An empty token frees the name.

        Use a random token, such as secrets.token_urlsafe(32), and store it first: a lost token cannot be recovered.
        """
        with_token = self._calls_with(token)  # first, because it rejects a token that this client cannot send
        answer = await self._session.register(self.name, token)
        self._reads, self._session = with_token
        return answer

    async def follow(self, target: str) -> Answer:
        return await self._session.follow(self.name, target)

    async def unfollow(self, target: str) -> Answer:
        return await self._session.unfollow(self.name, target)

    async def post(self, texts: str | Sequence[str]) -> int:
        """Post one text, or all of `texts` or none. Return the position of the first."""
        return await self._session.post(self.name, texts)

    async def post_all(self, texts: str | Iterable[str]) -> int:
        """Post any number of texts in order, and return how many."""
        return await self._session.post_all(self.name, texts)

    async def delete_post(self, position: int) -> bool:
        return await self._reads.delete_post(self.name, position)

    def timeline(self, after_position: int = 0, *, newest: int = 0) -> AsyncGenerator[TimelinePost]:
        """Yield the posts of the authors that this user follows. Then wait for new ones."""
        return self._reads.timeline(self.name, after_position, newest=newest)

    def timeline_batches(self, after_position: int = 0, *, newest: int = 0) -> AsyncGenerator[list[TimelinePost]]:
        """Yield the posts of `timeline` in batches. No batch is empty: for heartbeats, use the method of Client."""
        return self._reads.timeline_batches(self.name, after_position, newest=newest, heartbeat_ms=0)

    async def history(self, after_position: int = 0, *, newest: int = 0) -> list[TimelinePost]:
        """Return the posts of the timeline up to now."""
        return await self._reads.history(self.name, after_position, newest=newest)

    async def timeline_page(self, cursor: int = 0, *, limit: int = DEFAULT_LIMIT, forwards: bool = False) -> PostPage:
        return await self._reads.timeline_page(self.name, cursor, limit=limit, forwards=forwards)

    async def followers_page(
        self, cursor: str = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        return await self._reads.followers_page(self.name, cursor, limit=limit, prefix=prefix, count=count)

    async def following_page(
        self, cursor: str = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        return await self._reads.following_page(self.name, cursor, limit=limit, prefix=prefix, count=count)
