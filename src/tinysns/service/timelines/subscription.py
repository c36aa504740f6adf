"""The queue between the hub and one open timeline. Both use it on the event loop."""

from collections import deque
from collections.abc import Callable

from tinysns.service.timelines.audience import Following
from tinysns.service.timelines.budget import Budget
from tinysns.service.timelines.news import Delivery, joined, take_message
from tinysns.storage.schema import FOREVER

# The weight of one queue. A longer one is dropped even if the budget has room, and its timeline continues from SQLite.
MAX_QUEUED_BYTES = 2 * 1024 * 1024


class Subscription:
    """Holds a delivery for each item. All followers of the item's author share that object.

    Usage: `admit` and Hub.join, Hub.collect, read older items from SQLite, then `take`. If `admitted` or `collecting`
    becomes false, start again from that step. `on_news` is called when the queue fills, is dropped, or must end.
    """

    def __init__(self, following: Following, budget: Budget, on_news: Callable[[], None]) -> None:
        self.following = following  # shared by all subscriptions of this follower
        self.on_news = on_news
        self.collecting = False
        """Whether the hub queues items."""
        self.ended = ""
        """Why the timeline must end: this master has stopped serving, or the token has changed."""
        self.queue = deque[Delivery]()
        self.queued_bytes = 0
        """The weight of the queue."""
        self.passed_index = 0
        """If not 0: the hub has offered all items up to this log index, which the client should learn (gaps.py)."""
        self._budget = budget
        self._proof, self._admitted_index = b"", FOREVER  # FOREVER: not admitted
        self._token, self._token_index = b"", 0  # newest token change in the log; can be after `_admitted_index`

    # -- called by the hub ---------------------------------------------------------------------------------------------

    def offer(self, delivery: Delivery) -> bool:
        """Return whether the queue takes the delivery, for the caller to count in the budget. Drop a full queue."""
        if not self.collecting:
            return False
        self.queued_bytes += delivery.weight_bytes
        if self.queued_bytes > MAX_QUEUED_BYTES:
            self.drop()
            return False
        if not self.queue:
            self.on_news()
        self.queue.append(delivery)
        return True

    def drop(self) -> None:
        """Empty the queue and stop collecting. The timeline continues from SQLite."""
        self.collecting = False
        for delivery in self.queue:
            self._budget.count_places(delivery, -1)
        self.queue = deque()  # `clear` would keep up to 8 KiB
        self.queued_bytes = 0
        self.on_news()

    def restart(self, following: Following) -> None:
        """Drop the queue, the follows and the admission, because the whole state was replaced."""
        self.following = following
        self._admitted_index = FOREVER
        self.drop()

    def pass_entries(self, last_index: int) -> None:
        self.passed_index = last_index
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

    def take(self, max_bytes: int) -> Delivery:
        """Remove and return one message. The queue must not be empty."""
        parts = take_message(self.queue, max_bytes)
        for part in parts:
            self._budget.count_places(part, -1)
            self.queued_bytes -= part.weight_bytes
        return joined(parts)

    def _compare(self) -> None:
        if self._token not in (b"", self._proof) and self._token_index > self._admitted_index:
            self.end("the token of this name was changed")
