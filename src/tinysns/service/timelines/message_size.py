"""Choose the size of a stream's messages: short ones for a slow line, and long ones for a fast line.

A client sees no progress until a message is complete, so a long one looks like a silent master. But with only short
messages, a busy timeline needs four times the CPU time.

So a message has a small share of what its stream has taken recently. In a steady flow, it needs about 0.15 s on any
line. Buffers on the way make a line look faster at first, but the limit grows by only 3 % with each message.
"""

import math
from collections.abc import Callable

MIN_BYTES = 16 * 1024  # 0.5 s at 256 kbit/s. Less would not help: TLS passes on whole records of this size
MAX_BYTES = 256 * 1024
_RECENT_SECONDS = 5.0
_SHARE = 1 / 32


class MessageSize:
    """The limit for the posts in one message of a stream. A single post, or a backlog, can exceed it."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._sent_bytes = 0.0  # older ones count less
        self._sent_at = clock()

    @property
    def limit_bytes(self) -> int:
        self.note_sent(0)
        return min(max(MIN_BYTES, int(_SHARE * self._sent_bytes)), MAX_BYTES)

    def note_sent(self, size_bytes: int) -> None:
        now = self._clock()
        self._sent_bytes = self._sent_bytes * math.exp((self._sent_at - now) / _RECENT_SECONDS) + size_bytes
        self._sent_at = now
