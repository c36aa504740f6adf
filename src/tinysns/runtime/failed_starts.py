"""The exit path of a process that cannot start until an operator fixes something.

It prints the reason, then waits longer after each failure. systemd cannot do this: it has one restart delay for all
exits. That delay must be short, because a killed process must be back at once. So the failing process waits before it
exits.

A file in the unit's runtime folder counts consecutive failures. Without that folder there is no wait, as in tests or
when you start a process by hand. Masters do not wait either: their slaves have a back-off. A signal ends the wait.
"""

import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

from tinysns.runtime import systemd

EXIT_USAGE = 2
COUNT_NAME = "failed-starts"
_SPARE_SECONDS = 10


def cannot_start(name: str, why: object) -> int:
    """Print the reason, wait, and return the exit status. `why` is a sentence that tells the operator what to do."""
    count = _count_file()
    if count is None:
        print(f"{name}: {why}", file=sys.stderr, flush=True)
        return EXIT_USAGE
    from tinysns.domain.supervision import OPERATOR_BACK_OFF_SECONDS  # imported here to keep a normal start fast

    try:
        before = int(count.read_text() or 0) if count.exists() else 0  # empty if the process was killed while it wrote
        count.write_text(str(before + 1))
    except (OSError, ValueError):  # the file cannot be used: take the longest wait
        before = len(OPERATOR_BACK_OFF_SECONDS)
    pause_seconds = OPERATOR_BACK_OFF_SECONDS[min(before, len(OPERATOR_BACK_OFF_SECONDS) - 1)]
    print(f"{name}: {why}; the next try is in {pause_seconds:g} s", file=sys.stderr, flush=True)
    systemd.notify(f"STATUS={why}\nEXTEND_TIMEOUT_USEC={int(1e6 * (pause_seconds + _SPARE_SECONDS))}")
    time.sleep(pause_seconds)
    return EXIT_USAGE


def run_release(name: str, serve: Callable[[], int]) -> int:
    """Run `serve` and return its exit status. An ImportError counts as a failed start."""
    try:
        return serve()
    except ImportError as e:
        return cannot_start(name, no_library(e))


def no_library(error: ImportError) -> str:
    """Explain a library that cannot be loaded. Usually, an upgrade of the system has replaced Python."""
    python = f"{sys.executable} (Python {sys.version_info.major}.{sys.version_info.minor})"
    first_line = str(error).partition("\n")[0]
    return f"this release does not fit {python}: {first_line}; run ansible-playbook deploy.yml"


def started() -> None:
    """Tell systemd that this process serves, and reset the count of failures."""
    if (count := _count_file()) is not None:
        count.unlink(missing_ok=True)
    systemd.notify("READY=1\nSTATUS=")


def _count_file() -> Path | None:
    folder = os.environ.get("RUNTIME_DIRECTORY")
    return Path(folder, COUNT_NAME) if folder else None
