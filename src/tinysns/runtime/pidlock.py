"""A lock file with the pid of its holder: an flock that a process keeps until it ends.

An flock belongs to the open file, not to the process. So a parent can take it, and its child inherits it across exec.
The lock is held all the time, even while the child's interpreter loads.
"""

import fcntl
import os
import re
import time
from dataclasses import dataclass
from pathlib import Path

from tinysns.runtime.pidfd import open_process

_PID = re.compile("[1-9][0-9]{0,6}")  # pids are below 2^22
# The environment variable that gives the child the inherited descriptor.
ENVIRONMENT = "TINYSNS_LOCK_DESCRIPTOR"
_FIND_AGAIN_SECONDS = 0.01


class HolderUnknown(Exception):
    """A process holds the lock, but has not written its pid into the file."""


@dataclass(frozen=True, slots=True)
class Claim:
    """The lock, held by this process through `descriptor` only."""

    descriptor: int

    def pass_to(self, pid: int) -> None:
        """Leave the lock to the child `pid`, which has inherited the descriptor."""
        _write(self.descriptor, pid)
        os.close(self.descriptor)

    def give_up(self) -> None:
        os.close(self.descriptor)


@dataclass(frozen=True, slots=True)
class Holder:
    """The process that holds the lock. The pidfd refers to it even if its pid is used again."""

    pid: int
    pidfd: int


def claim(path: Path) -> Claim | Holder | None:
    """Take the lock, or return its holder. Return None if the holder has not written its pid yet: try again.

    Raise OSError if the file cannot be opened.
    """
    if (descriptor := _take(path)) is not None:
        return Claim(descriptor)
    if not (pid := read_pid(path)):
        return None
    try:
        pidfd = open_process(pid)
    except ProcessLookupError:
        return None
    # The pid may have been used again before pidfd_open. If the lock is still held, and by the same pid, then the pidfd
    # refers to the holder.
    if (descriptor := _take(path)) is not None:
        os.close(pidfd)
        return Claim(descriptor)
    if read_pid(path) != pid:
        os.close(pidfd)
        return None
    return Holder(pid, pidfd)


def claim_or_find(path: Path, deadline_seconds: float) -> Claim | Holder:
    """Take the lock, or return its holder. Block until the holder has written its pid, which takes microseconds.

    Raise HolderUnknown if that takes longer than the deadline. Raise OSError.
    """
    deadline = time.monotonic() + deadline_seconds
    while (found := claim(path)) is None:
        if time.monotonic() > deadline:
            raise HolderUnknown(f"the process that holds {path} has not written its pid there; `fuser {path}` finds it")
        time.sleep(_FIND_AGAIN_SECONDS)  # polling is enough for such a short wait
    return found


def hold(path: Path) -> int | None:
    """Take the lock for this process, or inherit it from the parent. Return the descriptor, which must stay open.

    Return None if another process holds the lock. Raise OSError.
    """
    descriptor = _inherited(path)
    if descriptor is None:
        descriptor = _take(path)
    if descriptor is not None:
        _write(descriptor, os.getpid())
    return descriptor


def read_pid(path: Path) -> int:
    """Return the pid in the file, or 0 if there is none."""
    try:
        text = path.read_text().strip()
    except (UnicodeDecodeError, FileNotFoundError):
        return 0
    return int(text) if _PID.fullmatch(text) else 0


def _take(path: Path) -> int | None:
    while True:
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(descriptor)
            return None
        if _is(descriptor, path):
            os.ftruncate(descriptor, 0)  # remove the pid of the last holder
            return descriptor
        os.close(descriptor)  # another process has replaced the file: try again


def _inherited(path: Path) -> int | None:
    value = os.environ.pop(ENVIRONMENT, "")
    if not value.isdecimal():
        return None
    descriptor = int(value)
    try:
        if not _is(descriptor, path):
            return None
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)  # succeeds if the parent took the lock
    except OSError:
        return None
    os.set_inheritable(descriptor, False)
    return descriptor


def _is(descriptor: int, path: Path) -> bool:
    try:
        return os.path.samestat(os.fstat(descriptor), os.stat(path))
    except FileNotFoundError:
        return False


def _write(descriptor: int, pid: int) -> None:
    text = f"{pid}\n".encode()
    os.pwrite(descriptor, text, 0)
    os.ftruncate(descriptor, len(text))
