"""Every playbook imports a file beside this folder, so Ansible loads this callback without a setting."""

from __future__ import annotations

import json
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: tinysns_progress
type: aggregate
short_description: Say every 15 s which task is still running, on which hosts, and why
description:
  - Without C(display_skipped_hosts), Ansible does not even print the name of a task until a host has finished it.
  - For a task that polls C(sns status --json), it adds the problems of the latest answer.
  - It ignores the tasks of other projects, and writes to stderr, because programs can parse stdout.
"""

_CHECKOUT = Path(__file__).resolve().parents[3]
_INTERVAL_SECONDS = 15.0
_OWN_OUTPUT = ("pause", "change_member")  # a prompt, and an action that shows its own progress


@dataclass
class _Wait:
    task: str
    names_hosts: bool  # the callback does not learn where a delegated task runs
    began: float = field(default_factory=time.monotonic)
    ended: threading.Event = field(default_factory=threading.Event)
    hosts: tuple[str, ...] = ()  # replaced as a whole, because another thread reads it
    problems: str = ""

    def line(self) -> str:
        where = f" on {', '.join(self.hosts)}" if self.names_hosts else ""
        line = f'Waiting for "{self.task}"{where} ({time.monotonic() - self.began:.0f} s)'
        return f"{line}: {self.problems}" if self.problems else line


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns_progress"
    CALLBACK_NEEDS_ENABLED = False

    def __init__(self) -> None:
        super().__init__()
        self._waits: dict[str, _Wait] = {}  # by the id of the task

    def v2_runner_on_start(self, host: Any, task: Any) -> None:
        if task._uuid not in self._waits:
            file = task.get_path().rpartition(":")[0]  # empty for Ansible's own tasks
            is_ours = file and Path(file).resolve().is_relative_to(_CHECKOUT)
            if not is_ours or task.action.rpartition(".")[2] in _OWN_OUTPUT:
                return
            wait = self._waits[task._uuid] = _Wait(task.name, names_hosts=not task.delegate_to)
            threading.Thread(target=self._report, args=(wait,), name="progress", daemon=True).start()
        self._waits[task._uuid].hosts += (host.get_name(),)

    def v2_runner_retry(self, result: Any) -> None:
        if wait := self._waits.get(result._task._uuid):
            try:
                wait.problems = "; ".join(json.loads(result._result["stdout"])["problems"])
            except (KeyError, ValueError):  # no router has answered, or the task polls something else
                wait.problems = ""

    def _on_result(self, result: Any) -> None:
        if wait := self._waits.get(result._task._uuid):
            wait.hosts = tuple(host for host in wait.hosts if host != result._host.get_name())
            if not wait.hosts:
                self._waits.pop(result._task._uuid).ended.set()

    def v2_runner_on_ok(self, result: Any) -> None:
        self._on_result(result)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        self._on_result(result)

    def v2_runner_on_skipped(self, result: Any) -> None:
        self._on_result(result)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self._on_result(result)

    def _report(self, wait: _Wait) -> None:
        while not wait.ended.wait(_INTERVAL_SECONDS):
            self._display.display(wait.line(), stderr=True)
