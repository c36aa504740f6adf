"""Measure how much of its capacity a master uses, and how many reads it serves with that (router/spillover.py).

A master can use about one core, so its utilization is its CPU time plus the time for which its event loop waits for a
processor. That wait reveals a CPU quota or a busy neighbour. Reads that are limited by the disk use little CPU time,
and show in the occupied concurrency slots instead.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

MIN_SAMPLE_SECONDS = 1.0
_DELIVERY_COST = 0.05  # CPU time relative to a page, from "Size a cluster" in docs/figures.md
_HIGH = 0.8  # from this utilization on, queueing reads are the master's fault


@dataclass(frozen=True, slots=True)
class Totals:
    """What a master has done since its start."""

    busy_seconds: float
    slot_seconds: float
    reads: int
    deliveries: int


@dataclass(frozen=True, slots=True)
class Utilization:
    share: float = 0.0  # of a master's capacity, from 0 to 1
    read_rate: float = 0.0  # per second, including deliveries

    @property
    def is_high(self) -> bool:
        return self.share >= _HIGH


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
    share = min(1.0, max(new.busy_seconds - old.busy_seconds, new.slot_seconds - old.slot_seconds) / seconds)
    reads = new.reads - old.reads + _DELIVERY_COST * (new.deliveries - old.deliveries)
    return Utilization(share, reads / seconds)
