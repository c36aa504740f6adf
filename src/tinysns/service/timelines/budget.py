"""One budget for the memory of everything that waits for the streams of a master.

| what waits                          | counted by  | if the budget is used up                                    |
|-------------------------------------|-------------|-------------------------------------------------------------|
| posts and deletions in the hub      | hub.py      | the longest queues are dropped; their timelines read pages  |
| pages, from their query until sent  | timeline.py | further pages are short; a backlog keeps its length         |
| the message that a stream is taking | feed.py     | further messages are short                                  |

No timeline waits for room, and each kind keeps a minimum. So clients that do not read make the others slower, but
cannot stop them.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from tinysns.service.timelines.batches import Item

MAX_BYTES = 32 * 1024 * 1024
_MIN_QUEUES_SHARE = 1 / 4  # of the budget
_PAGE_SHARE = 1 / 8  # of the free bytes
_MIN_PAGE_BYTES = 16 * 1024
_MAX_PAGE_BYTES = 1024 * 1024
_REFERENCE_BYTES = 9  # a place in a deque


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

    def note_queued(self, item: Item) -> None:
        """Count an item that enters a queue. Queues share their items, so only the first one adds its size."""
        self.queued_bytes += _REFERENCE_BYTES if item.queues else _REFERENCE_BYTES + item.memory_bytes
        item.queues += 1

    def note_removed(self, items: Iterable[Item]) -> None:
        """Stop counting items that have left one queue."""
        for item in items:
            item.queues -= 1
            self.queued_bytes -= _REFERENCE_BYTES if item.queues else _REFERENCE_BYTES + item.memory_bytes

    @contextmanager
    def holding(self, size_bytes: int) -> Iterator[None]:
        """Count a page until the end of the block."""
        self.held_bytes += size_bytes
        try:
            yield
        finally:
            self.held_bytes -= size_bytes
