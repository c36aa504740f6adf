"""The input of every benchmark: the running cluster, how much to measure, and where to put the values."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from bench.measured import BenchCluster
from bench.results import Sink


@dataclass(frozen=True, slots=True)
class Effort:
    """How much to measure in each round."""

    rounds: int = 4
    kills: int = 10
    baseline_kills: int = 6
    baseline_echoes: int = 300
    baseline_writes: int = 200
    idle_seconds: float = 10.0
    posting_seconds: float = 10.0
    batches: int = 800  # of 64 posts
    restarts: int = 3
    state_posts: int = 100_000
    busy_minutes: float = 10.0


DEPLOYED = Effort(rounds=1, kills=20, posting_seconds=20.0, batches=1600)
QUICK = Effort(
    rounds=2,
    kills=2,
    baseline_kills=3,
    baseline_echoes=100,
    baseline_writes=50,
    idle_seconds=3.0,
    posting_seconds=3.0,
    batches=160,
    restarts=1,
    state_posts=20_000,
    busy_minutes=0.5,
)


@dataclass(slots=True)
class BenchContext:
    """A cluster and its measures."""

    cluster: BenchCluster
    effort: Effort
    histories: Path
    sink: Sink
    posts: int = 0  # least number of posts in its state


Bench: TypeAlias = Callable[[BenchContext], None]


def unique_name(kind: str) -> str:
    """Return a name for a run or a user."""
    return f"{kind}-{time.time_ns()}"
