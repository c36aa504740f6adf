"""What systemd and the journal report about the slave and the router: the evidence of `sns why`.

It needs no compiled library, so it also works if the rest of the release cannot be loaded.
"""

import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from tinysns.domain.back_off import USAGE_STATUS
from tinysns.runtime import failed_starts
from tinysns.runtime.failed_starts import Reason

RUN = Path("/run")
_COMMAND_SECONDS = 10.0
_PROPERTIES = "ActiveState,SubState,LoadState,UnitFileState,TasksMax,Result,ExecMainCode,ExecMainStatus,NRestarts"
_EVENT_FIELDS = ' {"event":'  # as in domain/events.py, which needs a compiled library
_READ_LINES = 40
_SHOWN_LINES = 12
_ENDINGS = {"1": "exit status", "2": "killed by signal", "3": "killed by signal"}  # by ExecMainCode
# Only these leave a reason (runtime/failed_starts.py). 1: Python lacks the release. 203: systemd cannot execute Python.
_EXITS_WITH_REASON = {f"exit status {status}" for status in (1, USAGE_STATUS, 203)}
_NO_FAILURE = Reason()


@dataclass(frozen=True, slots=True)
class Unit:
    """What systemd and the runtime folder know about the slave or the router."""

    kind: str
    is_stopped: bool = False
    is_masked: bool = False
    is_disabled: bool = False
    failure: Reason = _NO_FAILURE
    max_tasks: int | None = None  # its limit for threads and processes together
    state: str = ""  # in the words of systemd; empty: systemd was not asked
    last_exit: str = ""  # empty while the process runs
    restarts: int = 0  # only those after a pause
    journal: tuple[str, ...] = ()  # the last lines that this user can read

    @property
    def name(self) -> str:
        return f"tinysns-{self.kind}"


def read_unit(kind: str, runtime: Path) -> Unit:
    """Query systemd, which needs no root. If that fails, the unit counts as started."""
    name = Unit(kind).name
    shown = output_of("systemctl", "show", f"--property={_PROPERTIES}", name)
    properties = dict(line.split("=", 1) for line in shown.splitlines() if "=" in line)
    max_tasks = properties.get("TasksMax", "")
    ending = _ENDINGS.get(properties.get("ExecMainCode", ""))
    last_exit = f"{ending} {properties.get('ExecMainStatus')}" if ending else ""
    has_reason = not last_exit or last_exit in _EXITS_WITH_REASON
    states = (properties.get(key) for key in ("ActiveState", "SubState", "Result"))
    return Unit(
        kind,
        is_stopped=properties.get("ActiveState") in ("inactive", "failed"),
        is_masked=properties.get("LoadState") == "masked",
        is_disabled=properties.get("UnitFileState") == "disabled",
        failure=failed_starts.reason(runtime, kind) if has_reason else _NO_FAILURE,
        max_tasks=int(max_tasks) if max_tasks.isdecimal() else None,
        state=", ".join(state for state in states if state and state != "success") or "systemd does not answer",
        last_exit=last_exit,
        restarts=int(properties.get("NRestarts", 0)),
        journal=_last_lines(name),
    )


def evidence(unit: Unit) -> Iterator[tuple[str, str]]:
    """Yield the key and the sentence of each line about the unit."""
    if not unit.state:
        return
    facts = (unit.state, unit.last_exit, unit.restarts and f"restarts after failed starts: {unit.restarts}")
    yield "unit", f"{unit.name}: {'; '.join(fact for fact in facts if fact)}"
    command = f"sudo journalctl -u {unit.name} -n {_READ_LINES}"
    for line in unit.journal or (f"no lines that this user can read; run `{command}`",):
        yield "journal", line


def output_of(*command: str) -> str:
    """Return the standard output, or an empty string if the program is missing or hangs."""
    try:
        return subprocess.run(command, capture_output=True, errors="replace", timeout=_COMMAND_SECONDS).stdout
    except (OSError, subprocess.TimeoutExpired):
        return ""


def _last_lines(name: str) -> tuple[str, ...]:
    """Of lines that differ only in numbers, keep the last. Otherwise repetitions would push the error out."""
    journal = output_of("journalctl", f"--unit={name}", f"--lines={_READ_LINES}", "--no-hostname", "--quiet")
    newest_first: dict[str, str] = {}
    for line in reversed(journal.splitlines()):
        sentence = line.partition(_EVENT_FIELDS)[0].replace(f"{name}.service: ", "", 1)
        newest_first.setdefault(re.sub(r"\d+", "", sentence), sentence)
    return tuple(reversed(newest_first.values()))[-_SHOWN_LINES:]
