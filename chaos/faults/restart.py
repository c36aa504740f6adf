"""Restarts processes in order, as an operator or an update does."""

import subprocess
import time
from pathlib import Path
from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults import targets
from chaos.faults.base import BaseFault, Injection
from chaos.faults.signals import signalling
from chaos.faults.targets import CannotInject, Victim
from chaos.inventory import beside_python
from chaos.remotes import Remotes, first_line

_PLAYBOOK = Path("playbooks/restart.yml")
_ROLL_SECONDS = 600.0


class Restart(BaseFault):
    """systemd restarts the unit of the process. A slave's unit includes its master."""

    kind: ClassVar[str] = "restart"
    needs_real_host: ClassVar[bool] = False

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        remote = remotes[victim.host]
        script = f"date +%s.%N; systemctl restart --no-block {self.target.unit}"
        evidence = f"systemctl restart {self.target.unit}"
        if remote.host.playground:  # it has no systemd, but restarts each process that ends
            script = signalling(remote, self.target, victim, "SIGTERM")
            evidence = f"SIGTERM to pid {victim.before.pid}"
        asked_ns = time.monotonic_ns()
        output = remote.as_root(script)
        return Injection(asked_ns, time.monotonic_ns(), first_line(output), evidence)


class Rolling(BaseFault):
    """All processes are restarted, one master at a time, as in a deploy that changes something."""

    kind: ClassVar[str] = "rolling"

    def available(self, remotes: Remotes) -> str:
        return "" if _PLAYBOOK.exists() else f"there is no {_PLAYBOOK} here; run it from a clone of Tiny SNS"

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        return targets.everywhere(super().choose(cluster, choice), (*cluster.masters, *cluster.routers))

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        command = (beside_python("ansible-playbook"), "-i", str(remotes.inventory.path), str(_PLAYBOOK))
        asked_ns, clock = time.monotonic_ns(), time.time()
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=_ROLL_SECONDS)
        except subprocess.TimeoutExpired as e:
            raise CannotInject(str(e)) from e
        if done.returncode:
            lines = done.stdout.splitlines()
            raise CannotInject(
                f"{_PLAYBOOK} failed: {next((line for line in lines if 'fatal: ' in line), done.stderr)}"
            )
        return Injection(asked_ns, time.monotonic_ns(), f"{clock:.9f}", f"ran {_PLAYBOOK}")
