"""The exit path of a process that cannot start until an operator fixes something. It needs no compiled library.

The process prints the reason, and writes it to NAME.failure in its runtime folder, for its supervisor and `sns why`.

systemd pauses before each restart of a slave or router (RestartSec), and never gives up. That needs no process, so it
also holds if systemd cannot set one up. But a killed process must be back at once. So a process that serves leaves a
few marks in its runtime folder. After each exit, the unit deletes one mark, and skips the pause for it.
Masters leave no marks: their slaves have a back-off.

Reading the reason needs no library and no root. NAME.failure has it as text, and NAME.problem as data. If Python itself
cannot run, the unit writes only NAME.failure, with the output of roles/cluster/templates/sns.j2: the text, and then a
line with the data.
"""

import contextlib
import json
import os
import re
import sys
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from tinysns.domain.problems import Code, Problem, problem
from tinysns.runtime import journal, systemd
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.journal import Priority

EXIT_USAGE = 2
QUICK_RESTARTS = 5  # more than one, because the next processes may be killed while they start
MASTER_VARIABLE = "TINYSNS_SLAVE_RUNTIME"  # the runtime folder of a process without a unit, even without its settings
UNIT_VARIABLE = "RUNTIME_DIRECTORY"
_MISSING_LIBRARY = re.compile(r"([\w.+-]+): cannot open shared object file: No such file")  # glibc gives only a text


class Reason(NamedTuple):
    """Why the last start of a process has failed."""

    text: str = ""  # with the remedy; empty: no start has failed
    problem: Problem | None = None  # None: no start has failed


def cannot_start(name: str, why: CannotStart) -> int:
    """Report the reason, and return the exit status."""
    if folder := os.environ.get(UNIT_VARIABLE) or os.environ.get(MASTER_VARIABLE):
        _write(_data(Path(folder), name), json.dumps({"text": str(why), "problem": asdict(why.problem)}))
        _write(_failure(Path(folder), name), str(why))
    journal.write(Priority.ERROR, f"{name}: {why}")
    systemd.notify(f"STATUS={why}")
    return EXIT_USAGE


def run_release(name: str, serve: Callable[[], int]) -> int:
    """Run `serve` and return its exit status. An ImportError counts as a failed start."""
    try:
        return serve()
    except ImportError as e:
        return cannot_start(name, CannotStart(no_library(e)))


def no_library(error: ImportError) -> Problem:
    """Explain a library that cannot be loaded. Usually, an upgrade of the system has replaced Python."""
    python = f"{sys.executable} (Python {sys.version_info.major}.{sys.version_info.minor})"
    first_line = str(error).partition("\n")[0]
    if error.path and error.path.endswith(".so"):  # Python has found the file, so the system has refused it
        sentence = f"the system cannot load a library: {first_line}"
        found = problem(Code.LIBRARY_REFUSED, sentence, folder=Path(error.path).parent)
        missing = _MISSING_LIBRARY.match(first_line)
        return found.told_as(sentence, library=missing[1]) if missing else found
    return problem(Code.RELEASE_DAMAGED, f"this release is damaged, or does not fit {python}: {first_line}")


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


def reason(folder: Path, name: str) -> Reason:
    try:
        text = _failure(folder, name).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return Reason()
    text = text.strip().removeprefix("sns: ")  # if Python cannot start, the unit writes the error of `sns` there
    with contextlib.suppress(OSError, ValueError, TypeError, KeyError):  # there is no data
        data = json.loads(_data(folder, name).read_bytes())
        if data["text"].strip() == text:  # otherwise, the data is that of an earlier failure
            return Reason(text, Problem(**data["problem"]))
    message, _, last_line = text.rpartition("\n")
    with contextlib.suppress(ValueError, TypeError):  # the last line is no data
        return Reason(message, Problem(**json.loads(last_line)))
    return Reason(text, Problem(Code.START_FAILED, text) if text else None)


def delete_reason(folder: Path, name: str) -> None:
    for path in (_failure(folder, name), _data(folder, name)):
        with contextlib.suppress(OSError):  # there is none
            path.unlink()


def _failure(folder: Path, name: str) -> Path:
    return folder / f"{name}.failure"


def _data(folder: Path, name: str) -> Path:
    return folder / f"{name}.problem"


def _write(path: Path, line: str) -> None:
    with contextlib.suppress(OSError):  # the journal also has the reason
        draft = path.with_suffix(".new")
        draft.write_text(f"{line}\n", encoding="utf-8", errors="backslashreplace")
        draft.chmod(0o644)  # `sns why` needs no root
        draft.replace(path)
