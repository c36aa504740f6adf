"""Where a timeline with `from_now` starts, so that it has every post that is sent after the call of `timeline`.

Only a master knows the end of the log, and the asyncio client's `timeline` cannot wait for one. There are two cases:

- The program waits for the timeline directly after the call, as with `async with` or `async for`, until a master has
  set the start. The call and this wait act like the call of a BlockingClient.
- The program is *late*: it has done something else first, has stopped waiting, or posts from another task. The
  timeline then starts at the last log entry that the client knew at the call, or when it connected if that is later.
  That covers its own writes, and otherwise lags by a router's heartbeat.
"""

import asyncio
import time
from contextlib import suppress

from tinysns.client._links.picker import Picker, WriteListener
from tinysns.client._reads.cursor import Cursor
from tinysns.domain.positions import end_of
from tinysns.wire.v1.sns_pb2 import TimelineRequest

# Between the call and its first use: far more than the next statement takes, but less than a blocking post.
_AT_ONCE_SECONDS = 0.0005


class FromNow:
    """Create it at the call."""

    def __init__(self, picker: Picker) -> None:
        self.is_late = False
        self._picker = picker
        self._known_index = picker.pool.log_index
        self._is_decided = False
        with suppress(RuntimeError):  # without a loop in this thread, the elapsed time decides
            asyncio.get_running_loop().call_soon(self._decide, True)
        self._called_at = time.monotonic()

    def note_use(self, timeline: WriteListener) -> None:
        if not self._is_decided:
            self._decide(time.monotonic() - self._called_at > _AT_ONCE_SECONDS)
            self._picker.before_next_write.add(timeline)

    def note_blocking_call(self) -> None:
        """Record that the call returns only once the timeline is open."""
        self._is_decided, self.is_late = True, False

    def cursor(self, request: TimelineRequest) -> Cursor:
        if self.is_late:
            return Cursor(request, skips_to=end_of(max(self._known_index, self._picker.pool.log_index_at_connect)))
        request.newest, request.backlog = 1, True
        return Cursor(request, skips_backlog=True)

    def _decide(self, is_late: bool) -> None:
        if not self._is_decided:
            self._is_decided, self.is_late = True, is_late
