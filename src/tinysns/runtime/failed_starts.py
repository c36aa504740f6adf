"""The exit path of a process that cannot start until an operator fixes something. It needs no compiled library.

The process prints the reason, and writes it to NAME.failure in its runtime folder, for its supervisor and `sns why`.

systemd pauses before each restart of a slave or router (RestartSec), and never gives up. That needs no process, so it
also holds if systemd cannot set one up. But a killed process must be back at once. So a process that serves leaves a
few marks in its runtime folder. After each exit, the unit deletes one mark, and skips the pause for it.
Masters leave no marks: their slaves have a back-off.

The reason is in a plain file, so that reading it needs no library and no root. If Python itself cannot run, the unit
writes the same file from a shell.
"""

import contextlib
import os
import sys
from collections.abc import Callable
from pathlib import Path

from tinysns.runtime import systemd

EXIT_USAGE = 2
QUICK_RESTARTS = 5  # more than one, because the next processes may be killed while they start
MASTER_VARIABLE = "TINYSNS_SLAVE_RUNTIME"  # gives a master its runtime folder, even if it cannot read its settings
UNIT_VARIABLE = "RUNTIME_DIRECTORY"


def cannot_start(name: str, why: object) -> int:
    """Report the reason, and return the exit status. `why` is a sentence that tells the operator what to do."""
    if folder := os.environ.get(UNIT_VARIABLE) or os.environ.get(MASTER_VARIABLE):
        _write_reason(_failure(Path(folder), name), str(why))
    print(f"{name}: {why}", file=sys.stderr, flush=True)
    systemd.notify(f"STATUS={why}")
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
    if error.path and error.path.endswith(".so"):  # Python has found the file, so the system has refused it
        step = f"if `findmnt -T {Path(error.path).parent}` shows noexec, remount with exec"
        return f"the system cannot load a library: {first_line}; {step}, or else run ansible-playbook deploy.yml"
    return f"this release is damaged, or does not fit {python}: {first_line}; run ansible-playbook deploy.yml"


def started(name: str) -> None:
    """Tell systemd that this process serves, allow quick restarts, and delete the reason of its last failure."""
    if folder := os.environ.get(UNIT_VARIABLE):
        allow_quick_restarts(Path(folder), QUICK_RESTARTS)
        delete_reason(Path(folder), name)
    systemd.notify("READY=1\nSTATUS=")


def allow_quick_restarts(folder: Path, count: int) -> None:
    with contextlib.suppress(OSError):  # the next restart is only slower
        for number in range(count):
            (folder / f"quick-restart.{number}").touch()


def restarts_quickly(folder: Path) -> bool:
    return any(folder.glob("quick-restart.*"))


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
