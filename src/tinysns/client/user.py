"""The calls of one user, whose name and token are given once, with asyncio and without."""

from collections.abc import Callable, Iterable, Sequence

from tinysns.client._deriving import Run, blocking, for_user
from tinysns.client.pipeline import each_text, post_from_thread
from tinysns.client.reads import Reads
from tinysns.client.timeline import BlockingTimeline, Timeline
from tinysns.client.write_queue import WriteQueue
from tinysns.domain.writes import Answer, Deletion, Follow, Login, Outcome, Post, Unfollow


def _reads(user: "User") -> Reads:
    return user._reads_with(user._writes.token)  # a registration can change the token, even after its call has failed


class User:
    """A user of a client, from `Client.user`. Its writes take effect in the order of the calls. It needs no closing.

    Its methods raise SnsError. `reads_with`: returns the reads for a token, or raises ValueError if it cannot be sent.
    """

    def __init__(self, name: str, writes: WriteQueue, reads_with: Callable[[str], Reads]) -> None:
        self.name = name
        self._writes, self._reads_with = writes, reads_with

    async def login(self) -> Answer:
        """Log in. The first login creates the user, with the outcome DONE. Later ones have WELCOME_BACK."""
        return await self._writes.call(Login(self.name))

    async def register(self, token: str, *, new: bool = False) -> Answer:
        """Protect the name with this token, and send it with all later calls.

        Use a random token, such as secrets.token_urlsafe(32), and store it first: only an operator can replace it.
        Raise Refusal with DENIED if the name has another token, and ValueError for a token that cannot be sent.

        `new`: raise Refusal with the reason NAME_TAKEN if the user exists. After Indefinite, retry with the same token.
        """
        self._reads_with(token)
        return await self._writes.register(self.name, token, new=new, new_token=token)

    async def revoke(self) -> Answer:
        """Let anyone use the name again. Raise Refusal with DENIED or UNKNOWN_USER."""
        return await self._writes.revoke(self.name, new_token="")

    async def follow(self, target: str) -> Answer:
        """Raise Refusal with UNKNOWN_USER or ALREADY_FOLLOWING."""
        return await self._writes.call(Follow(self.name, target))

    async def unfollow(self, target: str) -> Answer:
        """Raise Refusal with UNKNOWN_USER, NOT_FOLLOWING or INVALID_TARGET."""
        return await self._writes.call(Unfollow(self.name, target))

    async def post(self, texts: str | Sequence[str], *, key: str = "") -> int:
        """Post one text, or all of `texts` or none. Return the first position. Raise Refusal with UNKNOWN_USER.

        `key`: a random idempotency key. After Indefinite, retry with the same arguments, in any client. The post takes
        effect once, and returns the same position.
        """
        return (await self._writes.call(Post(self.name, tuple(each_text(texts))), key)).position

    async def post_all(self, texts: str | Iterable[str]) -> int:
        """Post any number of texts in order, with several batches in flight. Return how many.

        This reads from `texts` only as fast as the service takes them. Later calls wait until the last batch is sent,
        and their deadlines begin then. Only other threads of a BlockingClient can write between the batches.

        An error's `posted` is the number of posts that certainly took effect: the first ones. The error is Definite
        only if all others certainly had no effect.
        """
        return await self._writes.post_all(self.name, texts)

    async def delete_post(self, position: int) -> bool:
        """Delete a post. Return False if the user has none at this position. Clients that have the post keep it.

        Raise Definite for an unknown user or a missing token. After Indefinite, you can safely retry.
        """
        return (await self._writes.call(Deletion(self.name, position))).outcome is Outcome.DONE

    verify_token = for_user(_reads, Reads.verify_token)
    get_post = for_user(_reads, Reads.get_post)
    history = for_user(_reads, Reads.history)
    timeline_page = for_user(_reads, Reads.timeline_page)
    author_page = for_user(_reads, Reads.author_page)
    followers_page = for_user(_reads, Reads.followers_page)
    following_page = for_user(_reads, Reads.following_page)

    def timeline(
        self, after_position: int | None = 0, *, newest: int = 0, from_now: bool = False, deletions: bool = False
    ) -> Timeline:
        """Return the posts of the authors that this user follows, as `Client.timeline` does."""
        return _reads(self).timeline(self.name, after_position, newest=newest, from_now=from_now, deletions=deletions)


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
    revoke = blocking(_user, User.revoke)
    verify_token = blocking(_user, User.verify_token)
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
        return post_from_thread(self._wait, self._user._writes, self.name, texts)

    def timeline(
        self, after_position: int | None = 0, *, newest: int = 0, from_now: bool = False, deletions: bool = False
    ) -> BlockingTimeline:
        """Return posts as `Client.timeline` does.

        With `from_now`, this call opens the timeline.
        """
        timeline = self._user.timeline(after_position, newest=newest, from_now=from_now, deletions=deletions)
        return self._each_post(timeline).open() if from_now else self._each_post(timeline)
