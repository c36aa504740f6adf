"""Offer each item to the subscriptions of its audience, in turns with the other work of the event loop.

An *offer* puts one item into one queue. A *hand-out* is an item with the audience that it had at its place in the log.

Invariant: each subscription gets its items in log order, because one hand-out ends before the next one begins. So later
posts wait for a large audience, but a call waits only for some turns.

While a hand-out waits, the timelines of its audience can change:

- One that starts to collect has its seam after the item (hub.py). It reads the item from SQLite, and skips an offer.
- One that ends, or whose queue is dropped, takes no offer.
"""

from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import TypeAlias

from tinysns.service.timelines import message_size
from tinysns.service.timelines.audience import Follower, Followings
from tinysns.service.timelines.batches import Batch, Item
from tinysns.service.timelines.budget import Budget
from tinysns.service.timelines.news import Delivery
from tinysns.service.timelines.subscription import Subscription

OFFERS_PER_TURN = 1_000  # about a millisecond
# A turn makes at least this share of the waiting offers. So turns grow under a lasting overload, and slow the writers.
_TURN_SHARE = 1 / 32

Group: TypeAlias = dict[Subscription, None]
"""The subscriptions of one follower, in the order of their opening."""


@dataclass(slots=True)
class _HandOut:
    item: Item
    audience: Followings
    delivery: Delivery  # of the item, for all queues
    rest: Iterator[Subscription] | None = None  # None until the hand-out begins


class FanOut:
    """The waiting hand-outs. The budget counts each of them as if its audience had queued it."""

    def __init__(self, subscriptions: Mapping[Follower, Group], budget: Budget) -> None:
        self._subscriptions = subscriptions
        self._budget = budget
        self._waiting = deque[_HandOut]()
        self.waiting_offers = 0

    @property
    def waiting(self) -> Iterator[Delivery]:
        """The items that a part of their audience lacks, in log order."""
        return (hand_out.delivery for hand_out in self._waiting)

    def add(self, item: Item, audience: Followings) -> None:
        """Let the item wait. Short batches with the same audience become one, which needs the offers only once."""
        last = self._waiting[-1] if self._waiting else None
        if last and last.audience is audience and last.rest is None and (both := _as_one(last.item, item)):
            self._release(self._waiting.pop())
            item = both
        hand_out = _HandOut(item, audience, Delivery.of(item))
        self._waiting.append(hand_out)
        self.waiting_offers += len(audience)
        self._budget.count_places(hand_out.delivery, len(audience))

    def take_turn(self) -> None:
        room = max(OFFERS_PER_TURN, int(_TURN_SHARE * self.waiting_offers))
        while self._waiting and room > 0:
            hand_out = self._waiting[0]
            delivery = hand_out.delivery
            if hand_out.rest is None:
                hand_out.rest = self._subscriptions_for(hand_out.item, hand_out.audience)
            taken = [subscription.offer(delivery) for subscription in islice(hand_out.rest, room)]
            self._budget.count_places(delivery, sum(taken))
            if len(taken) < room:
                self._release(self._waiting.popleft())
            room -= max(len(taken), len(hand_out.audience))  # followers who get no offer also take time

    def drop(self) -> None:
        """Drop all hand-outs, and the queues that would miss them. Their timelines continue from SQLite."""
        audiences = {id(hand_out.audience): hand_out.audience for hand_out in self._waiting}
        for following in set().union(*audiences.values()):
            for subscription in self._subscriptions.get(following.follower, ()):
                if subscription.collecting:
                    subscription.drop()
        while self._waiting:
            self._release(self._waiting.pop())

    def _subscriptions_for(self, item: Item, audience: Followings) -> Iterator[Subscription]:
        first = item.posts[0] if isinstance(item, Batch) else item  # no follow lies between the posts of a batch
        for following in audience:
            if following.spans is None:  # it follows the author, and wants no deletions
                is_concerned = isinstance(item, Batch)
            else:
                is_concerned = following.has_followed(first.author, first.position)
            if is_concerned:
                yield from [*self._subscriptions.get(following.follower, ())]  # it can change between two turns

    def _release(self, hand_out: _HandOut) -> None:
        self.waiting_offers -= len(hand_out.audience)
        self._budget.count_places(hand_out.delivery, -len(hand_out.audience))


def _as_one(first: Item, second: Item) -> Batch | None:
    """Return None unless both are batches, and fit into the shortest message."""
    fit = first.weight_bytes + second.weight_bytes <= message_size.MIN_BYTES
    if fit and isinstance(first, Batch) and isinstance(second, Batch):
        return Batch([*first.posts, *second.posts])
    return None
