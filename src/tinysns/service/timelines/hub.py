"""The hub: passes each applied post, and each deletion, to the open timelines of the author's followers.

The hub receives posts, deletions, follows and unfollows in log order. So a follow or unfollow affects open timelines
exactly at its place in the log. Within one entry, deletions come first: they concern posts of earlier entries.
The hub decides the audience of each item at once. Only filling the queues can take several turns (fan_out.py).

When a timeline opens, its user's follows are read from SQLite. Entries are applied before the hub is notified, so this
read can be ahead of the hub. Up to the log index of that read, the hub may queue the wrong items. The timeline skips
them, and takes that part of the log from SQLite (timeline.py).
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import chain

from tinysns.domain.writes import Effect, Follow, Outcome, Post, Register, Unfollow, user_of
from tinysns.replication.interface import NotServing
from tinysns.runtime.tasks import Tasks
from tinysns.service.timelines import message_size
from tinysns.service.timelines.audience import Audience, Follower, Following, Followings, Follows
from tinysns.service.timelines.batches import Deleted, Item, split
from tinysns.service.timelines.budget import Budget, counted_bytes
from tinysns.service.timelines.fan_out import FanOut, Group
from tinysns.service.timelines.news import Delivery, whole_index_before
from tinysns.service.timelines.subscription import Subscription
from tinysns.storage.lookups import StoredDeletion

# While old deletions are pruned, open timelines get new cursors after so many: a tenth of those that are kept.
DELETIONS_PER_CURSOR = 1_000


@dataclass(slots=True, eq=False)
class Activity:
    """The changes that the hub has received during one query."""

    users: set[str] = field(default_factory=set)  # who have written, or whose posts were deleted
    follows: list[Effect] = field(default_factory=list)  # and unfollows

    def concerns(self, following: Following) -> bool:
        return following.follower.user in self.users or not self.users.isdisjoint(following.authors)


class Hub:
    """The hub of a master; implements replication.interface.Listener.

    `prunes_deletions`: returns whether the state keeps only the newest deletions.
    """

    def __init__(self, tasks: Tasks, prunes_deletions: Callable[[], bool] = lambda: False) -> None:
        self.index = 0
        """The hub has received all effects up to this log index; 0 before the first."""
        self.budget = Budget()
        self._by_follower: dict[Follower, Group] = {}
        self._audience = Audience()
        self._fan_out = FanOut(self._by_follower, self.budget)
        self._tasks = tasks
        self._prunes_deletions = prunes_deletions
        self._deletions_since_cursors = 0
        self._is_taking_turns = False
        self._activities = set[Activity]()
        self._refusals: dict[Callable[[NotServing], None], None] = {}

    # -- methods of Listener -------------------------------------------------------------------------------------------

    def applied(self, effects: Sequence[Effect], applied_index: int, deletions: Sequence[StoredDeletion]) -> None:
        self.index = applied_index
        if not self._by_follower:
            return
        if deletions and self._prunes_deletions():
            self._deletions_since_cursors += len(deletions)
        waiting = deque(sorted(deletions))
        for effect in effects:
            while waiting and waiting[0].entry_index <= effect.entry_index:
                self._apply_deletion(waiting.popleft())
            if effect.fresh and effect.answer.outcome is Outcome.DONE:
                self._apply_write(effect)
        for deletion in waiting:
            self._apply_deletion(deletion)
        if not self._is_taking_turns and self._take_turn():
            self._is_taking_turns = True
            self._tasks.start("fan-out", self._take_turns())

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
        others = self._by_follower.setdefault(follower, {})
        following = next(iter(others)).following if others else Following(follower)
        subscription = Subscription(following, self.budget, on_news)
        others[subscription] = None
        return subscription

    def close(self, subscription: Subscription) -> None:
        subscription.on_news = _ignore
        subscription.drop()
        following = subscription.following
        subscriptions = self._by_follower[following.follower]
        subscriptions.pop(subscription, None)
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

    def whole_index(self, subscription: Subscription, taken: Delivery) -> int:
        """Return the argument of Progress.deliver for a message with deletions, which has just left this queue."""
        not_offered = (waiting for waiting in self._fan_out.waiting if taken.deleted[-1] not in waiting.deleted)
        return whole_index_before(chain(subscription.queue, not_offered))

    @contextmanager
    def refusal(self, on_refusal: Callable[[NotServing], None]) -> Iterator[None]:
        """Call `on_refusal` if this master stops serving during the block."""
        self._refusals[on_refusal] = None
        try:
            yield
        finally:
            self._refusals.pop(on_refusal, None)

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
            case Post(author):
                if audience := self._audience.of(author):
                    for batch in split(effect.posts, message_size.MIN_BYTES):
                        self._hand_out(batch, audience)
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
        if audience := self._audience.of(deletion.author):
            self._hand_out(Deleted(deletion), audience)

    def _hand_out(self, item: Item, audience: Followings) -> None:
        self._fan_out.add(item, audience)
        self._keep_budget()

    async def _take_turns(self) -> None:
        while True:
            if not self._take_turn():
                self._is_taking_turns = False
                return
            await asyncio.sleep(0)

    def _take_turn(self) -> bool:
        """Return whether further offers wait."""
        self._fan_out.take_turn()
        self._keep_budget()
        if self._deletions_since_cursors >= DELETIONS_PER_CURSOR and not self._fan_out.waiting_offers:
            self._deletions_since_cursors = 0
            for subscription in self._all():
                if subscription.following.follower.wants_deletions:
                    subscription.pass_entries(self.index)
        return self._fan_out.waiting_offers > 0

    def _keep_budget(self) -> None:
        """If the queues exceed their room, free half of it. That visits all subscriptions, so it must be rare."""
        if self.budget.queued_bytes <= self.budget.queues_limit_bytes:
            return
        wanted_bytes = self.budget.queues_limit_bytes // 2
        if sum(map(counted_bytes, self._fan_out.waiting)) > wanted_bytes:
            self._fan_out.drop()
        for subscription in sorted(self._all(), key=lambda one: one.queued_bytes, reverse=True):
            if self.budget.queued_bytes <= wanted_bytes:
                return
            subscription.drop()

    def _groups_of(self, user: str) -> list[Group]:
        """Return the user's subscriptions, in groups that share a Following."""
        followers = (Follower(user, wants_deletions) for wants_deletions in (False, True))
        return [self._by_follower[follower] for follower in followers if follower in self._by_follower]

    def _all(self) -> Iterator[Subscription]:
        return (subscription for group in self._by_follower.values() for subscription in group)


def _ignore() -> None:
    """A closed subscription has no news."""
