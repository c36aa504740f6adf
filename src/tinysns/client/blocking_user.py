"""The calls of one user, without asyncio."""

from collections.abc import Callable, Iterable

from tinysns.client._deriving import Run, blocking
from tinysns.client._writes.pipeline import post_from_thread
from tinysns.client.timeline import BlockingTimeline, Timeline
from tinysns.client.user import User


def _user(user: "BlockingUser") -> User:
    return user._user


class BlockingUser:
    """A user of a BlockingClient, from its method `user`. Its methods do the same as those of User.

    `wait`: runs a coroutine on the client's event loop. `each_post`: reads a timeline there.
    """

    def __init__(
        self,
        user: User,
        wait: Run,
        each_post: Callable[[Timeline], BlockingTimeline],
    ) -> None:
        self.name = user.name
        self._user, self._wait, self._each_post = user, wait, each_post

    login = blocking(_user, User.login)
    register = blocking(_user, User.register)
    follow = blocking(_user, User.follow)
    unfollow = blocking(_user, User.unfollow)
    post = blocking(_user, User.post)
    delete_post = blocking(_user, User.delete_post)
    get_post = blocking(_user, User.get_post)
    history = blocking(_user, User.history)
    timeline_page = blocking(_user, User.timeline_page)
    author_page = blocking(_user, User.author_page)
    followers_page = blocking(_user, User.followers_page)
    following_page = blocking(_user, User.following_page)

    def post_all(self, texts: str | Iterable[str]) -> int:
        return post_from_thread(self._wait, self._user.session, self.name, texts)

    def timeline(
        self, after_position: int | None = 0, *, newest: int = 0, from_now: bool = False, deletions: bool = False
    ) -> BlockingTimeline:
        """Return posts as `Client.timeline` does.

        With `from_now`, this call opens the timeline: you get every post that is sent after it has returned.
        """
        timeline = self._user.timeline(after_position, newest=newest, from_now=from_now, deletions=deletions)
        return self._each_post(timeline).open() if from_now else self._each_post(timeline)
