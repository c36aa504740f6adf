"""Locks a host until this ansible-playbook ends.

    hold_lock: {path: ..., who: ...}

A process on the host holds the lock, in its own SSH connection. The connection ends with the playbook, even if the
playbook is killed, and ends the process. You may have to remove the lock only if this machine loses its power or its
network.

If another playbook has the lock, the task succeeds and returns the reason in `refused`. If it failed, the play would
continue on the other hosts.
"""

import os
import select
import shlex
import signal
import threading
import time
from typing import Any

from ansible.plugins.action import ActionBase

_TAKE_SECONDS = 60


class ActionModule(ActionBase):
    """`path` is the lock file, in a folder of root. `who` names this playbook in the message to others."""

    _VALID_ARGS = frozenset(("path", "who"))

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        playbook = os.getppid()  # this process is a worker, which ends with its task
        path, who = str(self._task.args["path"]), f"{self._task.args['who']} (pid {playbook})"
        ended = self._start_holder(playbook, path, who)
        deadline = time.monotonic() + _TAKE_SECONDS
        while time.monotonic() < deadline:
            refused = bool(select.select([ended], [], [], 0)[0])  # checked first: the file then names the holder
            answer = self._low_level_execute_command(f"cat {path}.who")
            if answer["stdout"].strip() == who:
                return result
            if refused and answer["rc"] != 0:
                return result | {
                    "skipped": True,
                    "msg": answer["stderr"],
                }  # no root access: the next task reports it
            if refused:
                holder = answer["stdout"].strip()
                # A host can take hours to notice that the other machine has lost its power.
                way_out = f"If that machine is gone, `sudo rm {path}` on {self._task.delegate_to} lets others go on."
                return result | {"refused": f"{holder} is changing this service: wait for its end. {way_out}"}
        return result | {"refused": f"The lock {path} was not taken within {_TAKE_SECONDS} s: try again."}

    def _start_holder(self, playbook: int, path: str, who: str) -> int:
        """Starts the holder in a new process. Returns a descriptor that becomes readable when the holder ends."""
        ended, ends = os.pipe()
        if os.fork():
            os.close(ends)
            return ended
        os.setsid()
        threading.Thread(target=_end_with, args=(os.pidfd_open(playbook),), daemon=True).start()
        try:  # sleep inherits the lock, and ends when the connection closes its terminal
            holder = f"printf %s {shlex.quote(who)} > {path}.who; exec sleep infinity"
            self._low_level_execute_command(f"flock --nonblock {path} sh -c {shlex.quote(holder)}")
        finally:
            os._exit(0)


def _end_with(playbook: int) -> None:
    """Kills this process and its SSH connection when the playbook ends."""
    select.select([playbook], [], [])
    os.killpg(0, signal.SIGKILL)
