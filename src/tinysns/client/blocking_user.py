"""The calls of one user, without asyncio."""

from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Iterator, Sequence
from typing import Any, Protocol, TypeVar

from tinysns.client._deriving import blocking
from tinysns.client._writes.pipeline import PostPipeline, packed
from tinysns.client.results import TimelinePost
from tinysns.client.user import User

T = TypeVar("T")


class _Wait(Protocol):
    def __call__(self, work: Coroutine[Any, Any, T], /) -> T: ...


def _user(user: "BlockingUser") -> User:
    return user._user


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

    login = blocking(_user, User.login)
    register = blocking(_user, User.register)
    follow = blocking(_user, User.follow)
    unfollow = blocking(_user, User.unfollow)
    post = blocking(_user, User.post)
    delete_post = blocking(_user, User.delete_post)
    history = blocking(_user, User.history)
    timeline_page = blocking(_user, User.timeline_page)
    followers_page = blocking(_user, User.followers_page)
    following_page = blocking(_user, User.following_page)

    def post_all(self, texts: str | Iterable[str]) -> int:
        pipeline = PostPipeline(self._user.session, self.name)
        for batch in packed(texts):  # in the caller's thread, because `texts` may block
            self._wait(pipeline.add(batch))
        return self._wait(pipeline.finish())

    def timeline(self, after_position: int = 0, *, newest: int = 0) -> Iterator[TimelinePost]:
        return self._each_post(self._user.timeline_batches(after_position, newest=newest))
