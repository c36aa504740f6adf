"""Start or adopt a master process, send it signals, and notice its end within milliseconds."""

import asyncio
import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from tinysns.domain.events import Ended
from tinysns.runtime import failed_starts, pidlock
from tinysns.runtime.pidfd import send_signal

# Variables that systemd sets for the slave only. The master must not inherit them.
_SLAVE_ONLY = ("NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "RUNTIME_DIRECTORY")


class Child:
    """A running master. Signals use its pidfd, so they cannot reach another process that gets the same pid later."""

    def __init__(
        self, pid: int, pidfd: int, process: "subprocess.Popen[bytes] | None", on_end: Callable[[Ended], None]
    ) -> None:
        self.pid = pid
        self._pidfd = pidfd
        self._process = process  # None: adopted from an earlier slave
        asyncio.get_running_loop().add_reader(pidfd, self._ended, on_end)

    def _ended(self, on_end: Callable[[Ended], None]) -> None:
        asyncio.get_running_loop().remove_reader(self._pidfd)
        os.close(self._pidfd)
        self._pidfd = -1
        on_end(self._how())

    def signal(self, number: int) -> None:
        """Send a signal. Do nothing if the process has just ended: `on_end` reports that."""
        if self._pidfd >= 0:
            try:
                send_signal(self._pidfd, number)
            except ProcessLookupError:
                return

    def _how(self) -> Ended:
        if self._process is None:
            return Ended(kind="master", pid=self.pid)
        return Ended.of("master", self.pid, self._process.wait())  # returns at once, because the process has ended


def spawn(command: Sequence[str], lock: pidlock.Claim, runtime: Path) -> "subprocess.Popen[bytes]":
    """Start the master. It inherits the lock and the standard output of the slave, which is the journal, never a pipe.

    This executes a new program, because gRPC does not survive a fork. It has its own session, so signals for the
    slave's process group do not reach it. Raise OSError, after releasing the lock, if it cannot start.
    """
    environment = {k: v for k, v in os.environ.items() if k not in _SLAVE_ONLY}
    environment[pidlock.ENVIRONMENT] = str(lock.descriptor)
    environment[failed_starts.MASTER_VARIABLE] = str(runtime)
    failed_starts.delete_reason(runtime, "master")
    try:
        process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            start_new_session=True,
            pass_fds=(lock.descriptor,),
            env=environment,
        )
    except OSError:
        lock.give_up()
        raise
    lock.pass_to(process.pid)
    return process


def age_seconds(pid: int) -> float:
    """Return how long this process has run, or 0.0 if it has just ended."""
    if not (fields := _status(Path(f"/proc/{pid}"))):
        return 0.0
    started = int(fields[19]) / os.sysconf("SC_CLK_TCK")
    return max(0.0, time.clock_gettime(time.CLOCK_BOOTTIME) - started)


def runs(pid: int) -> bool:
    """Return whether a thread of this process computes or waits for a processor. False if there is no such process."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return any(_status(thread)[:1] == ["R"] for thread in Path(f"/proc/{pid}/task").iterdir())
    return False


def _status(folder: Path) -> list[str]:
    """Return the fields of proc_pid_stat(5) from the third on, or none if the process or thread has ended."""
    try:
        return (folder / "stat").read_text().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return []
