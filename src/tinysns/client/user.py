"""The calls of one user, whose name and token are given once."""

from collections.abc import AsyncGenerator, Callable

from tinysns.client._deriving import for_user
from tinysns.client.reads import Reads
from tinysns.client.results import TimelinePost
from tinysns.client.session import Session
from tinysns.client.timeline import Timeline
from tinysns.domain.writes import Answer


def _session(user: "User") -> Session:
    return user.session


def _reads(user: "User") -> Reads:
    if (token := user.session._token) != user._reads._token:  # a registration has taken effect, perhaps after its call
        user._reads, _ = user._calls_with(token)
    return user._reads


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

    login = for_user(_session, Session.login)
    follow = for_user(_session, Session.follow)
    unfollow = for_user(_session, Session.unfollow)
    post = for_user(_session, Session.post)
    post_all = for_user(_session, Session.post_all)
    delete_post = for_user(_session, Session.delete_post)
    get_post = for_user(_reads, Reads.get_post)
    history = for_user(_reads, Reads.history)
    timeline_page = for_user(_reads, Reads.timeline_page)
    author_page = for_user(_reads, Reads.author_page)
    followers_page = for_user(_reads, Reads.followers_page)
    following_page = for_user(_reads, Reads.following_page)

    async def register(self, token: str, *, new: bool = False) -> Answer:
        """Protect the name with this token, and send it with all later calls. An empty token frees the name.

        Use a random token, such as secrets.token_urlsafe(32), and store it first: a lost token cannot be recovered.
        `new`: raise Refusal with the reason NAME_TAKEN if the user exists.
        """
        self._calls_with(token)  # rejects a token that this client cannot send
        return await self._session._register(self.name, token, new=new, new_token=token)

    def timeline(
        self, after_position: int | None = 0, *, newest: int = 0, from_now: bool = False, deletions: bool = False
    ) -> Timeline:
        """Return the posts of the authors that this user follows, as `Client.timeline` does."""
        return _reads(self).timeline(self.name, after_position, newest=newest, from_now=from_now, deletions=deletions)

    def timeline_batches(
        self, after_position: int | None = 0, *, newest: int = 0
    ) -> AsyncGenerator[list[TimelinePost]]:
        """Yield the posts of `timeline` in batches. No batch is empty: for heartbeats, use the method of Client."""
        return _reads(self).timeline_batches(self.name, after_position, newest=newest, heartbeat_ms=0)
