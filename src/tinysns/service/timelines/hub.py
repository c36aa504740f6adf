"""The hub: passes each applied post, and each deletion, to the open timelines of the author's followers.

The hub receives posts, deletions, follows and unfollows in log order. So a follow or unfollow affects open timelines
exactly at its place in the log. Within one entry, deletions come first: they concern posts of earlier entries.

When a timeline opens, its user's follows are read from SQLite. Entries are applied before the hub is notified, so this
read can be ahead of the hub. Up to the log index of that read, the hub may queue the wrong items. The timeline skips
them, and takes that part of the log from SQLite (timeline.py).
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field

from tinysns.domain.writes import Effect, Follow, Outcome, Post, Register, Unfollow, user_of
from tinysns.replication.interface import NotServing
from tinysns.service.timelines import message_size
from tinysns.service.timelines.audience import Audience, Follower, Following, Follows
from tinysns.service.timelines.batches import Deleted, Item, split, take_message, whole_index_before
from tinysns.service.timelines.budget import Budget
from tinysns.storage.lookups import StoredDeletion, StoredPost
from tinysns.storage.schema import FOREVER

# The weight of one queue. A longer one is dropped even if the budget has room, and its timeline continues from SQLite.
MAX_QUEUED_BYTES = 2 * 1024 * 1024


class Subscription:
    """The queue between the hub and one open timeline. Both use it on the event loop.

    Usage: `admit` and Hub.join, Hub.collect, read older items from SQLite, then `take`. If `admitted` or `collecting`
    becomes false, start again from that step. `on_news` is called after each change.
    """

    def __init__(self, following: Following, budget: Budget, on_news: Callable[[], None]) -> None:
        self.following = following  # shared by all subscriptions of this follower
        self.on_news = on_news
        self.collecting = False
        """Whether the hub queues items."""
        self.ended = ""
        """Why the timeline must end: this master has stopped serving, or the token has changed."""
        self.queued_bytes = 0
        """The weight of the queued items."""
        self._budget = budget
        self._queue = deque[Item]()
        self._proof, self._admitted_index = b"", FOREVER  # FOREVER: not admitted
        self._token, self._token_index = b"", 0  # newest token change in the log; can be after `_admitted_index`

    # -- called by the hub ---------------------------------------------------------------------------------------------

    def offer(self, item: Item) -> None:
        """Queue an item. Drop the queue if it gets too long."""
        if not self.collecting:
            return
        self._queue.append(item)
        self._budget.note_queued(item)
        self.queued_bytes += item.weight_bytes
        if self.queued_bytes > MAX_QUEUED_BYTES:
            self.drop()
        else:
            self.on_news()

    def drop(self) -> None:
        """Empty the queue and stop collecting. The timeline continues from SQLite."""
        self.collecting = False
        self._budget.note_removed(self._queue)
        self._queue = deque()  # `clear` would keep up to 8 KiB
        self.queued_bytes = 0
        self.on_news()

    def restart(self, following: Following) -> None:
        """Drop the queue, the follows and the admission, because the whole state was replaced."""
        self.following = following
        self._admitted_index = FOREVER
        self.drop()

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

    def take(self, max_bytes: int) -> list[Item]:
        """Remove and return the items of one message; none if the queue is empty."""
        taken = take_message(self._queue, max_bytes)
        self._budget.note_removed(taken)
        for item in taken:
            self.queued_bytes -= item.weight_bytes
        return taken

    @property
    def whole_index(self) -> int:
        """The argument of Progress.deliver for the items that were taken last."""
        return whole_index_before(self._queue)

    def _compare(self) -> None:
        if self._token not in (b"", self._proof) and self._token_index > self._admitted_index:
            self.end("the token of this name was changed")


@dataclass(slots=True, eq=False)
class Activity:
    """The changes that the hub has received during one query."""

    users: set[str] = field(default_factory=set)  # who have written, or whose posts were deleted
    follows: list[Effect] = field(default_factory=list)  # and unfollows

    def concerns(self, following: Following) -> bool:
        return following.follower.user in self.users or not self.users.isdisjoint(following.authors)


class Hub:
    """The hub of a master; implements replication.interface.Listener."""

    def __init__(self) -> None:
        self.index = 0
        """The hub has received all effects up to this log index; 0 before the first."""
        self.budget = Budget()
        self._by_follower: dict[Follower, set[Subscription]] = {}
        self._audience = Audience()
        self._activities = set[Activity]()
        self._refusals: set[Callable[[NotServing], None]] = set()

    # -- methods of Listener -------------------------------------------------------------------------------------------

    def applied(self, effects: Sequence[Effect], applied_index: int, deletions: Sequence[StoredDeletion]) -> None:
        self.index = applied_index
        if not self._by_follower:
            return
        waiting = deque(sorted(deletions))
        for effect in effects:
            while waiting and waiting[0].entry_index <= effect.entry_index:
                self._apply_deletion(waiting.popleft())
            if effect.fresh and effect.answer.outcome is Outcome.DONE:
                self._apply_write(effect)
        for deletion in waiting:
            self._apply_deletion(deletion)

    def installed(self, applied_index: int) -> None:
        self.index = applied_index
        self._audience = Audience()
        for follower, subscriptions in self._by_follower.items():
            following = Following(follower)
            for subscription in subscriptions:
                subscription.restart(following)

    def refusing(self, sentence: str) -> None:
        for subscription in self._all():
            subscription.end(sentence)
        for on_refusal in list(self._refusals):
            on_refusal(NotServing(sentence))

    # -- called by timelines and other streams -------------------------------------------------------------------------

    def open(self, user: str, wants_deletions: bool, on_news: Callable[[], None]) -> Subscription:
        """Subscribe to the items for this user. Pass the result to `close` in the end."""
        follower = Follower(user, wants_deletions)
        others = self._by_follower.setdefault(follower, set())
        following = next(iter(others)).following if others else Following(follower)
        subscription = Subscription(following, self.budget, on_news)
        others.add(subscription)
        return subscription

    def close(self, subscription: Subscription) -> None:
        subscription.on_news = _ignore
        subscription.drop()
        following = subscription.following
        subscriptions = self._by_follower[following.follower]
        subscriptions.discard(subscription)
        if not subscriptions:
            del self._by_follower[following.follower]
            self._audience.forget(following)

    @contextmanager
    def activity(self) -> Iterator[Activity]:
        """Record the changes that take effect during the block."""
        activity = Activity()
        self._activities.add(activity)
        try:
            yield activity
        finally:
            self._activities.remove(activity)

    def join(self, subscription: Subscription, index: int, follows: Follows, activity: Activity) -> None:
        """Set the follows, as read at log index `index`. `activity`: from the start of that query until this call."""
        following = subscription.following
        if following.known:  # another timeline of this follower has joined first
            return
        self._audience.learn(following, index, follows)
        for effect in activity.follows:
            if user_of(effect.command.write) == following.follower.user:
                self._audience.apply_follow(following, effect)

    def collect(self, subscription: Subscription) -> int:
        """Start to queue items. Return the log index after which the queue gets exactly those of its timeline."""
        subscription.collecting = True
        return max(self.index, subscription.following.index)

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
        return bool(self._groups_of(user))

    def subscriptions_of(self, user: str) -> list[Subscription]:
        return [subscription for group in self._groups_of(user) for subscription in group]

    @property
    def subscriptions(self) -> int:
        return sum(map(len, self._by_follower.values()))

    # -- the way of a change -------------------------------------------------------------------------------------------

    def _apply_write(self, effect: Effect) -> None:
        for activity in self._activities:
            activity.users.add(user_of(effect.command.write))
        match effect.command.write:
            case Post(author, texts):
                if followers := self._audience.of(author, effect.answer.position):
                    for batch in split(_posts(effect, author, texts), message_size.MIN_BYTES):
                        self._hand_out(batch, followers)
            case Follow(user) | Unfollow(user):
                for activity in self._activities:
                    activity.follows.append(effect)
                for group in self._groups_of(user):
                    self._audience.apply_follow(next(iter(group)).following, effect)
            case Register(user, token_sha256):
                for subscription in self.subscriptions_of(user):
                    subscription.registered(token_sha256, effect.entry_index)

    def _apply_deletion(self, deletion: StoredDeletion) -> None:
        for activity in self._activities:
            activity.users.add(deletion.author)
        audience = self._audience.of(deletion.author, deletion.position)
        if followers := [follower for follower in audience if follower.wants_deletions]:
            self._hand_out(Deleted(deletion), followers)

    def _hand_out(self, item: Item, followers: Sequence[Follower]) -> None:
        for follower in followers:
            for subscription in self._by_follower[follower]:
                subscription.offer(item)
        if self.budget.queued_bytes > self.budget.queues_limit_bytes:
            self._drop_longest_queues()

    def _drop_longest_queues(self) -> None:
        """Free half of the room for queues. This visits all subscriptions, so it must be rare."""
        wanted_bytes = self.budget.queues_limit_bytes // 2
        for subscription in sorted(self._all(), key=lambda one: one.queued_bytes, reverse=True):
            if self.budget.queued_bytes <= wanted_bytes:
                return
            subscription.drop()

    def _groups_of(self, user: str) -> list[set[Subscription]]:
        """Return the user's subscriptions, in groups that share a Following."""
        followers = (Follower(user, wants_deletions) for wants_deletions in (False, True))
        return [self._by_follower[follower] for follower in followers if follower in self._by_follower]

    def _all(self) -> Iterator[Subscription]:
        return (subscription for group in self._by_follower.values() for subscription in group)


def _ignore() -> None:
    """A closed subscription has no news."""


def _posts(effect: Effect, author: str, texts: Sequence[str]) -> Iterator[StoredPost]:
    position = effect.answer.position
    return (StoredPost(position + i, author, effect.time_unix_ns, text) for i, text in enumerate(texts))
