"""The kinds and targets of faults: their names, and what each may do to the service.

The checks and the report know a fault only from here. chaos/faults injects it.
"""

import math
from dataclasses import dataclass
from enum import Enum, StrEnum, auto

from tinysns.runtime.tasks import EXIT_CRASH


class Target(StrEnum):
    """The role of a process. For faults of a whole host, it selects the host."""

    LEADER = "leader"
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
    exit_status: int | None = None  # with which they must end; None: any, or a signal
    needs_repair: bool = False  # the target must repair its database once. No other fault explains a repair


_KINDS = {
    "kill": Kind("The process is killed with SIGKILL.", disconnects=Reach.TARGET, ends=Reach.TARGET),
    "kill-again": Kind(
        "The process and three successors are killed, each later in its startup.",
        disconnects=Reach.TARGET,
        ends=Reach.TARGET,
        max_ends=4,
    ),
    "pause": Kind(
        "The process hangs (SIGSTOP). Its supervisor may replace it.", disconnects=Reach.TARGET, ends=Reach.TARGET
    ),
    "restart": Kind(
        "systemd restarts the process's unit. A slave's unit includes its master.",
        disconnects=Reach.UNIT,
        ends=Reach.UNIT,
    ),
    "minority": Kind(
        "The largest minority of voters is killed and stays down: two of five. The others must commit writes.",
        disconnects=Reach.UNIT,
        ends=Reach.UNIT,
    ),
    "link": Kind(
        "The host drops all service traffic. This mimics a failed network interface, but SSH stays up.",
        disconnects=Reach.HOST,
    ),
    "partition": Kind("The host is partitioned from the others. Clients still reach it."),
    "split": Kind("Half the voters, rounded down, are partitioned off. With four, neither half has a quorum."),
    "drop-incoming": Kind("Packets from other hosts are dropped. Outgoing ones still arrive."),
    "drop-outgoing": Kind("Packets to other hosts are dropped. Incoming ones still arrive."),
    "partial": Kind("The host is partitioned from one standby. Both still reach all others."),
    "clients": Kind(
        "Clients cannot reach the host. Other hosts can, and its clients must fail over.",
        disconnects=Reach.HOST,
    ),
    "loss": Kind("The host loses 10 % of service packets. This affects both directions.", disconnects=Reach.HOST),
    "delay": Kind("Outgoing packets are delayed by 80 to 120 ms.", disconnects=Reach.HOST),
    "throttle": Kind(
        "The host sends at most 1 Mbit/s. Packets queue for up to 400 ms, then are dropped.", disconnects=Reach.HOST
    ),
    "disk-full": Kind("The data disk is full.", ends=Reach.TARGET, max_ends=math.inf),
    "inodes": Kind("The data disk has no free inodes. It still has free space.", ends=Reach.TARGET, max_ends=math.inf),
    "disk-stall": Kind("Data disk writes and fsyncs hang."),
    "disk-slow": Kind("Data disk writes and fsyncs take up to 400 ms."),
    "corrupt": Kind(
        "Bits flip in the master's database. It must serve none of them, and repair itself.",
        ends=Reach.TARGET,
        exit_status=EXIT_CRASH,
        needs_repair=True,
    ),
    "memory": Kind(
        "The slave and master run out of memory. Swap is disabled, so the kernel kills one.",
        disconnects=Reach.UNIT,
        ends=Reach.UNIT,
        max_ends=math.inf,
    ),
    "power": Kind(
        "The host loses power. Unsynced data is lost.",
        disconnects=Reach.HOST,
        ends=Reach.HOST,
        max_ends=math.inf,
    ),
    "clock": Kind("The clock is one hour ahead."),
    "clock-behind": Kind("The clock is one hour behind."),
    "clock-drift": Kind("The clock gains one minute per second."),
    "disks-slow": Kind("All hosts' writes and fsyncs take up to 400 ms. No quorum is fast."),
    "blackout": Kind(
        "All hosts lose power. Unsynced data is lost.",
        disconnects=Reach.HOST,
        ends=Reach.HOST,
        max_ends=math.inf,
    ),
    "rolling": Kind(
        "All processes get a rolling restart. This mimics a deploy with changes.",
        disconnects=Reach.HOST,
        ends=Reach.HOST,
    ),
}
_UNKNOWN = Kind("", disconnects=Reach.HOST, ends=Reach.HOST, max_ends=math.inf)
# Plans and records up to release 0.9.0 have the names on the left.
_RENAMED = {"available": "leader", "deaf": "drop-incoming", "mute": "drop-outgoing", "narrow": "throttle"}


def kind_of(kind: str) -> Kind:
    """Return a kind by its name. One that this checkout lacks may do anything on its hosts."""
    return _KINDS.get(kind, _UNKNOWN)


def current_name(stored: str) -> str:
    """Translate a kind or a target that was read from a plan or a record."""
    return _RENAMED.get(stored, stored)


def fault_name(kind: str, target: str) -> str:
    """Return a fault as people read it, such as "kill of leader"."""
    return f"{kind} of {target}"
