"""The action `change_member`. ../modules/change_member.py describes it."""

from __future__ import annotations

import time
from typing import Any

from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from ..plugin_utils.members.model import Step
from ..plugin_utils.members.waiting import take


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("step", "data"))

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        if self._task.check_mode:
            return result | {"skipped": True}
        self._variables = task_vars
        return result | take(Step(**self._task.args["step"]), self) | {"changed": True}

    def sns(self, arguments: str) -> dict[str, Any]:
        return self._module("command", _raw_params=f"/usr/local/bin/sns {arguments}")

    def received_bytes(self) -> int:
        if not (data := self._task.args.get("data")):
            return 0
        found = self._module("stat", path=f"{data}/state/incoming/sns.db", get_checksum=False, get_mime=False)
        return int(found.get("stat", {}).get("size", 0))

    def show(self, line: str) -> None:
        Display().display(line, stderr=True)  # with the callback `json`, programs parse stdout

    def now_seconds(self) -> float:
        return time.monotonic()

    def _module(self, name: str, **arguments: object) -> dict[str, Any]:
        return self._execute_module(f"ansible.legacy.{name}", arguments, task_vars=self._variables)
