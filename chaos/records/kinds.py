"""The kinds and targets of faults: their names, and what each may do to the service.

The checks and the report know a fault only from here. chaos/faults injects it.
"""

import math
from dataclasses import dataclass
from enum import Enum, StrEnum, auto


class Target(StrEnum):
    """The role of a process. For faults of a whole host, it selects the host."""

    LEADER = "available"
    AVAILABLE = LEADER  # the assignment's name
    STANDBY = "standby"
    READER = "reader"  # a master without a vote
    SLAVE = "slave"
    ROUTER = "router"

    @property
    def is_master(self) -> bool:
        return self in (Target.LEADER, Target.STANDBY, Target.READER)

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


@dataclass(frozen=True, slots=True)
class ProcessIdentity:
    """One process as it was at some moment. Slaves and routers have no incarnation and no term (0)."""

    pid: int = 0
    incarnation: int = 0
    term: int = 0

    def is_same(self, other: "ProcessIdentity") -> bool:
        return (self.pid, self.incarnation) == (other.pid, other.incarnation)  # pids can repeat after a boot


class Reach(Enum):
    """The processes that a fault can affect, on each host that has it."""

    NONE = auto()
    TARGET = auto()
    UNIT = auto()  # all in the target's systemd unit: a slave and its master, or a router
    HOST = auto()

    def includes(self, target: Target, noun: str) -> bool:
        """Check whether a fault with this target reaches the "master", "slave" or "router"."""
        match self:
            case Reach.NONE:
                return False
            case Reach.TARGET:
                return noun == target.noun
            case Reach.UNIT:
                return (noun == Target.ROUTER) == (target is Target.ROUTER)
            case Reach.HOST:
                return True


@dataclass(frozen=True, slots=True)
class Kind:
    """A kind of fault."""

    description: str
    disconnects: Reach = Reach.NONE  # course clients may lose their connections to these processes
    ends: Reach = Reach.NONE  # these processes may end, until the cluster has recovered
    max_ends: float = 1  # of each of them


_KINDS = {
    "kill": Kind("The process is killed with SIGKILL.", disconnects=Reach.TARGET, ends=Reach.TARGET),
    "kill-again": Kind(
        "The process is killed, and then its next three successors, each at a later stage of its start.",
        disconnects=Reach.TARGET,
        ends=Reach.TARGET,
        max_ends=4,
    ),
    "pause": Kind(
        "The process hangs (SIGSTOP). Its supervisor may replace it.", disconnects=Reach.TARGET, ends=Reach.TARGET
    ),
    "restart": Kind(
        "systemd restarts the unit of the process. A slave's unit includes its master.",
        disconnects=Reach.UNIT,
        ends=Reach.UNIT,
    ),
    "minority": Kind(
        "As many voters as the cluster survives are killed and stay down: two of five. The others must commit writes.",
        disconnects=Reach.UNIT,
        ends=Reach.UNIT,
    ),
    "link": Kind(
        "All packets of the service from and to the host are dropped, as if its network card were off. SSH stays up.",
        disconnects=Reach.HOST,
    ),
    "partition": Kind("The host cannot exchange packets with other hosts. Clients still reach it."),
    "split": Kind(
        "Half of the voters, rounded down, cannot reach the other hosts. With four voters, neither half is a quorum."
    ),
    "deaf": Kind("The host receives nothing from other hosts. They still receive its packets."),
    "mute": Kind("Other hosts receive nothing from the host. It still receives their packets."),
    "partial": Kind("The host and one standby cannot exchange packets. Both still reach all others."),
    "clients": Kind(
        "Only other hosts reach the host. It keeps running, and its clients must change to another one.",
        disconnects=Reach.HOST,
    ),
    "loss": Kind("10 % of the service's packets from and to the host are lost.", disconnects=Reach.HOST),
    "delay": Kind("All packets from the host are delayed by 80 to 120 ms.", disconnects=Reach.HOST),
    "narrow": Kind(
        "The host sends at most 1 Mbit/s. Packets wait for up to 400 ms, then they are dropped.", disconnects=Reach.HOST
    ),
    "disk-full": Kind("The data disk is full.", ends=Reach.TARGET, max_ends=math.inf),
    "inodes": Kind(
        "The data disk accepts no new files, although it has free space.", ends=Reach.TARGET, max_ends=math.inf
    ),
    "disk-stall": Kind("All writes and fsyncs on the data disk hang."),
    "disk-slow": Kind("Writes and fsyncs on the data disk take up to 400 ms."),
    "memory": Kind(
        "Slave and master get no more memory and no swap, and the kernel kills one of them.",
        disconnects=Reach.UNIT,
        ends=Reach.UNIT,
        max_ends=math.inf,
    ),
    "power": Kind(
        "The host loses its power, and all data that is not on its disk.",
        disconnects=Reach.HOST,
        ends=Reach.HOST,
        max_ends=math.inf,
    ),
    "clock": Kind("The clock is one hour ahead."),
    "clock-behind": Kind("The clock is one hour behind."),
    "clock-drift": Kind("The clock gains one minute every second."),
    "disks-slow": Kind("Writes and fsyncs take up to 400 ms on all hosts at once, so no quorum is fast."),
    "blackout": Kind(
        "All hosts lose their power. Only the data on their disks is left.",
        disconnects=Reach.HOST,
        ends=Reach.HOST,
        max_ends=math.inf,
    ),
    "rolling": Kind(
        "All processes are restarted, one master at a time, as in a deploy that changes something.",
        disconnects=Reach.HOST,
        ends=Reach.HOST,
    ),
}
_UNKNOWN = Kind("", disconnects=Reach.HOST, ends=Reach.HOST, max_ends=math.inf)
# Programs and stored runs depend on the names on the left, so files and the registry of faults have them.
_PLAIN_KINDS = {"deaf": "drop-incoming", "mute": "drop-outgoing", "narrow": "throttle"}
_STORED_KINDS = {plain: stored for stored, plain in _PLAIN_KINDS.items()}


def kind_of(kind: str) -> Kind:
    """Return a kind by its name in files. One that this checkout lacks may do anything on its hosts."""
    return _KINDS.get(kind, _UNKNOWN)


def kind_name(kind: str) -> str:
    """Return a kind of fault as people read it."""
    return _PLAIN_KINDS.get(kind, kind)


def stored_kind(name: str) -> str:
    """Return a kind of fault as files and the registry of faults have it."""
    return _STORED_KINDS.get(name, name)


def target_name(target: str) -> str:
    """Return a target as people read it. Files and options also have the assignment's name for the leader."""
    return "leader" if target == "available" else target


def stored_target(name: str) -> str:
    """Return a target as files and the registry of faults have it."""
    return "available" if name == "leader" else name


def fault_name(kind: str, target: str) -> str:
    """Return a fault as people read it, such as "kill of leader"."""
    return f"{kind_name(kind)} of {target_name(target)}"
