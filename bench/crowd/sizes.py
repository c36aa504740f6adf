"""The sizes of a run."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Sizes:
    crowd: int = 1_000
    many_clients: int = 10_000
    course_clients: int = 500
    users: int = 20_000
    state_users: int = 200_000
    large_users: int = 1_000_000
    seed: int = 1
    idle_seconds: float = 10.0
    call_seconds: float = 3.0
    wait_seconds: float = 45.0  # for a post to reach all clients
    repeats: int = 3
    turns: int = 80  # in each, the cluster and the baseline server deliver one post
    open_timelines: int = 20_000
    follows: int = 10_000
    bursts: int = 7  # of posts, or of long pages


QUICK = Sizes(
    crowd=20,
    many_clients=100,
    course_clients=20,
    users=500,
    state_users=2_000,
    large_users=2_000,
    idle_seconds=2.0,
    call_seconds=0.5,
    repeats=1,
    turns=3,
    open_timelines=100,
    follows=100,
    bursts=1,
)
