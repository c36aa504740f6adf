"""Reads from the kernel what processes use: CPU time, memory, context switches and fsyncs."""

import contextlib
import re
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from chaos.errors import CannotRun

_CPU_CLOCK = 2  # CPUCLOCK_SCHED of the whole process; see clock_getcpuclockid(3)
_VOLUNTARY = "voluntary_ctxt_switches:"
_INVOLUNTARY = "nonvoluntary_ctxt_switches:"
_FSYNCS = ("fsync", "fdatasync", "sync_file_range", "msync")


@dataclass(frozen=True, slots=True)
class Usage:
    """What one process has used since its start."""

    cpu_ns: int = 0
    wakeups: int = 0  # voluntary context switches, each of which ends with a wakeup
    switches: int = 0  # all context switches

    def since(self, earlier: "Usage") -> "Usage":
        """Return the difference to an earlier value. It lacks the context switches of threads that ended in between."""
        return Usage(
            self.cpu_ns - earlier.cpu_ns,
            max(0, self.wakeups - earlier.wakeups),
            max(0, self.switches - earlier.switches),
        )


@dataclass(slots=True)
class Span:
    """A span of time (CLOCK_MONOTONIC), and what processes used in it."""

    begin_ns: int
    end_ns: int = 0
    used: Mapping[str, Usage] = field(default_factory=dict)

    @property
    def seconds(self) -> float:
        return (self.end_ns - self.begin_ns) / 1e9

    @property
    def cpu_seconds(self) -> float:
        return sum(found.cpu_ns for found in self.used.values()) / 1e9

    @property
    def cpu_percent(self) -> float:
        """The CPU time of all processes, in per cent of one core."""
        return 100 * self.cpu_seconds / self.seconds

    def __contains__(self, at_ns: int) -> bool:
        return self.begin_ns <= at_ns < self.end_ns

    def cpu_ms_per(self, count: int) -> dict[str, float]:
        """Return the CPU time of each process divided by `count`, in ms."""
        return {name: found.cpu_ns / 1e6 / max(1, count) for name, found in self.used.items()}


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


def usage(pid: int) -> Usage:
    """Return what a process has used. Raises OSError if it has ended."""
    wakeups = switches = 0
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a thread may have ended
            fields = _fields(task / "status")
            wakeups += fields.get(_VOLUNTARY, 0)
            switches += fields.get(_VOLUNTARY, 0) + fields.get(_INVOLUNTARY, 0)
    return Usage(cpu_ns(pid), wakeups, switches)


@contextlib.contextmanager
def watching(pids: Mapping[str, int]) -> Iterator[Span]:
    """Yield a span that is complete after the `with` block. Raises CannotRun if a process has ended."""
    span, before = Span(time.monotonic_ns()), _usages(pids)
    yield span
    span.end_ns = time.monotonic_ns()
    span.used = {name: found.since(before[name]) for name, found in _usages(pids).items()}


def watch(pids: Mapping[str, int], seconds: float) -> Span:
    """Wait, and return what the processes used in this time. Raises CannotRun if one has ended."""
    with watching(pids) as span:
        time.sleep(seconds)  # the measured time
    return span


def count_fsyncs(pids: Sequence[int], seconds: float) -> int | None:
    """Count the fsyncs of all these processes for `seconds`, with perf. Return None if this machine cannot do that."""
    events = ",".join(f"syscalls:sys_enter_{call}" for call in _FSYNCS)
    command = ("perf", "stat", "-x", ";", "-e", events, "-p", ",".join(map(str, pids)), "--", "sleep", f"{seconds:g}")
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=seconds + 30)
    except (OSError, subprocess.TimeoutExpired):
        return None
    counts = [line.split(";")[0] for line in done.stderr.splitlines() if "sys_enter_" in line]
    if done.returncode or len(counts) != len(_FSYNCS) or not all(count.isdigit() for count in counts):
        return None
    return sum(map(int, counts))


def _usages(pids: Mapping[str, int]) -> dict[str, Usage]:
    found = {}
    for name, pid in pids.items():
        try:
            found[name] = usage(pid)
        except OSError:
            raise CannotRun(f"{name} (process {pid}) ended by itself while it was measured") from None
    return found


def _fields(status: Path) -> dict[str, int]:
    return {name: int(value) for name, value in re.findall(r"(?m)^(\w+:)\s+(\d+)\b", status.read_text())}
