"""One budget for the memory of everything that waits for the streams of a master.

| what waits                          | counted by    | if the budget is used up                                   |
|-------------------------------------|---------------|------------------------------------------------------------|
| posts and deletions in the hub      | hub.py        | the longest queues are dropped; their timelines read pages |
| those that wait for their fan-out   | fan_out.py    | all are dropped, with the queues of their audiences        |
| pages, from their query until sent  | timeline.py   | further pages are short; a backlog keeps its length        |
| stretches between two pages         | read_queue.py | each further page looks up all follows                     |
| the message that a stream is taking | feed.py       | further messages are short                                 |

No timeline waits for this budget, and each kind keeps a minimum. So clients that do not read make the others slower,
but cannot stop them. The server's budget (rpc/budget.py) limits the sum of these minimums.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from tinysns.service.timelines.news import Delivery

MAX_BYTES = 32 * 1024 * 1024
_MIN_QUEUES_SHARE = 1 / 4  # of the budget
_PAGE_SHARE = 1 / 8  # of the free bytes
_MIN_PAGE_BYTES = 16 * 1024
_MAX_PAGE_BYTES = 1024 * 1024
_PLACE_BYTES = 9  # in a deque
_DELIVERY_BYTES = 300  # its objects, without its item


class Budget:
    """Counts bytes of memory, not of messages."""

    def __init__(self) -> None:
        self.queued_bytes = 0  # in the hub, which can drop them
        self.held_bytes = 0  # in pages and messages, which stay until they are sent

    @property
    def free_bytes(self) -> int:
        """Negative while the budget is exceeded."""
        return MAX_BYTES - self.queued_bytes - self.held_bytes

    @property
    def page_limit_bytes(self) -> int:
        """The limit for the next page."""
        return min(max(_MIN_PAGE_BYTES, int(_PAGE_SHARE * self.free_bytes)), _MAX_PAGE_BYTES)

    @property
    def queues_limit_bytes(self) -> int:
        """The limit for `queued_bytes`."""
        return max(MAX_BYTES - self.held_bytes, int(_MIN_QUEUES_SHARE * MAX_BYTES))

    def count_places(self, delivery: Delivery, change: int) -> None:
        """Count the places that a delivery takes or leaves in queues. Its own memory counts while it has any."""
        before = delivery.places
        delivery.places = before + change
        self.queued_bytes += _PLACE_BYTES * change
        if not before or not delivery.places:
            self.queued_bytes += _memory_bytes(delivery) * (bool(delivery.places) - bool(before))

    @contextmanager
    def holding(self, size_bytes: int) -> Iterator[None]:
        """Count a page until the end of the block."""
        self.held_bytes += size_bytes
        try:
            yield
        finally:
            self.held_bytes -= size_bytes


def counted_bytes(delivery: Delivery) -> int:
    """Return the share of a queued delivery in `queued_bytes`."""
    return _PLACE_BYTES * delivery.places + _memory_bytes(delivery)


def _memory_bytes(delivery: Delivery) -> int:
    return _DELIVERY_BYTES + sum(item.memory_bytes for item in delivery.items)
