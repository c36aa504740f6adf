"""The exit path of a process that cannot start until an operator fixes something. It needs no compiled library.

The process prints the reason, and writes it to NAME.failure in its runtime folder, for its supervisor and `sns why`.
Then it waits, longer after each failure. systemd cannot do this: it has one restart delay for all exits. That delay
must be short, because a killed process must be back at once. A signal ends the wait.

A file in the unit's runtime folder counts consecutive failures. Without that folder there is no wait, as in tests or
when you start a process by hand. Masters do not wait either: their slaves have a back-off.

The reason is in a plain file, so that reading it needs no library and no root. If Python itself cannot run, the unit
writes the same file from a shell.
"""

import contextlib
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

from tinysns.domain.back_off import OPERATOR_BACK_OFF_SECONDS
from tinysns.runtime import systemd

EXIT_USAGE = 2
COUNT_NAME = "failed-starts"
MASTER_VARIABLE = "TINYSNS_SLAVE_RUNTIME"  # gives a master its runtime folder, even if it cannot read its settings
_UNIT_VARIABLE = "RUNTIME_DIRECTORY"
_SPARE_SECONDS = 10


def cannot_start(name: str, why: object) -> int:
    """Report the reason, wait, and return the exit status. `why` is a sentence that tells the operator what to do."""
    unit_folder = os.environ.get(_UNIT_VARIABLE)
    if folder := unit_folder or os.environ.get(MASTER_VARIABLE):
        _write_reason(_failure(Path(folder), name), str(why))
    if not unit_folder:
        print(f"{name}: {why}", file=sys.stderr, flush=True)
        return EXIT_USAGE
    count = Path(unit_folder, COUNT_NAME)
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


def started(name: str) -> None:
    """Tell systemd that this process serves, and delete the records of its failures."""
    if folder := os.environ.get(_UNIT_VARIABLE):
        Path(folder, COUNT_NAME).unlink(missing_ok=True)
        delete_reason(Path(folder), name)
    systemd.notify("READY=1\nSTATUS=")


def reason(folder: Path, name: str) -> str:
    """Return why the last start of this process has failed, or an empty string."""
    try:
        text = _failure(folder, name).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    return text.strip().removeprefix("sns: ")  # if Python cannot start, the unit writes the error of `sns` there


def delete_reason(folder: Path, name: str) -> None:
    with contextlib.suppress(OSError):  # there is none
        _failure(folder, name).unlink()


def _failure(folder: Path, name: str) -> Path:
    return folder / f"{name}.failure"


def _write_reason(path: Path, why: str) -> None:
    with contextlib.suppress(OSError):  # the journal also has the reason
        draft = path.with_suffix(".new")
        draft.write_text(f"{why}\n", encoding="utf-8", errors="backslashreplace")
        draft.chmod(0o644)  # `sns why` needs no root
        draft.replace(path)
