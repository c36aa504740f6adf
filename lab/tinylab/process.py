"""Runs commands on this machine, and waits for conditions and processes with a deadline."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

POLL_SECONDS = 0.02
EXEC_SECONDS = 5.0  # the longest wait for an exec, which takes microseconds unless the machine is busy


class LabError(Exception):
    """An error that the user can fix. Its text is a sentence that says what to do."""


@contextmanager
def standard_umask() -> Iterator[None]:
    """Create files that all users can read, whatever the caller's umask. Many of them become files of the hosts."""
    before = os.umask(0o022)
    try:
        yield
    finally:
        os.umask(before)


def run(*command: str | Path, check: bool = True) -> subprocess.CompletedProcess[str]:
    """Run a command to its end, without a terminal. If it fails and `check` is set, raise LabError with its output.

    The command inherits the lab's lock (lock.py), hence close_fds=False. If this process is killed, the next
    `lab/hosts` therefore waits for the command.
    """
    words = [str(word) for word in command]
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, close_fds=False, check=False)
    if check and done.returncode:
        output = f"{done.stdout}{done.stderr}".rstrip()
        raise LabError(f"this command failed ({done.returncode}): {' '.join(words)}\n{output}")
    return done


def succeeds(*command: str | Path) -> bool:
    """Check whether the command exits with 0. Use it for steps that may find nothing to do."""
    return run(*command, check=False).returncode == 0


def wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    """Poll a condition for which the kernel has no event, for at most `seconds`. Return whether it was met."""
    deadline = time.monotonic() + seconds
    while not (met := condition()) and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)
    return met


def wait_ended(pid: int, seconds: float) -> bool:
    """Wait until a process ends, for at most `seconds`. Return whether it has ended. It need not be a child."""

    def has_ended() -> bool:  # not os.pidfd_open, which conda's Python lacks
        try:
            return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("Z")
        except (FileNotFoundError, ProcessLookupError):
            return True

    return wait_until(has_ended, seconds)


def command_line(process: Path) -> list[bytes]:
    """Return the command line of a process, given by its folder in /proc. Raises OSError if it has ended.

    During exec, the command line is empty for a moment, so wait for it. Do not wait for a kernel thread, which has no
    executable, or for a program whose command line is blank.
    """
    words = (process / "cmdline").read_bytes().split(b"\0")

    def is_complete() -> bool:
        before = _environment_end(process)
        words[:] = (process / "cmdline").read_bytes().split(b"\0")
        return any(words) or 0 != before == _environment_end(process)

    if not any(words):
        wait_until(lambda: not (process / "exe").exists() or is_complete(), EXEC_SECONDS)
    return words


def _environment_end(process: Path) -> int:
    """Return `env_end` of proc_pid_stat(5). It is 0 until exec has set the command line."""
    return int((process / "stat").read_bytes().rpartition(b") ")[2].split()[48])
