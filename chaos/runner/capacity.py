"""Chooses the clients of a run by the idle CPU time of this machine.

On a machine without idle CPU time, a failover waits for the runner's own clients. The run would measure that wait.
"""

import os
import time
from pathlib import Path

from chaos.records.load import LIGHTEST, RESERVE, Load, Pace

_SAMPLE_SECONDS = 1.0
_STAT = Path("/proc/stat")
# The cores that a whole run takes with each load: also probe, course clients, baseline and a cluster on this machine.
_LOADS = (
    (3.4, Load(writers=3, followers=3)),
    (2.8, Load(writers=2, followers=2)),
    (2.1, Load(writers=1, followers=1)),
    (1.5, Load(writers=1, followers=1, pace=Pace(every_ms=20))),
)


class IdleMeter:
    """Measures the idle time of the cores that this process may use, from its creation on."""

    def __init__(self) -> None:
        numbers = os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else range(os.cpu_count() or 1)
        self._names = {f"cpu{number}" for number in numbers}
        self.cores = len(self._names)
        self._began, self._idle_before = time.monotonic(), self._idle_seconds() if _STAT.exists() else 0.0

    def idle_cores(self) -> float:
        """Return how many cores were idle on average. First wait until the sample is long enough."""
        if not _STAT.exists():  # as on a Mac; the load of the last minute is an estimate
            return max(0.0, self.cores - os.getloadavg()[0])
        time.sleep(max(0.0, self._began + _SAMPLE_SECONDS - time.monotonic()))
        return min(self.cores, (self._idle_seconds() - self._idle_before) / (time.monotonic() - self._began))

    def _idle_seconds(self) -> float:
        rows = (line.split() for line in _STAT.read_text().splitlines())
        ticks = sum(int(row[4]) + int(row[5]) for row in rows if row[0] in self._names)  # idle, iowait: proc_stat(5)
        return ticks / os.sysconf("SC_CLK_TCK")


def choose_load(cores: int, idle_cores: float) -> Load:
    """Return the heaviest load that leaves the reserve idle, or else the lightest one."""
    return next((load for needed, load in _LOADS if needed <= idle_cores - RESERVE * cores), LIGHTEST)
