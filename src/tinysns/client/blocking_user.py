"""The calls of one user, without asyncio."""

from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Iterator, Sequence
from typing import Any, Protocol, TypeVar

from tinysns.client._writes.pipeline import PostPipeline, packed
from tinysns.client.results import PostPage, TimelinePost, UserPage
from tinysns.client.user import User
from tinysns.domain.paging import DEFAULT_LIMIT
from tinysns.domain.writes import Answer

T = TypeVar("T")


class _Wait(Protocol):
    def __call__(self, work: Coroutine[Any, Any, T], /) -> T: ...


class BlockingUser:
    """A user of a BlockingClient, from its method `user`. Its methods do the same as those of User.

    `wait`: runs a coroutine on the client's event loop. `each_post`: reads a timeline there.
    """

    def __init__(
        self,
        user: User,
        wait: _Wait,
        each_post: Callable[[AsyncGenerator[Sequence[TimelinePost]]], Iterator[TimelinePost]],
    ) -> None:
        self.name = user.name
        self._user, self._wait, self._each_post = user, wait, each_post

    def login(self) -> Answer:
        return self._wait(self._user.login())

    def register(self, token: str) -> Answer:
        return self._wait(self._user.register(token))

    def follow(self, target: str) -> Answer:
        return self._wait(self._user.follow(target))

    def unfollow(self, target: str) -> Answer:
        return self._wait(self._user.unfollow(target))

    def post(self, texts: str | Sequence[str]) -> int:
        return self._wait(self._user.post(texts))

    def post_all(self, texts: str | Iterable[str]) -> int:
        pipeline = PostPipeline(self._user.session, self.name)
        for batch in packed(texts):  # in the caller's thread, because `texts` may block
            self._wait(pipeline.add(batch))
        return self._wait(pipeline.finish())

    def delete_post(self, position: int) -> bool:
        return self._wait(self._user.delete_post(position))

    def timeline(self, after_position: int = 0, *, newest: int = 0) -> Iterator[TimelinePost]:
        return self._each_post(self._user.timeline_batches(after_position, newest=newest))

    def history(self, after_position: int = 0, *, newest: int = 0) -> list[TimelinePost]:
        return self._wait(self._user.history(after_position, newest=newest))

    def timeline_page(self, cursor: int = 0, *, limit: int = DEFAULT_LIMIT, forwards: bool = False) -> PostPage:
        return self._wait(self._user.timeline_page(cursor, limit=limit, forwards=forwards))

    def followers_page(
        self, cursor: str = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        return self._wait(self._user.followers_page(cursor, limit=limit, prefix=prefix, count=count))

    def following_page(
        self, cursor: str = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        return self._wait(self._user.following_page(cursor, limit=limit, prefix=prefix, count=count))
