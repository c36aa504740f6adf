"""Chooses the process for a fault by its role, because the leader is known only at that moment."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import TypeVar

from chaos.cluster import ClusterView
from chaos.inventory import Inventory
from tinysns.client.status import MasterState, RouterState, SlaveState

_One = TypeVar("_One")
State = MasterState | SlaveState | RouterState


class CannotInject(Exception):
    """The fault cannot be injected now; str() says why."""


@dataclass(frozen=True, slots=True)
class ProcessIdentity:
    """One process as it was at some moment. Slaves and routers have no incarnation and no term (0)."""

    pid: int = 0
    incarnation: int = 0
    term: int = 0


@dataclass(frozen=True, slots=True)
class Victim:
    """The target of a fault."""

    host: str
    before: ProcessIdentity
    bystander: ProcessIdentity = field(default_factory=ProcessIdentity)  # must not change: the master of a killed slave
    apart_from: tuple[str, ...] = ()  # hosts that the fault separates it from; empty: all others
    together_with: tuple[str, ...] = ()  # more hosts that get the fault


class Target(StrEnum):
    """A process; for faults of a whole host, the one on which it runs."""

    AVAILABLE = "available"
    STANDBY = "standby"
    SLAVE = "slave"
    ROUTER = "router"

    @property
    def is_master(self) -> bool:
        return self in (Target.AVAILABLE, Target.STANDBY)

    @property
    def unit(self) -> str:
        """The systemd unit of the process. Masters run in the unit of their slave."""
        return "tinysns-router" if self is Target.ROUTER else "tinysns-slave"

    @property
    def module(self) -> str:
        """The module in its command line."""
        return "tinysns.master" if self.is_master else f"tinysns.{self}"

    @property
    def noun(self) -> str:
        return "master" if self.is_master else str(self)


def why_no_standby(target: Target, inventory: Inventory) -> str:
    """Return "", or why no standby can be a target."""
    if target is Target.STANDBY and len(inventory.masters) < 3:
        return "a fault of a standby needs at least three masters"
    return ""


def choose(target: Target, cluster: ClusterView, choice: float) -> Victim:
    """Choose a process with this role. `choice` (0 to 1) selects one of several.

    Raises CannotInject, for example if a process does not answer.
    """
    leader = cluster.available
    if leader is None:
        raise CannotInject("no master leads")
    candidates: Sequence[State]
    match target:
        case Target.AVAILABLE:
            candidates = [leader]
        case Target.STANDBY:
            candidates = [master for master in cluster.masters if master is not leader]
        case Target.SLAVE:
            candidates = cluster.slaves
        case Target.ROUTER:
            candidates = cluster.routers
    state = pick(candidates, choice)
    if not state.pid:
        raise CannotInject(f"the {target.noun} of {state.name} does not answer")
    master = now(Target.STANDBY, cluster, state.name) if target is Target.SLAVE else ProcessIdentity()
    if target is Target.SLAVE and not master.pid:  # its pid is needed to check that it outlives its slave
        raise CannotInject(f"the master of {state.name} does not answer")
    return Victim(state.name, process_of(state), master)


def everywhere(victim: Victim, processes: Iterable[State]) -> Victim:
    """Return the victim, extended to the hosts of all these processes."""
    names = dict.fromkeys(process.name for process in processes)
    return replace(victim, together_with=tuple(name for name in names if name != victim.host))


def pick(several: Sequence[_One], choice: float) -> _One:
    """Return one of several, as `choice` (0 to 1) selects. Raises CannotInject if there is none."""
    if not several:
        raise CannotInject("no process has this role")
    return several[int(choice * len(several)) % len(several)]


def now(target: Target, cluster: ClusterView, host: str) -> ProcessIdentity:
    """Return the process that has this role on that host at present; all zero if there is none."""
    others: dict[Target, Sequence[State]] = {Target.SLAVE: cluster.slaves, Target.ROUTER: cluster.routers}
    return next((process_of(s) for s in others.get(target, cluster.masters) if s.name == host), ProcessIdentity())


def successor_missing(target: Target, cluster: ClusterView, victim: Victim) -> str:
    """Return "" once another process has replaced the victim and the cluster is healthy, else what is missing."""
    after, who = now(target, cluster, victim.host), f"the {target.noun} of {victim.host}"
    was = victim.before
    if not after.pid or (after.pid, after.incarnation) == (was.pid, was.incarnation):  # pids can repeat after a boot
        return f"{who} is not back"
    if target.is_master and after.incarnation <= victim.before.incarnation:
        return f"{who} has a new pid but not a higher incarnation than {victim.before.incarnation}"
    if target is Target.AVAILABLE and after.term <= victim.before.term:
        return f"the cluster is not in a higher term than {victim.before.term}"
    return "; ".join(cluster.problems())


def harm_to_bystander(cluster: ClusterView, victim: Victim) -> str:
    """Return "", or a sentence if the master of a killed slave did not outlive it."""
    was = victim.bystander
    master = now(Target.STANDBY, cluster, victim.host)
    if not was.pid or (master.pid, master.incarnation) == (was.pid, was.incarnation):
        return ""
    return (
        f"the master of {victim.host} did not outlive its slave:"
        f" pid {was.pid}, incarnation {was.incarnation} before,"
        f" pid {master.pid}, incarnation {master.incarnation} after"
    )


def process_of(state: State) -> ProcessIdentity:
    """Return the process that has reported this state."""
    return (
        ProcessIdentity(state.pid, state.incarnation, state.term)
        if isinstance(state, MasterState)
        else ProcessIdentity(state.pid)
    )
