"""Kills one process with SIGKILL. The service must restart it without help."""

import time
from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults import targets
from chaos.faults.base import BaseFault, Injection
from chaos.faults.signals import signalling
from chaos.faults.targets import Victim
from chaos.remotes import Remotes

_SUCCESSORS_SECONDS = 60.0  # until all successors have been killed


class KillOnce(BaseFault):
    """The process is killed with SIGKILL."""

    kind: ClassVar[str] = "kill"
    needs_real_host: ClassVar[bool] = False
    ages_seconds: ClassVar[tuple[float, ...]] = ()  # the age at which each successor is killed

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        remote = remotes[victim.host]
        command = signalling(remote, self.target, victim, "SIGKILL", *self.ages_seconds)
        asked_ns = time.monotonic_ns()
        first, *others = remote.as_root(command, seconds=_SUCCESSORS_SECONDS).splitlines()
        evidence = ", ".join((f"SIGKILL to pid {victim.before.pid}", *others))
        return Injection(asked_ns, time.monotonic_ns(), first.strip(), evidence)

    def harm(self, cluster: ClusterView, victim: Victim) -> str:
        return targets.harm_to_bystander(cluster, victim)


class KillAgain(KillOnce):
    """The process is killed, and then its next three successors, each at a later stage of its start."""

    kind: ClassVar[str] = "kill-again"
    ages_seconds: ClassVar[tuple[float, ...]] = (0.0, 0.1, 0.3)
