"""Reads from the kernel what processes use: CPU time and memory."""

import contextlib
import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from chaos.errors import CannotRun

_CPU_CLOCK = 2  # CPUCLOCK_SCHED of the whole process; see clock_getcpuclockid(3)


@dataclass(slots=True)
class Span:
    """A span of time (CLOCK_MONOTONIC), and the CPU time that processes used in it."""

    begin_ns: int
    end_ns: int = 0
    used_ns: Mapping[str, int] = field(default_factory=dict)

    @property
    def seconds(self) -> float:
        return (self.end_ns - self.begin_ns) / 1e9

    @property
    def cpu_seconds(self) -> float:
        return sum(self.used_ns.values()) / 1e9

    @property
    def cpu_percent(self) -> float:
        """The CPU time of all processes, in per cent of one core."""
        return 100 * self.cpu_seconds / self.seconds

    def __contains__(self, at_ns: int) -> bool:
        return self.begin_ns <= at_ns < self.end_ns

    def cpu_ms_per(self, count: int) -> dict[str, float]:
        """Return the CPU time of each process divided by `count`, in ms."""
        return {name: used_ns / 1e6 / max(1, count) for name, used_ns in self.used_ns.items()}


def resident_bytes(pid: int, *, peak: bool = False) -> int:
    """Return the resident memory of a process, or its peak. Raises OSError if it has ended."""
    fields = _fields(Path(f"/proc/{pid}/status"))
    return fields.get("VmHWM:" if peak else "VmRSS:", 0) * 1024


def reset_peak(pid: int) -> int:
    """Let the peak of a process's resident memory start again, and return it."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return resident_bytes(pid)


def cpu_ns(pid: int) -> int:
    """Return the CPU time of all threads of a process, also of ended ones. Raises OSError if the process has ended."""
    return time.clock_gettime_ns((~pid << 3) | _CPU_CLOCK)


@contextlib.contextmanager
def watching(pids: Mapping[str, int]) -> Iterator[Span]:
    """Yield a span that is complete after the `with` block. Raises CannotRun if a process has ended."""
    span, before = Span(time.monotonic_ns()), _cpu_times_ns(pids)
    yield span
    span.end_ns = time.monotonic_ns()
    span.used_ns = {name: found - before[name] for name, found in _cpu_times_ns(pids).items()}


def watch(pids: Mapping[str, int], seconds: float) -> Span:
    """Wait, and return what the processes used in this time. Raises CannotRun if one has ended."""
    with watching(pids) as span:
        time.sleep(seconds)  # the measured time
    return span


def _cpu_times_ns(pids: Mapping[str, int]) -> dict[str, int]:
    found = {}
    for name, pid in pids.items():
        try:
            found[name] = cpu_ns(pid)
        except OSError:
            raise CannotRun(f"{name} (process {pid}) ended by itself while it was measured") from None
    return found


def _fields(status: Path) -> dict[str, int]:
    return {name: int(value) for name, value in re.findall(r"(?m)^(\w+:)\s+(\d+)\b", status.read_text())}
