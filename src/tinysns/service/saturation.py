"""Whether requests keep queueing at this master, for `sns status` and the alerts. This report rejects nothing."""

import asyncio
import logging
from collections.abc import Callable

from tinysns.domain.overload import INTERVAL_SECONDS, TARGET_DELAY_SECONDS, Sustained
from tinysns.domain.problems import Code, Problem
from tinysns.runtime.log_limit import LogLimit
from tinysns.service.backlog import Backlog

log = logging.getLogger(__name__)

# Writes come first: they also delay reads, which further hosts would not fix.
_PROBLEMS = (
    Problem(Code.WRITES_OVERLOADED, "writes keep queueing: clients send more of them than the cluster can commit"),
    Problem(Code.OVERLOADED, "the master is overloaded: clients want more reads than it can answer"),
)


class Saturation:
    def __init__(self) -> None:
        self.is_busy: Callable[[], bool] = lambda: True
        """returns whether this master uses most of its capacity"""
        self._queueing = {problem.code: Sustained() for problem in _PROBLEMS}
        self._log = LogLimit(log)
        self.backlog = Backlog(lambda: self.is_busy(), self._note_sign)  # the master replaces `is_busy` later

    @property
    def cause(self) -> Problem | None:
        now = asyncio.get_running_loop().time()
        return next((problem for problem in _PROBLEMS if self._queueing[problem.code].is_on(now)), None)

    def note_queued_reads(self) -> None:
        """Record a queue here or in a client. Unless this master is busy, the bottleneck is somewhere else."""
        if self.is_busy():
            self._note_sign(Code.OVERLOADED)

    def note_write(self, latency_seconds: float, *, is_stream_full: bool = False) -> None:
        """A full stream hides most of the latency, because further writes wait in its client."""
        if latency_seconds > (TARGET_DELAY_SECONDS if is_stream_full else INTERVAL_SECONDS):
            self._note_sign(Code.WRITES_OVERLOADED)

    def _note_sign(self, code: Code) -> None:
        before = self.cause
        self._queueing[code].note_sign(asyncio.get_running_loop().time())
        if (cause := self.cause) and cause is not before:
            self._log.warn(cause.sentence)
