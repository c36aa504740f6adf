"""Measure how much of its capacity a master uses, and how much of that goes to reads (router/spillover.py).

A master can use about one core, so its utilization is its CPU time plus the time for which its event loop waits for a
processor. That wait reveals a CPU quota or a busy neighbour. Reads that are limited by the disk use little CPU time,
and show in the occupied concurrency slots instead.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

MIN_SAMPLE_SECONDS = 1.0
# CPU time relative to a page, from "Size a cluster" in docs/figures.md. These only divide the measured utilization.
_DELIVERY_COST = 0.05
_ENTRY_COST = 0.5


@dataclass(frozen=True, slots=True)
class Totals:
    """What a master has done since its start."""

    busy_seconds: float
    slot_seconds: float
    reads: int
    deliveries: int
    entries: int


@dataclass(frozen=True, slots=True)
class Utilization:
    """Shares of a master's capacity, from 0 to 1."""

    total: float = 0.0
    of_reads: float = 0.0  # including deliveries


class Meter:
    """Takes a sample only when it is read, so that an idle master needs no timer for it."""

    def __init__(self, totals: Callable[[], Totals], now: float) -> None:
        self._totals = totals
        self._sample = totals()
        self._sampled_at = now
        self._utilization = Utilization()

    def read(self, now: float) -> Utilization:
        if (seconds := now - self._sampled_at) >= MIN_SAMPLE_SECONDS:
            sample = self._totals()
            self._utilization = _between(self._sample, sample, seconds)
            self._sample = sample
            self._sampled_at = now
        return self._utilization


def busy_seconds() -> float:
    """Return the CPU time of this process, plus the time for which the calling thread has waited for a processor."""
    try:
        waited_ns = int(Path("/proc/thread-self/schedstat").read_bytes().split()[1])
    except OSError:  # some kernels and sandboxes lack this file
        waited_ns = 0
    return time.process_time() + waited_ns / 1e9


def _between(old: Totals, new: Totals, seconds: float) -> Utilization:
    total = min(1.0, max(new.busy_seconds - old.busy_seconds, new.slot_seconds - old.slot_seconds) / seconds)
    reading = new.reads - old.reads + _DELIVERY_COST * (new.deliveries - old.deliveries)
    writing = _ENTRY_COST * (new.entries - old.entries)
    return Utilization(total, total * reading / (reading + writing) if reading else 0.0)
