"""Faults of processes: kill, pause and restart. The service must recover without help.

Before a signal is sent, on_host.py checks on the host that the process belongs to the service.
"""

import shlex
import subprocess
import sys
import time
from importlib.resources import files
from pathlib import Path
from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults.base import BaseFault, CannotInject, Injection, Target, Unfinished, Victim
from chaos.faults.lasting import Lasting, Place
from chaos.inventory import beside_python
from chaos.remotes import Remote, Remotes
from tinysns.local import keeper

_SUCCESSORS_SECONDS = 60.0  # until all successors have been killed
_PLAYBOOK = Path("playbooks/restart.yml")
_ROLL_SECONDS = 600.0


class KillOnce(BaseFault):
    """The process is killed with SIGKILL."""

    kind = "kill"
    needs_real_host = False
    ages_seconds: ClassVar[tuple[float, ...]] = ()  # the age at which each successor is killed

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        remote = remotes[victim.host]
        command = _signalling(remote, self.target, victim, "SIGKILL", *self.ages_seconds)
        asked_ns = time.monotonic_ns()
        first, *others = remote.as_root(command, seconds=_SUCCESSORS_SECONDS).splitlines()
        evidence = ", ".join((f"SIGKILL to pid {victim.before.pid}", *others))
        return Injection(asked_ns, time.monotonic_ns(), first.strip(), evidence)

    def harm(self, cluster: ClusterView, victim: Victim) -> str:
        was = victim.bystander
        master = Target.STANDBY.process_on(cluster, victim.host)
        if not was.pid or (master.pid, master.incarnation) == (was.pid, was.incarnation):
            return ""
        return (
            f"the master of {victim.host} did not outlive its slave:"
            f" pid {was.pid}, incarnation {was.incarnation} before,"
            f" pid {master.pid}, incarnation {master.incarnation} after"
        )


class KillAgain(KillOnce):
    """The process is killed, and then its next three successors, each at a later stage of its start."""

    kind = "kill-again"
    ages_seconds: ClassVar[tuple[float, ...]] = (0.0, 0.1, 0.3)


class Pause(Lasting):
    """The process hangs (SIGSTOP). Its supervisor may replace it."""

    kind = "pause"
    needs_real_host = False

    def do(self, place: Place) -> str:
        return f"{_signalling(place.remote, self.target, place.victim, 'SIGSTOP')} >/dev/null"

    def proof(self, place: Place) -> str:
        return f"grep '^State:.*stopped' /proc/{place.victim.before.pid}/status"

    def undo(self, place: Place) -> str:
        if place.host.playground:  # this machine also has stopped processes of its user
            return f"{_signalling(place.remote, self.target, place.victim, 'SIGCONT')} >/dev/null 2>&1 || true"
        # If another process has got this pid, SIGCONT does not affect it, unless it is stopped.
        return f"kill -CONT {place.victim.before.pid} 2>/dev/null || true"


class Restart(BaseFault):
    """systemd restarts the unit of the process. A slave's unit includes its master."""

    kind = "restart"
    needs_real_host = False

    def disconnects(self, owner: Target) -> bool:
        return owner.unit == self.target.unit

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        remote = remotes[victim.host]
        script = f"date +%s.%N; systemctl restart --no-block {self.target.unit}"
        evidence = f"systemctl restart {self.target.unit}"
        if remote.host.playground:  # it has no systemd, but restarts each process that ends
            script = _signalling(remote, self.target, victim, "SIGTERM")
            evidence = f"SIGTERM to pid {victim.before.pid}"
        asked_ns = time.monotonic_ns()
        output = remote.as_root(script)
        return Injection(asked_ns, time.monotonic_ns(), output.split()[0], evidence)


class Rolling(BaseFault):
    """All processes are restarted, one master at a time, as in a deploy that changes something."""

    kind = "rolling"
    also_affects = (Target.STANDBY, Target.ROUTER)

    def disconnects(self, owner: Target) -> bool:
        return True

    def available(self, remotes: Remotes) -> str:
        return "" if _PLAYBOOK.exists() else f"there is no {_PLAYBOOK} here; run it from a clone of Tiny SNS"

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        command = (beside_python("ansible-playbook"), "-i", str(remotes.inventory.path), str(_PLAYBOOK))
        asked_ns, clock = time.monotonic_ns(), time.time()
        try:
            done = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=_ROLL_SECONDS
            )
        except subprocess.TimeoutExpired as e:
            raise Unfinished(f"{_PLAYBOOK} did not end within {_ROLL_SECONDS:g} s") from e
        if done.returncode:
            errors = [line for line in f"{done.stdout}\n{done.stderr}".splitlines() if "[ERROR]" in line]
            raise Unfinished(f"{_PLAYBOOK} failed: {errors[-1] if errors else done.stderr.strip()}")
        return Injection(asked_ns, time.monotonic_ns(), f"{clock:.9f}", f"ran {_PLAYBOOK}")


def _signalling(remote: Remote, target: Target, victim: Victim, name: str, *ages_seconds: float) -> str:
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
