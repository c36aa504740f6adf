"""The lock of a running master. It prevents a second master on the host, and a new slave finds the master by it."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from tinysns.domain.problems import Code, problem
from tinysns.runtime import pidlock
from tinysns.runtime.access import no_access
from tinysns.runtime.process import CannotStart


@contextlib.contextmanager
def hold_lock(path: Path) -> Iterator[None]:
    """Hold an exclusive flock on `path` during the block, and write the pid of this process into it. Raise CannotStart.

    A master inherits the lock from the slave that started it (pidlock.py).
    """
    try:
        descriptor = pidlock.hold(path)
    except OSError as e:
        unknown = problem(Code.START_FAILED, f"cannot open {path}: {e.strerror}")
        raise CannotStart(no_access(e) or unknown) from e
    if descriptor is None:
        holder = pidlock.read_pid(path) or "unknown"
        sentence = f"another master runs on this host already (pid {holder}, lock {path})"
        raise CannotStart(problem(Code.ALREADY_RUNNING, sentence))
    try:
        yield
    finally:
        os.close(descriptor)
