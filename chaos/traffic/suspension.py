"""Stops a reading course client with SIGSTOP, as Ctrl-Z does, and continues it some windows later.

Both happen between windows, because catching up takes CPU time. The follower ends once it has caught up.
"""

import contextlib
import signal
import time
from collections.abc import Callable, Sequence

from chaos.errors import CannotRun
from chaos.records.history import StoppedFollowerHistory, read_stopped_follower, read_writer
from chaos.records.load import STOPPED_SECONDS
from chaos.traffic.course_clients import StoppedFollower
from chaos.traffic.helpers import Helper
from chaos.traffic.processes import Traffic

_DISCONNECTED = "was disconnected, which is allowed after a fault of its router"


class Suspension:
    """The stopped follower of a run. If its timeline ends, another follower tries the next router."""

    def __init__(self, traffic: Traffic, routers: Sequence[str], on_progress: Callable[[str], None]) -> None:
        self._traffic, self._untried, self._on_progress = traffic, list(routers), on_progress
        self._follower: Helper[StoppedFollower] | None = None
        self._number, self._stopped_at = 0, 0.0

    def before_window(self, seconds_left: float) -> None:
        """Continue the follower if that is due. Stop a new one if the run is still long enough. Raises CannotRun."""
        if time.monotonic() >= self._stopped_at + STOPPED_SECONDS:
            self.finish()
        if not self._follower and self._untried and seconds_left >= STOPPED_SECONDS:
            self._number += 1
            follower = self._traffic.add_stopped_follower(self._number, self._untried.pop())
            if self._history().opened_ns:
                follower.process.send_signal(signal.SIGSTOP)
                self._follower, self._stopped_at = follower, time.monotonic()
            else:
                follower.call(StoppedFollower.finish)
                self._untried.clear()
                self._on_progress("left out: the stopped follower, because master_single_login disconnects it")

    def finish(self) -> None:
        """Continue the follower, if there is one, and wait until it has read all acknowledged posts."""
        if not self._follower:
            return
        seconds = time.monotonic() - self._stopped_at
        acknowledged = read_writer(self._traffic.history("writer-1")).acknowledged
        self._follower.process.send_signal(signal.SIGCONT)
        with contextlib.suppress(CannotRun):  # its history shows a failure
            self._follower.call(StoppedFollower.finish, max((write.number for write in acknowledged), default=0))
        self._follower.kill()
        self._follower = None
        seen = self._history()
        if seen.caught_up:
            self._untried.clear()
        result = f"read all {len(seen.received):,} posts" if seen.caught_up else _DISCONNECTED
        self._on_progress(f"a follower was stopped for {seconds:.0f} s, and then {result}")

    def _history(self) -> StoppedFollowerHistory:
        return read_stopped_follower(self._traffic.history(f"stopped-{self._number}"))
