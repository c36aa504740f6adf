"""The sizes of a run."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Sizes:
    crowd: int = 1_000
    course_clients: int = 500
    users: int = 20_000
    large_users: int = 1_000_000
    seed: int = 1
    idle_seconds: float = 10.0
    call_seconds: float = 3.0
    wait_seconds: float = 45.0  # for a post to reach all clients


QUICK = Sizes(crowd=20, course_clients=20, users=500, large_users=2_000, idle_seconds=2.0, call_seconds=0.5)
