"""The action `check_root`. ../modules/check_root.py describes it."""

from __future__ import annotations

import re
import signal
from pathlib import Path
from typing import Any, NoReturn
from urllib.parse import quote

from ansible import constants
from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.plugins.action import ActionBase

_VERSION_SECONDS = 10
_REMEDY = "check sudo there, and add -K if it needs a password. If you log in as root, set `ansible_user: root`."
_WRONG_PASSWORD = "check the password, and run the playbook again."
_NEEDS_TERMINAL = (  # sudo refuses before it asks for a password
    "sudo needs a terminal (requiretty): set `ansible_pipelining: false` in the inventory,"
    " and add -K if it needs a password."
)
_SUDO_RS = (
    "its sudo is sudo-rs, whose password prompt this Ansible does not recognize: use ansible-core 2.22 or newer."
    " On Ubuntu, you can instead set `ansible_become_exe: sudo.ws` in the inventory."
)


class NoRoot(Exception):
    """A command cannot run as root. str() names the cause and the remedy."""


class ActionModule(ActionBase):
    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        host = self._task.delegate_to or (task_vars or {})["inventory_hostname"]
        try:
            if self._is_pipelining_enabled("new"):  # with input, Ansible requests no terminal
                run_as_root(self, host, "cat", in_data=b"\n")
            else:
                run_as_root(self, host, "true")
        except NoRoot as error:
            return result | {"failed": True, "msg": str(error)}
        return result


def run_as_root(action: ActionBase, host: str, command: str, in_data: bytes | None = None) -> str:
    """Run a command that fails only without root, and return its output. Raises NoRoot or AnsibleConnectionFailure.

    A host that has refused root once gets no second attempt from this ansible-playbook: three wrong passwords can lock
    an account. The record is a file, because a variable would miss hosts outside --limit and hosts that have failed.
    """
    record = Path(constants.DEFAULT_LOCAL_TMP, f"no-root-{quote(host, safe='')}")
    if record.exists():
        raise NoRoot(record.read_text())
    try:
        done = action._low_level_execute_command(command, in_data=in_data)
    except AnsibleError as error:
        if re.search(r"(?i)time.*out.*waiting for.*prompt", str(error)) and _has_sudo_rs(action):
            problem = _SUDO_RS
        elif isinstance(error, AnsibleConnectionFailure):
            raise
        else:
            problem = _explain(str(error))
    else:
        if not done["rc"]:
            return str(done["stdout"])
        problem = _explain(f"{done['stdout']}\n{done['stderr']}".strip() or f"status {done['rc']}")
    record.write_text(problem)
    raise NoRoot(problem)


def _explain(output: str) -> str:
    problem = " ".join(output.split())
    if "sshpass" in problem:  # Ansible has not tried to log in, and names the remedy
        return f"cannot log in from this machine: {problem}"
    if re.search(r"(?im)^sudo.*\b(tty|terminal)", output):  # translations keep one of these words
        return _NEEDS_TERMINAL
    return f"cannot become root ({problem}): {_WRONG_PASSWORD if 'incorrect' in problem.lower() else _REMEDY}"


def _has_sudo_rs(action: ActionBase) -> bool:
    """A host that hangs at login also shows no prompt. Ansible would wait for this answer from it forever."""
    become = action._connection.become
    signal.signal(signal.SIGALRM, _time_out)
    signal.alarm(_VERSION_SECONDS)
    try:
        done = action._low_level_execute_command(f"{become.get_option('become_exe')} --version", sudoable=False)
    except AnsibleError:
        return False
    finally:
        signal.alarm(0)
    return "sudo-rs" in done["stdout"] + done["stderr"]


def _time_out(*_: object) -> NoReturn:
    raise AnsibleError(f"no answer within {_VERSION_SECONDS} s")
