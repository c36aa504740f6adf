"""Runs the benchmarks in rounds: the baselines, then each measure on one cluster, then on the other.

If the speed of the machine changes, it therefore changes for both clusters. Only the measured cluster runs, because an
idle one also takes CPU time.
"""

from collections.abc import Callable, Sequence
from pathlib import Path

from chaos.bench.baselines import BASELINES
from chaos.bench.bench_context import Bench, BenchContext, Effort
from chaos.bench.busy import busy
from chaos.bench.idle import idle, idle_streams
from chaos.bench.kills import frozen_python, kill_available, restart_to_serving
from chaos.bench.measure import Sink
from chaos.bench.posts import busy_posts, posts_100, posts_500
from chaos.bench.throughput import overload, posts_per_second

# In the order of each round: first measures that need an idle machine, last those that add many posts.
BENCHES: dict[str, Bench] = {
    "idle_cpu_percent": idle,
    "post_to_follower_ms": posts_100,
    "cpu_ms_per_post_100": posts_100,
    "cpu_ms_per_post_500": posts_500,
    "busy_posts": busy_posts,
    "available_kill_write_gap": kill_available,
    "available_kill_timeline_gap": kill_available,
    "posts_per_second": posts_per_second,
    "restart_to_serving_ms": restart_to_serving,
    "busy": busy,
    "frozen_python": frozen_python,
    "idle_stream_kib": idle_streams,
    "overload": overload,
}
# These run only once, because they take long, inject faults, or leave the processes larger.
SCENARIOS = ("busy", "frozen_python", "idle_stream_kib", "overload")
# The baselines that each measure is compared with.
_BASELINES_OF = {
    "post_to_follower_ms": ("floor_echo", "floor_fsync"),
    "busy_posts": ("floor_echo", "floor_fsync"),
    "available_kill_write_gap": ("floor_kill",),
    "available_kill_timeline_gap": ("floor_kill",),
}


def chosen(only: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the names of the baselines and of the measures in a run. By default, these are all but the scenarios."""
    names = only or [name for name in (*BASELINES, *BENCHES) if name not in SCENARIOS]
    measures = [name for name in BENCHES if name in names]
    needed = {floor for name in measures for floor in _BASELINES_OF.get(name, ())}
    return [name for name in BASELINES if name in names or name in needed], measures


def run(
    sessions: Sequence[BenchContext],
    only: Sequence[str],
    effort: Effort,
    folder: Path,
    baselines: Sink,
    on_progress: Callable[[str], None],
) -> None:
    """Run all rounds. Raises Lost, CannotRun.

    Values go to the sinks of the sessions, those of the baselines to `baselines`.
    """
    wanted, measures = chosen(only)
    benches = list(dict.fromkeys(BENCHES[name] for name in measures if name not in SCENARIOS))
    scenarios = [BENCHES[name] for name in measures if name in SCENARIOS]
    for n in range(effort.rounds if benches or wanted else 0):
        on_progress(f"round {n + 1} of {effort.rounds}")
        for name in wanted:
            BASELINES[name](effort, baselines, folder)
        for session in sessions if n % 2 == 0 else reversed(sessions):
            _measure(session, benches)
    for session in sessions:
        _measure(session, scenarios)


def _measure(session: BenchContext, benches: Sequence[Bench]) -> None:
    if benches:
        with session.cluster.running():
            for bench in benches:
                bench(session)
