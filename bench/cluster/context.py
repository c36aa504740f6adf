"""The input of every benchmark: the running cluster, how much to measure, and where to put the values."""

import time
from dataclasses import dataclass
from pathlib import Path

from bench.measured import BenchCluster
from bench.results import Sink


@dataclass(frozen=True, slots=True)
class Effort:
    """How much to measure."""

    kills: int = 10
    baseline_echoes: int = 300
    baseline_writes: int = 200
    posting_seconds: float = 10.0
    batches: int = 800  # of 64 posts


@dataclass(slots=True)
class BenchContext:
    """A cluster and its measures."""

    cluster: BenchCluster
    effort: Effort
    histories: Path
    sink: Sink


def unique_name(kind: str) -> str:
    """Return a name for a run or a user."""
    return f"{kind}-{time.time_ns()}"
