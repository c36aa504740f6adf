"""Stops a reading course client with SIGSTOP, as Ctrl-Z does, and continues it some windows later.

Both happen between windows, because catching up takes CPU time. The reader ends once it has caught up.
"""

import contextlib
import signal
import time
from collections.abc import Callable, Sequence

from chaos.cannot_run import CannotRun
from chaos.helpers import Helper
from chaos.history import StoppedReaderHistory, read_stopped_reader, read_writer
from chaos.traffic.course_clients import StoppedReader
from chaos.traffic.processes import Traffic

STOPPED_SECONDS = 45.0  # long enough to fill the reader's TCP buffer, and then to exceed the server's timeouts


class Suspension:
    """The stopped reader of a run. If its timeline ends, another reader tries the next router."""

    def __init__(self, traffic: Traffic, routers: Sequence[str], on_progress: Callable[[str], None]) -> None:
        self._traffic, self._untried, self._on_progress = traffic, list(routers), on_progress
        self._reader: Helper[StoppedReader] | None = None
        self._number, self._stopped_at = 0, 0.0

    def before_window(self, seconds_left: float) -> None:
        """Continue the reader if that is due. Stop a new one if the run is still long enough. Raises CannotRun."""
        if time.monotonic() >= self._stopped_at + STOPPED_SECONDS:
            self.finish()
        if not self._reader and self._untried and seconds_left >= STOPPED_SECONDS:
            self._number += 1
            reader = self._traffic.add_stopped_reader(self._untried.pop())
            if self._history().opened_ns:
                reader.process.send_signal(signal.SIGSTOP)
                self._reader, self._stopped_at = reader, time.monotonic()
            else:
                reader.call(StoppedReader.finish)
                self._untried.clear()
                self._on_progress("left out: the stopped reader, because master_single_login disconnects it")

    def finish(self) -> None:
        """Continue the reader, if there is one, and wait until it has read all acknowledged posts."""
        if not self._reader:
            return
        seconds = time.monotonic() - self._stopped_at
        acknowledged = read_writer(self._traffic.history("writer-1")).acknowledged
        self._reader.process.send_signal(signal.SIGCONT)
        with contextlib.suppress(CannotRun):  # its history shows a failure
            self._reader.call(StoppedReader.finish, max((write.number for write in acknowledged), default=0))
        self._reader.kill()
        self._reader = None
        seen = self._history()
        if seen.caught_up:
            self._untried.clear()
        result = f"read all {len(seen.received):,} posts" if seen.caught_up else "lost its timeline"
        self._on_progress(f"a reader was stopped for {seconds:.0f} s, and then {result}")

    def _history(self) -> StoppedReaderHistory:
        return read_stopped_reader(self._traffic.history(f"stopped-{self._number}"))
