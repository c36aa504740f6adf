"""The interface of all faults: choose a target, inject the fault, prove it, undo it, and check the recovery."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults import targets
from chaos.faults.targets import ProcessIdentity, Target, Victim
from chaos.remotes import Remotes


@dataclass(frozen=True, slots=True)
class Injection:
    """The result of an injection. It happened between `asked_ns` and `done_ns` of the runner's monotonic clock."""

    asked_ns: int
    done_ns: int
    host_clock: str  # the time on the host, to find it in the host's journal
    evidence: str  # output of the host that proves the fault


@dataclass(frozen=True)
class BaseFault(ABC):
    """A kind of fault with a target, for example a kill of the router. `lasts`: it lasts until it is undone.

    The defaults are for faults that end a process, which the service must replace. See lasting.py for others.
    """

    target: Target
    kind: ClassVar[str]
    lasts: ClassVar[bool] = False
    needs_real_host: ClassVar[bool] = True  # False: it works in the playground, too

    def available(self, remotes: Remotes) -> str:
        """Return "", or why the hosts do not support this fault. This changes nothing on them."""
        return targets.why_no_standby(self.target, remotes.inventory)

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        """Choose the target process. `choice` (0 to 1) selects one of several. Raises CannotInject."""
        return targets.choose(self.target, cluster, choice)

    @abstractmethod
    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        """Check that the process still belongs to the service, and inject the fault. Raises CannotInject, RemoteError.

        `undo_seconds`: after this time, the host undoes a lasting fault itself, whatever happens to the runner.
        """

    def revert(self, remotes: Remotes, victim: Victim) -> str:
        """Undo the fault, and return the host's evidence. May be called again.

        Raises RemoteError, or CannotInject if the fault did not last.
        """
        return ""

    def missing(self, cluster: ClusterView, victim: Victim) -> str:
        """Return "" once the target has recovered, and the fault is proved. Until then, return what is missing."""
        return targets.successor_missing(self.target, cluster, victim)

    def after(self, cluster: ClusterView, victim: Victim) -> ProcessIdentity:
        """Return the process that has the target's place after the fault, for the proof."""
        return targets.now(self.target, cluster, victim.host)

    def harm(self, cluster: ClusterView, victim: Victim) -> str:
        """Return "", or what the fault has done to other processes than its target."""
        return ""
