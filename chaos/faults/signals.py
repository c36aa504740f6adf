"""Sends signals to processes. on_host.py first checks on the host that each process belongs to the service."""

import shlex
import sys
from importlib.resources import files

from chaos.faults.targets import CannotInject, Target, Victim
from chaos.remotes import Remote
from tinysns.local import keeper


def signalling(remote: Remote, target: Target, victim: Victim, name: str, *ages_seconds: float) -> str:
    """Return the shell command that sends the signal, for root. Raises CannotInject, RemoteError.

    `ages_seconds`: the age at which each successor also gets the signal.

    The process itself has reported its pid. For the main process of a unit, systemd must report the same one.
    """
    pid = victim.before.pid
    if remote.host.playground:
        python, group = sys.executable, f"{keeper.VARIABLE}={remote.host.playground}"
    else:
        answer = remote.run(f"systemctl show -P MainPID -P ControlGroup {target.unit}").split()
        unit_pid, group = (*answer, "", "")[:2]
        if not target.is_master and unit_pid != str(pid):
            raise CannotInject(f"the {target} of {victim.host} reports pid {pid}, but systemd reports {unit_pid}")
        python = "python3"
    program = (files("chaos.faults") / "on_host.py").read_text(encoding="utf-8")
    arguments = (name, str(pid), target.module, remote.host.service_user, group, *map(str, ages_seconds))
    return shlex.join((python, "-ISE", "-c", program, *arguments))
