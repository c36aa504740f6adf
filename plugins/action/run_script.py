"""The action `run_script`. ../modules/run_script.py describes it."""

from __future__ import annotations

import base64
from typing import Any

from ansible.plugins.action import ActionBase


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("script",))

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        if self._task.check_mode:
            return result | {"skipped": True}
        encoded = base64.b64encode(self._task.args["script"].encode()).decode()
        # Not `eval`: Ansible appends `&& sleep 0`, and a shell ignores `set -e` before `&&`.
        result |= self._low_level_execute_command(f'script=$(echo {encoded} | base64 -d) && /bin/sh -c "$script"')
        if result["rc"]:
            result |= {"failed": True, "msg": f"the script failed with status {result['rc']}"}
        return result
