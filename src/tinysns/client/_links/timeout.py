"""The one timeout of a client: how long a master may make no progress. No IO; the clock comes from outside.

As in TCP, it follows real answers, and doubles when it expires. It is the longest of three times:

    the minimum    `Limits.try_seconds`
    the line       two round trips, of the shortest one that the client has seen
    the masters    what two different masters have needed in the last seconds

One master cannot raise the timeout while the client has another one. Otherwise, the client would learn to stay with a
master that alone is slow.

Long messages get more time, because gRPC shows nothing of a message until all of it has arrived. Even the slowest TCP
connection carries a packet in each round trip. So this time is long on a far line, and nearly 0 on a local network.
A far client can wait 9 s for a large page from a master that hangs, unless a router reports the hang.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass

from tinysns.client._links import timing
from tinysns.runtime.limiter import Deadline

_MARGIN = 2  # an answer may take so many times as long as earlier ones
_PACKET_BYTES = 1024
_MAX_CALLS_PER_SECOND = 2_000  # about all that one process can make


@dataclass(frozen=True, slots=True)
class _Need:
    """A timeout that `master` has needed. It applies `until` this time."""

    master: str = ""
    seconds: float = 0.0
    until: float = -math.inf

    def seconds_at(self, now: float) -> float:
        return self.seconds if now < self.until else 0.0


class Timeout:
    """`is_alone`: returns whether this master is the only one that the client can use."""

    def __init__(self, floor_seconds: float, now: Callable[[], float], is_alone: Callable[[str], bool]) -> None:
        self._floor_seconds = floor_seconds
        self._now = now
        self._is_alone = is_alone
        self._round_trip_seconds = 0.0  # the shortest one; 0 until the first one
        self._of_one = _Need()  # waits for a second master to need it
        self._of_two = _Need()

    @property
    def seconds(self) -> float:
        """The timeout for short messages."""
        return max(self.line_timeout_seconds, self._of_two.seconds_at(self._now()))

    @property
    def line_timeout_seconds(self) -> float:
        """What `seconds` would be if no master had been slow."""
        return max(self._floor_seconds, _MARGIN * self._round_trip_seconds)

    @property
    def calls_on_line(self) -> int:
        """How many calls the line can hold. Add them to each limit of calls in flight, so that a far client is fast."""
        return int(self._line_seconds * _MAX_CALLS_PER_SECOND)

    @property
    def _line_seconds(self) -> float:
        return max(0.0, self._round_trip_seconds - timing.PROCESSING_SECONDS)

    def transfer_seconds(self, size_bytes: int) -> float:
        """Return the further time for messages of this size."""
        shortest, longest = timing.PACKET_SECONDS
        return size_bytes // _PACKET_BYTES * min(max(shortest, self._line_seconds), longest)

    def note_round_trip(self, seconds: float) -> None:
        """Record the time from any request to its answer."""
        seconds = max(seconds, timing.PROCESSING_SECONDS)
        self._round_trip_seconds = min(seconds, self._round_trip_seconds or math.inf)

    def note_answer(self, master: str, seconds: float) -> None:
        """Record how long a write or a health check has waited, without `transfer_seconds`."""
        self._note_need(master, _MARGIN * seconds, is_alone=False)

    def note_expiry(self, master: str) -> None:
        self._note_need(master, 2 * self.seconds, is_alone=self._is_alone(master))

    def _note_need(self, master: str, seconds: float, *, is_alone: bool) -> None:
        if seconds <= self._floor_seconds:
            return
        now = self._now()
        learned_seconds = self._of_two.seconds_at(now)
        earlier_seconds = self._of_one.seconds_at(now)
        is_second_master = master != self._of_one.master
        if is_alone:
            learned_seconds = max(learned_seconds, seconds)
        elif is_second_master:
            learned_seconds = max(learned_seconds, min(seconds, earlier_seconds))
        if is_second_master or seconds >= earlier_seconds:
            self._of_one = _need(master, seconds, now)
        if seconds > learned_seconds / 2:  # otherwise, half of it would do, so let it run out
            self._of_two = _need(master, learned_seconds, now)


def _need(master: str, seconds: float, now: float) -> _Need:
    seconds = min(seconds, timing.MAX_ANSWER_SECONDS)
    return _Need(master, seconds, now + 2 * seconds + timing.LEARNED_SECONDS)


def silent_link_seconds(size_bytes: int) -> float:
    """Return how long to keep a silent connection. Any work on it has no other master, so allow the slowest line."""
    return timing.SILENT_LINK_SECONDS + size_bytes // _PACKET_BYTES * timing.PACKET_SECONDS[1]


def sent_seconds(deadline: Deadline | None) -> float | None:
    """Return the time limit that a read carries to its master; None if it has none."""
    if deadline is None or not deadline.is_finite:
        return None
    return min(max(0.0, deadline.left_seconds) + timing.DEADLINE_SLACK_SECONDS, timing.MAX_SENT_DEADLINE_SECONDS)


def in_crowd(usual_seconds: float, crowd_seconds: float) -> float:
    """Return how long to wait for a server. A crowd waits longer, because it would only overload the next one."""
    return max(usual_seconds, min(crowd_seconds, timing.MAX_ANSWER_SECONDS))
