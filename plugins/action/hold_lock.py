"""The action `hold_lock`. ../modules/hold_lock.py describes it."""

from __future__ import annotations

import contextlib
import os
import select
import shlex
import signal
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleConnectionFailure
from ansible.plugins.action import ActionBase

from .check_root import NoRoot, run_as_root

_TAKE_SECONDS = 60
_RESET_SECONDS = 10  # a connection that fails later has timed out, and another one would only double the wait
_UNWIND_SECONDS = 10  # then the lock ends, even if a connection plugin has caught the interrupt
_POLL_SECONDS = 0.1
_MAX_DESCRIPTORS = 256  # Ansible has copied the terminal to one of the first
_BUSY = 75  # the exit status of the holder if another process has the lock
_MARK = "<tinysns-lock>"  # separates our output from that of login scripts


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("path", "who", "then"))

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        host = self._task.delegate_to or (task_vars or {})["inventory_hostname"]
        path = str(self._task.args["path"])
        try:
            self._check_root(host)
            return result | self._take(host, path)
        except NoRoot as error:
            return result | {"problem": str(error)}

    def _check_root(self, host: str) -> None:
        """Comes before the holder, which would send a wrong password once more. Raises NoRoot."""
        started = time.monotonic()
        try:
            run_as_root(self, host, "true")
        except AnsibleConnectionFailure:
            if time.monotonic() - started > _RESET_SECONDS:
                raise
            run_as_root(self, host, "true")  # SSH may have used a shared connection from before a reboot

    def _take(self, host: str, path: str) -> dict[str, str]:
        """Returns `holder` or `problem` if the lock was not taken. Raises NoRoot."""
        playbook = os.getppid()  # this process is a worker, which ends with its task
        who = f"{self._task.args['who']} (pid {playbook})"
        exit_status = self._start_holder(playbook, path, who)
        deadline = time.monotonic() + _TAKE_SECONDS
        while time.monotonic() < deadline:
            ended = bool(select.select([exit_status], [], [], 0)[0])  # checked first: the file then names the holder
            holder = run_as_root(self, host, f'echo "{_MARK}$(cat {path}.who 2>/dev/null){_MARK}"').split(_MARK)[-2]
            if ended:
                return _refusal(os.read(exit_status, 1), holder, path)
            if holder == who:
                return {}
        return {"problem": f"cannot take the lock {path} within {_TAKE_SECONDS} s: check that host's load."}

    def _start_holder(self, playbook: int, path: str, who: str) -> int:
        """Starts the holder in a new process. Returns a pipe that receives its exit status as one byte."""
        read_end, write_end = os.pipe()
        if os.fork():
            os.close(write_end)
            return read_end
        try:
            os.setsid()
            _release_output()
            subprocess.Popen = _InOurGroup  # type: ignore[misc, assignment]  # only in this process
            signal.signal(signal.SIGINT, signal.default_int_handler)
            threading.Thread(target=_interrupt_after, args=(playbook,), daemon=True).start()
            # `echo` fails once the connection is closed. SIGHUP is not enough, because it does not pass `su`.
            holder = f"printf %s {shlex.quote(who)} > {path}.who && while echo; do sleep 1; done"
            if then := self._task.args.get("then"):
                holder = f"trap : HUP; ({holder}); {then}"
            command = f"flock --wait 2 --conflict-exit-code {_BUSY} {path} sh -c {shlex.quote(holder)}"
            os.write(write_end, bytes([self._low_level_execute_command(command)["rc"]]))
        except KeyboardInterrupt:  # on its way here, Ansible has deleted its copy of the SSH password
            os.killpg(0, signal.SIGKILL)
        finally:
            os._exit(0)


class _InOurGroup(subprocess.Popen[bytes]):
    """For a password, Ansible starts ssh in a session of its own. There, it would outlive the holder."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options | {"start_new_session": False})


def _refusal(exit_status: bytes, holder: str, path: str) -> dict[str, str]:
    if not exit_status:
        problem = "the SSH connection for the lock failed: check that sshd allows two sessions at a time."
    elif exit_status[0] != _BUSY:
        problem = f"cannot write the lock {path}: check that {Path(path).parent} is writable and not full."
    else:
        return {"holder": holder}
    return {"problem": problem}


def _release_output() -> None:
    """A playbook exists until its caller waits for it. That caller may first read its pipe or terminal to the end."""
    nothing = os.open(os.devnull, os.O_RDWR)
    for descriptor in (1, 2, *filter(os.isatty, range(_MAX_DESCRIPTORS))):
        os.dup2(nothing, descriptor)


def _interrupt_after(playbook: int) -> None:
    """Interrupts the main thread when the playbook ends. It polls, because that works on any system."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        while True:
            os.kill(playbook, 0)
            time.sleep(_POLL_SECONDS)
    signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
    time.sleep(_UNWIND_SECONDS)
    os.killpg(0, signal.SIGKILL)
