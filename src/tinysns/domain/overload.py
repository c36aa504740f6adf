"""Decide when a queue of reads sheds load, and when queueing is worth a report. runtime/limiter.py has the queue.

Invariant: no overload begins before many reads of a queue have really timed out, in an interval in which it never
drained. A batch that fits its deadline therefore completes, unless it begins during an overload, or in a
flood right after one.

The state changes at the end of an *interval*, and "x3" means three intervals in a row:

    NORMAL --many misses--> LATE --misses x3-------> SHEDDING --x3--> PROBING --no growth x3, or idle--> NORMAL
       ^---------no more----'                           ^----growth----'

An outage, or TARGET_DELAY_SECONDS without any read, leads from every state to NORMAL. A client goes from NORMAL to
WARY if its masters still seem overloaded (client/_links/read_limit.py), and from there to PROBING or back.

Rejected: CoDel alone, which sheds every burst, and newest first, which starves callers that wait for each response.
"""

import math
from dataclasses import dataclass
from enum import Enum, auto

INTERVAL_SECONDS = 1.0
TARGET_DELAY_SECONDS = 0.2  # as in CoDel: the acceptable queue delay. It is long enough to keep all slots busy
STATE_INTERVALS = 3
MAX_MISSED_PER_SERVED = 0.5  # a few impatient callers stay below this ratio
MIN_GROWTH = 0.05  # a queue grows if its length rises by more than this share of the served reads
MIN_DRAIN = 0.15  # the same for a fall; this is more, because the speed of a busy host varies by about so much
SUSTAINED_SECONDS = 4.5  # operators see queueing that has lasted for so long, and for as long after its end
MAX_GAP_SECONDS = 2.5  # queueing lasts while its signs follow each other within this time


class State(Enum):
    NORMAL = auto()
    """Every read waits for as long as its deadline allows."""
    LATE = auto()
    """Reads that are close to their deadline are rejected, because they would time out while they run."""
    SHEDDING = auto()
    """Reads are also rejected after TARGET_DELAY_SECONDS, so that the others get a low latency."""
    PROBING = auto()
    """As in LATE, to see whether the queue grows again. Rejections cannot show that, because callers may retry."""
    WARY = auto()
    """Nothing is rejected. Growth leads to PROBING, so that one further batch is served, but a flood is shed."""


@dataclass(slots=True)
class Interval:
    """What a queue has seen in one interval. Its *length* includes the running reads."""

    first_length: int
    last_length: int = 0
    has_waiting: bool = False  # at the end
    has_drained: bool = False  # at some moment, no read was waiting
    was_idle: bool = False  # at some moment, none was running either
    served: int = 0
    missed: int = 0
    rejected: int = 0
    min_delay_seconds: float = math.inf  # of the reads that have got a slot

    @property
    def has_many_misses(self) -> bool:
        return not self.has_drained and self.missed + self.rejected > MAX_MISSED_PER_SERVED * self.served

    @property
    def has_grown(self) -> bool:
        return self.has_waiting and self.last_length - self.first_length > MIN_GROWTH * self.served

    @property
    def shows_queueing(self) -> bool:
        """Whether the queue has rejected reads, or is *standing* as in CoDel. A burst that drains does not count."""
        drains = self.first_length - self.last_length > MIN_DRAIN * self.served
        return self.rejected > 0 or (self.has_waiting and self.min_delay_seconds > TARGET_DELAY_SECONDS and not drains)


class Shedder:
    """The state of one queue."""

    def __init__(self) -> None:
        self.state = State.NORMAL
        self._intervals = 0  # in this state; in PROBING and WARY, only those since the last growth
        self._entry_length = 0  # of the queue, when this state began

    def rejects(self, waited_seconds: float, left_seconds: float, run_seconds: float) -> bool:
        """`run_seconds`: how long the last read has needed in its slot. A read with most of its time left may try."""
        if self.state in (State.NORMAL, State.WARY):
            return False
        would_time_out = left_seconds < 2 * min(run_seconds, waited_seconds)
        return would_time_out or (self.state is State.SHEDDING and waited_seconds > TARGET_DELAY_SECONDS)

    def end_interval(self, interval: Interval) -> None:
        length = interval.last_length
        self._intervals += 1
        is_due = self._intervals >= STATE_INTERVALS
        match self.state:
            case State.NORMAL if interval.has_many_misses:
                self.become(State.LATE, length)
                self._intervals = 1  # this one counts as the first with misses
            case State.LATE if interval.has_drained or not (interval.has_many_misses or interval.rejected):
                self.become(State.NORMAL, length)
            case State.LATE if is_due:
                self.become(State.SHEDDING, length)
            case State.SHEDDING if is_due:
                self.become(State.PROBING, length)
            case State.PROBING | State.WARY if interval.was_idle:
                self.become(State.NORMAL, length)
            case State.PROBING if interval.has_many_misses or self._has_backlog(interval):
                self.become(State.SHEDDING, length)
            case State.WARY if interval.has_many_misses or self._has_backlog(interval):
                self.become(State.PROBING, length)
            case State.PROBING | State.WARY if interval.has_grown or interval.rejected:
                self._intervals = 0
            case State.PROBING | State.WARY if is_due:
                self.become(State.NORMAL, length)

    def become(self, state: State, length: int) -> None:
        self.state = state
        self._intervals = 0
        self._entry_length = length

    def _has_backlog(self, interval: Interval) -> bool:
        """Return whether the queue has grown by the work of a whole interval since this state began."""
        return interval.has_waiting and interval.last_length - self._entry_length > interval.served


class Sustained:
    """Tells sustained queueing from a burst, by how long its signs last. Callers pass monotonic times."""

    def __init__(self) -> None:
        self._first_sign_at = self._last_sign_at = -math.inf

    def is_on(self, now: float) -> bool:
        return self._last_sign_at - self._first_sign_at >= SUSTAINED_SECONDS > now - self._last_sign_at

    def note_sign(self, now: float) -> None:
        if not self.is_on(now) and now - self._last_sign_at >= MAX_GAP_SECONDS:
            self._first_sign_at = now
        self._last_sign_at = now
