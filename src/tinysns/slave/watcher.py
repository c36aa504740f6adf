"""Watch the master: pass events to the rules in domain/supervision.py, and execute the actions that they return.

This module adds only the clock, the process and the log.
"""

import asyncio
import logging
import signal
import time
from collections.abc import Sequence
from pathlib import Path

from msgspec import structs

from tinysns.domain import supervision as rules
from tinysns.domain.back_off import USAGE_STATUS
from tinysns.domain.events import Ended
from tinysns.domain.problems import Code
from tinysns.rpc.problems import decode_problem
from tinysns.runtime import failed_starts, pidlock, systemd
from tinysns.runtime.access import no_access
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.failed_starts import Reason
from tinysns.runtime.pidfd import open_process
from tinysns.runtime.tasks import Tasks
from tinysns.slave import child
from tinysns.slave.stopping import FIND_SECONDS, LOCK_NAME
from tinysns.wire.v1 import slave_pb2

log = logging.getLogger(__name__)

# Timers of the event loop have a resolution of 1 ms, and can be early by that much.
_TIMER_SECONDS = 0.001


class Watcher:
    """The watch over one master."""

    def __init__(self, limits: rules.Rules, command: Sequence[str], runtime: Path, tasks: Tasks) -> None:
        self.watch = rules.Watch()
        self.begun = asyncio.Event()  # the first start has succeeded or failed
        self.finished = asyncio.Event()
        self._limits, self._command, self._runtime = limits, tuple(command), runtime
        self._tasks = tasks
        self._child: child.Child | None = None
        self._last_report = (0, Reason())  # the pid and the problem of the last heartbeat; pid 0: of a failed start
        self._timer: asyncio.TimerHandle | None = None
        self._status = ""

    def tick(self) -> None:
        """Do what is due. The first tick adopts the running master, or starts one."""
        self._feed(rules.Tick(time.monotonic(), child.runs(self.watch.pid)))

    def stop(self) -> None:
        """Start to stop the master. `finished` is set when the watch is over."""
        self._feed(rules.StopRequested(time.monotonic()))

    def heartbeat(self, beat: slave_pb2.Heartbeat) -> None:
        """Process a heartbeat of the master."""
        now = time.monotonic()
        self._feed(rules.Heartbeat(now, beat.pid, beat.incarnation, beat.serving, beat.stuck_seconds))
        reported = Reason(beat.problem, decode_problem(beat.cause))
        is_next_try = self._last_report[0] == 0 and self._last_report[1].text and beat.cause.code == Code.STARTING
        if beat.pid == self.watch.pid and not is_next_try:
            self._last_report = (beat.pid, reported)
            self._show_status()

    @property
    def reason(self) -> Reason:
        """Why the master does not serve, as it reported.

        The reason of a failed start remains until the next master has started, or has ended in another way.
        """
        pid, reason = self._last_report
        return reason if pid in (0, self.watch.pid) else Reason()

    @property
    def next_start_in_seconds(self) -> float:
        """The remaining back-off before the next start; 0.0 if there is none."""
        if self.watch.phase is not rules.Phase.WAITING:
            return 0.0
        return max(0.0, self.watch.next_start_at - time.monotonic())

    def _feed(self, event: rules.Event) -> None:
        self.watch, actions = rules.step(self._limits, self.watch, event)
        for action in actions:
            self._do(action)
        self._show_status()
        self._arm()

    def _show_status(self) -> None:
        """Show the master's state and its problem in `systemctl status`, where no later log line pushes them out."""
        problem = "" if self.reason.problem and self.reason.problem.code == Code.STARTING else self.reason.text
        status = " ".join(f"master: {self.watch.state}{f'; {problem}' if problem else ''}".split())
        if status != self._status:
            self._status = status
            systemd.notify(f"STATUS={status}")

    def _arm(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if (wake_at := self.watch.wake_at(self._limits)) is not None:
            delay_seconds = max(0.0, wake_at - time.monotonic()) + _TIMER_SECONDS
            self._timer = asyncio.get_running_loop().call_later(delay_seconds, self.tick)

    def _do(self, action: rules.Action) -> None:
        match action:
            case rules.Start():
                self._tasks.start("start-master", self._start())
            case rules.Terminate():
                self._signal(signal.SIGTERM)
            case rules.Kill():
                self._signal(signal.SIGKILL)
            case rules.Log():
                level = logging.WARNING if action.bad else logging.INFO
                log.log(level, action.what, extra={"journal_level": _journal_level(action)})
            case rules.Finish():
                self.finished.set()

    def _signal(self, number: signal.Signals) -> None:
        if self._child is not None:
            self._child.signal(number)

    async def _start(self) -> None:
        try:
            found = await asyncio.to_thread(pidlock.claim_or_find, self._runtime / LOCK_NAME, FIND_SECONDS)
            event = self._spawn_or_adopt(found)
        except (OSError, pidlock.HolderUnknown) as e:
            why = CannotStart((no_access(e) if isinstance(e, OSError) else None) or str(e))
            self._last_report = 0, Reason(str(why), why.problem)
            event = rules.StartFailed(time.monotonic(), str(why))
        self._feed(event)
        self.begun.set()

    def _spawn_or_adopt(self, found: pidlock.Claim | pidlock.Holder) -> rules.Event:
        if isinstance(found, pidlock.Holder):
            self._child = child.Child(found.pid, found.pidfd, None, self._ended)
            return rules.Adopted(time.monotonic(), found.pid, child.age_seconds(found.pid))
        process = child.spawn(self._command, found, self._runtime)
        self._child = child.Child(process.pid, open_process(process.pid), process, self._ended)
        return rules.Spawned(time.monotonic(), process.pid)

    def _ended(self, ended: Ended) -> None:
        reason = failed_starts.reason(self._runtime, "master") if ended.status == USAGE_STATUS else Reason()
        self._last_report = 0, reason
        ended = structs.replace(ended, why=reason.text)
        self._feed(rules.Exited(time.monotonic(), ended))


def _journal_level(line: rules.Log) -> int:
    """`journalctl -p err` shows why a master cannot start, and `-p warning` a kill together with the restart."""
    if line.is_error:
        return logging.ERROR
    return logging.WARNING if line.bad or line.is_recovery else logging.INFO
