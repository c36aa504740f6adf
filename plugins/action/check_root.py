"""The action `check_root`. ../modules/check_root.py describes it."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.plugins.action import ActionBase

_REMEDY = "check sudo there, and add -K if it needs a password. If you log in as root, set `ansible_user: root`."


def explain(problem: str) -> str:
    """Return the sentence for a command that has failed to run as root."""
    if "sshpass" in problem:  # Ansible has not tried to log in, and names the remedy
        return f"cannot log in from this machine: {problem}"
    return f"cannot become root ({problem}): {_REMEDY}"


class ActionModule(ActionBase):
    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        pipelining = self._is_pipelining_enabled("new")
        problem = self._problem(with_terminal=not pipelining)
        if not problem:
            return result
        if pipelining and not self._problem(with_terminal=True):
            message = "sudo needs a terminal (requiretty): set `ansible_pipelining: false` in the inventory."
        else:
            message = explain(problem)
        return result | {"failed": True, "msg": message}

    def _problem(self, *, with_terminal: bool) -> str:
        try:  # Ansible requests a terminal unless there is input
            done = self._low_level_execute_command(
                "true" if with_terminal else "cat", in_data=None if with_terminal else b"\n"
            )
        except AnsibleConnectionFailure:
            raise
        except AnsibleError as error:
            return str(error)
        return " ".join(f"status {done['rc']}: {done['stdout']} {done['stderr']}".split()) if done["rc"] else ""
