"""The interface of all faults: choose a target, inject the fault, prove it, undo it, and check the recovery."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar, TypeVar

from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView
from chaos.records.kinds import ProcessIdentity, Target, kind_of

WRITE_SECONDS = 45.0  # how long a fault with `checks_writes` is prolonged at most

_One = TypeVar("_One")


class CannotInject(Exception):
    """The fault cannot be injected now; str() says why."""


class Unfinished(CannotInject):
    """The injection failed, possibly after it had ended processes. The service must recover all the same."""


@dataclass(frozen=True, slots=True)
class Victim:
    """The target of a fault."""

    host: str
    before: ProcessIdentity
    apart_from: tuple[str, ...] = ()  # hosts that the fault separates it from; empty: all others
    together_with: tuple[str, ...] = ()  # more hosts that get the fault
    pids: Mapping[str, tuple[int, int]] = field(default_factory=dict)  # of master and slave by host, for `minority`
    seed: float = 0.0  # for the random choices of the fault itself


def pick(several: Sequence[_One], choice: float) -> _One:
    """Return one of several, as `choice` (0 to 1) selects. Raises CannotInject if there is none."""
    if not several:
        raise CannotInject("no process has this role")
    return several[int(choice * len(several)) % len(several)]


@dataclass(frozen=True, slots=True)
class Injection:
    """The result of an injection. It happened between `asked_ns` and `done_ns` of the runner's monotonic clock."""

    asked_ns: int
    done_ns: int
    host_clock: str  # the time on the host, in seconds since 1970, just before the fault began
    evidence: str  # output of the host that proves the fault


@dataclass(frozen=True)
class BaseFault(ABC):
    """A kind of fault with a target, for example a kill of the router. `lasts`: it lasts until it is undone.

    The defaults are for faults that end a process, which the service must replace. See lasting.py for others.
    """

    target: Target
    kind: ClassVar[str]  # its key in records/kinds.py
    note: ClassVar[str] = ""  # printed before a run that has this fault
    lasts: ClassVar[bool] = False
    needs_real_host: ClassVar[bool] = True  # False: it works in the playground, too
    runs_on_host: ClassVar[bool] = True  # False: the runner starts it on its own machine, at `Injection.asked_ns`
    also_affects: ClassVar[tuple[Target, ...]] = ()  # the hosts of all processes with these roles
    needs_standbys: ClassVar[bool] = False  # also if its target is the leader
    checks_writes: ClassVar[bool] = False  # the runner undoes it only after the cluster has acknowledged a post
    reads_old_posts: ClassVar[bool] = False  # the runner reads them from the target right after the injection

    @property
    def description(self) -> str:
        """One sentence for people. A fault without an entry in records/kinds.py has it as its docstring."""
        return kind_of(self.kind).description or self.__doc__ or ""

    def available(self, remotes: Remotes) -> str:
        """Return "", or why the hosts do not support this fault. This changes nothing on them."""
        inventory = remotes.inventory
        if self.target is Target.READER and not inventory.readers:
            return "the cluster has no readers"
        if len(inventory.voters) < 3 and (self.needs_standbys or self.target is Target.STANDBY):
            return "it needs at least three voters"
        return ""

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        """Choose the target process. `choice` (0 to 1) selects one of several. Raises CannotInject."""
        if cluster.serving_leader is None:
            raise CannotInject("no master leads")
        host = pick(cluster.with_role(self.target), choice).name
        if not (before := cluster.process(self.target, host)).pid:
            raise CannotInject(f"the {self.target.noun} of {host} does not answer")
        others = dict.fromkeys(state.name for role in self.also_affects for state in cluster.with_role(role))
        return Victim(host, before, together_with=tuple(name for name in others if name != host))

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
        after, who = self.after(cluster, victim), f"the {self.target.noun} of {victim.host}"
        was = victim.before
        if not after.pid or after.is_same(was):
            return f"{who} is not back"
        if self.target.is_master and after.incarnation <= was.incarnation:
            return f"{who} has a new pid but not a higher incarnation than {was.incarnation}"
        if self.target is Target.LEADER and after.term <= was.term:
            return f"the cluster is not in a higher term than {was.term}"
        return cluster.obstacles()

    def clean_up(self, remotes: Remotes, victim: Victim) -> None:  # noqa: B027  # most faults leave nothing
        """Remove what the recovery has left on the host. May be called again. Raises RemoteError."""

    def after(self, cluster: ClusterView, victim: Victim) -> ProcessIdentity:
        """Return the process that has the target's place after the fault, for the proof."""
        return cluster.process(self.target, victim.host)
