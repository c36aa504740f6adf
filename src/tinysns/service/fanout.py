"""The hub: passes each applied post to the open timelines of the author's followers.

The hub receives posts, follows and unfollows in log order. So a follow or unfollow affects open timelines exactly at
its place in the log.

When a timeline opens, its user's follows are read from SQLite. Entries are applied before the hub is notified, so this
read can be ahead of the hub. The hub then applies some follows and unfollows a second time. This does no harm: after
the last of them, the followed authors are again those that were read. Posts up to that log index come from SQLite, not
from the hub (timeline.py).
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import islice

from tinysns.domain.writes import Effect, Follow, Outcome, Post, Register, Unfollow, user_of
from tinysns.replication.interface import NotServing
from tinysns.service import message_size
from tinysns.service.audience import Audience, Following
from tinysns.service.batches import Batch, split
from tinysns.storage.lookups import StoredPost
from tinysns.storage.schema import FOREVER

# For one timeline. Beyond it, the queue is dropped, and the timeline continues from SQLite, at its cursor.
MAX_QUEUED_BYTES = 2 * 1024 * 1024


class Subscription:
    """The queue between the hub and one open timeline. Both use it on the event loop.

    Usage: `admit` and Hub.join, `collect`, read older posts from SQLite, then `take`. If `admitted` or `collecting`
    becomes false, start again from that step. `on_news` is called after each change.
    """

    def __init__(self, following: Following, on_news: Callable[[], None]) -> None:
        self.following = following  # shared by all subscriptions of this user
        self.on_news = on_news
        self.collecting = False
        self.has_deletions = False
        """Whether a followed author has deleted a post since `collect`."""
        self.ended = ""
        """Why the timeline must end: this master has stopped serving, or the token has changed."""
        self.queued_bytes = 0
        self._queue: deque[Batch] = deque()
        self._proof, self._admitted_index = b"", FOREVER  # FOREVER: not admitted
        self._token, self._token_index = b"", 0  # newest token change in the log; can be after `_admitted_index`

    # -- called by the hub ---------------------------------------------------------------------------------------------

    def offer(self, batch: Batch) -> None:
        """Queue posts. If the queue gets too long, drop it, and let the timeline read from SQLite again."""
        if not self.collecting:
            return
        self._queue.append(batch)
        self.queued_bytes += batch.weight_bytes
        if self.queued_bytes > MAX_QUEUED_BYTES:
            self._drop()
        self.on_news()

    def restart(self, following: Following) -> None:
        """Drop the queue, the follows and the admission, because the whole state was replaced."""
        self._drop()
        self.following = following
        self._admitted_index = FOREVER
        self.on_news()

    def end(self, sentence: str) -> None:
        self.ended = sentence
        self.on_news()

    def registered(self, token_sha256: bytes, entry_index: int) -> None:
        """Record the token that this log entry sets for the name. End the timeline if its client has another one."""
        self._token, self._token_index = token_sha256, entry_index
        self._compare()

    # -- called by the timeline ----------------------------------------------------------------------------------------

    @property
    def admitted(self) -> bool:
        """Whether the client's token was checked."""
        return self._admitted_index < FOREVER

    def admit(self, proof: bytes, index: int) -> None:
        """Record that the client's token, with the hash `proof`, was valid at log index `index`."""
        self._proof, self._admitted_index = proof, index
        self._compare()

    def collect(self) -> None:
        """Start to queue posts."""
        self.collecting, self.has_deletions = True, False

    def take(self, max_bytes: int = message_size.MAX_BYTES) -> list[Batch]:
        """Remove and return queued batches, up to `max_bytes`, but at least one."""
        taken: list[Batch] = []
        size = 0
        while self._queue and (not taken or size + self._queue[0].weight_bytes <= max_bytes):
            batch = self._queue.popleft()
            size += batch.weight_bytes
            taken.append(batch)
        self.queued_bytes -= size
        return taken

    def _compare(self) -> None:
        if self._token not in (b"", self._proof) and self._token_index > self._admitted_index:
            self.end("the token of this name was changed")

    def _drop(self) -> None:
        self.collecting = False
        self._queue.clear()
        self.queued_bytes = 0


class Hub:
    """The hub of a master; implements replication.interface.Listener."""

    def __init__(self) -> None:
        self.index = 0
        """The hub has received all effects up to this log index; 0 before the first."""
        self._by_user: dict[str, set[Subscription]] = {}
        self._audience = Audience()
        self._active: dict[object, set[str]] = {}  # see `active_users`
        self._refusals: set[Callable[[NotServing], None]] = set()

    # -- methods of Listener -------------------------------------------------------------------------------------------

    def applied(self, effects: Sequence[Effect], applied_index: int) -> None:
        for effect in effects if self._by_user else ():
            if not effect.fresh or effect.answer.outcome is not Outcome.DONE:
                continue
            for active in self._active.values():
                active.add(user_of(effect.command.write))
            match effect.command.write:
                case Post(author, texts):
                    if followers := list(self._audience.of(author)):
                        subscriptions = [s for follower in followers for s in self._by_user[follower.user]]
                        _hand_out(split(_posts(effect, author, texts), message_size.MIN_BYTES), subscriptions)
                case Follow(user) | Unfollow(user):
                    for subscription in islice(self._by_user.get(user, ()), 1):  # all of them share one `following`
                        self._audience.apply_follow(subscription.following, effect)
                case Register(user, token_sha256):
                    for subscription in self._by_user.get(user, ()):
                        subscription.registered(token_sha256, effect.entry_index)
        self.index = applied_index

    def deleted(self, authors: Collection[str]) -> None:
        for user in {follower.user for author in authors for follower in self._audience.of(author)}:
            for subscription in self._by_user[user]:
                subscription.has_deletions = True
                subscription.on_news()

    def installed(self, applied_index: int) -> None:
        self.index = applied_index
        self._audience = Audience()
        for user, subscriptions in self._by_user.items():
            following = Following(user, applied_index)
            for subscription in subscriptions:
                subscription.restart(following)

    def refusing(self, sentence: str) -> None:
        for subscription in self._all():
            subscription.end(sentence)
        for on_refusal in list(self._refusals):
            on_refusal(NotServing(sentence))

    # -- called by timelines and other streams -------------------------------------------------------------------------

    def open(self, user: str, on_news: Callable[[], None]) -> Subscription:
        """Subscribe to the posts for this user. Pass the result to `close` in the end."""
        others = self._by_user.setdefault(user, set())
        following = next(iter(others)).following if others else Following(user, self.index)
        subscription = Subscription(following, on_news)
        others.add(subscription)
        return subscription

    def close(self, subscription: Subscription) -> None:
        following, subscription.on_news = subscription.following, _ignore
        subscriptions = self._by_user[following.user]
        subscriptions.discard(subscription)
        if not subscriptions:
            del self._by_user[following.user]
            self._audience.forget(following)

    def join(self, subscription: Subscription, index: int, authors: set[str]) -> None:
        """Set the followed authors, as read at log index `index`, which is at least `min_read_index`."""
        if not subscription.following.known:  # otherwise another timeline of this user joined first
            self._audience.learn(subscription.following, index, authors)

    @contextmanager
    def active_users(self) -> Iterator[set[str]]:
        """Return a set that gets the users whose writes take effect during the block."""
        key, users = object(), set[str]()
        self._active[key] = users
        try:
            yield users
        finally:
            del self._active[key]

    @contextmanager
    def refusal(self, on_refusal: Callable[[NotServing], None]) -> Iterator[None]:
        """Call `on_refusal` if this master stops serving during the block."""
        self._refusals.add(on_refusal)
        try:
            yield
        finally:
            self._refusals.discard(on_refusal)

    def has_subscriber(self, user: str) -> bool:
        """Return whether this user has an open subscription."""
        return user in self._by_user

    @property
    def subscriptions(self) -> int:
        return sum(map(len, self._by_user.values()))

    def _all(self) -> Iterator[Subscription]:
        return (subscription for subscriptions in self._by_user.values() for subscription in subscriptions)


def _ignore() -> None:
    """A closed subscription has no news."""


def _posts(effect: Effect, author: str, texts: Sequence[str]) -> Iterator[StoredPost]:
    position = effect.answer.position
    return (StoredPost(position + i, author, effect.time_unix_ns, text) for i, text in enumerate(texts))


def _hand_out(batches: Iterable[Batch], subscriptions: Iterable[Subscription]) -> None:
    for batch in batches:
        for subscription in subscriptions:
            subscription.offer(batch)
