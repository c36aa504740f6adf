"""The registry of faults: `FAULTS` maps (kind, target) to a fault."""

from collections.abc import Callable

from chaos.faults.base import BaseFault, CannotInject, Injection, Unfinished, Victim
from chaos.faults.clock import Clock, ClockBehind, ClockDrift
from chaos.faults.corrupt import Corrupt
from chaos.faults.data_disk import DiskFull, DiskSlow, DisksSlow, DiskStall, Inodes
from chaos.faults.link import LinkDown
from chaos.faults.memory import Memory
from chaos.faults.network import (
    Clients,
    Delay,
    DropIncoming,
    DropOutgoing,
    Loss,
    Partial,
    Partition,
    Split,
    Throttle,
)
from chaos.faults.power import Blackout, Power
from chaos.faults.signals import KillAgain, KillOnce, Minority, Pause, Restart, Rolling
from chaos.records.kinds import ProcessIdentity, Target

__all__ = ["FAULTS", "BaseFault", "CannotInject", "Injection", "ProcessIdentity", "Target", "Unfinished", "Victim"]

_OF_HOSTS: tuple[Callable[[Target], BaseFault], ...] = (
    *(LinkDown, Partition, Split, DropIncoming, DropOutgoing, Partial, Clients, Loss, Delay, Throttle),
    *(DiskFull, Inodes, DiskStall, DiskSlow, Corrupt),
    *(Memory, Power, Clock, ClockBehind, ClockDrift),
)
_ALL: tuple[BaseFault, ...] = (
    *(KillOnce(target) for target in Target),
    *(KillAgain(target) for target in Target),
    *(Pause(target) for target in Target),
    *(Restart(target) for target in (Target.LEADER, Target.STANDBY, Target.READER, Target.ROUTER)),
    *(Minority(target) for target in (Target.LEADER, Target.STANDBY)),
    *(fault(target) for fault in _OF_HOSTS for target in (Target.LEADER, Target.STANDBY)),
    *(fault(Target.READER) for fault in _OF_HOSTS if fault not in (Split, Partial)),  # these two separate voters
    *(fault(Target.LEADER) for fault in (DisksSlow, Blackout, Rolling)),  # these affect all hosts
)
FAULTS: dict[tuple[str, str], BaseFault] = {(fault.kind, fault.target): fault for fault in _ALL}
