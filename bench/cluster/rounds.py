"""Lists the benchmarks, and runs them in rounds.

Each round measures the baselines, then one cluster, then the other. If the speed of the machine changes, it therefore
changes for both. Only the measured cluster runs, because an idle one also takes CPU time.
"""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from bench.checkout import in_turns
from bench.cluster.baselines import BASELINES
from bench.cluster.busy import busy
from bench.cluster.context import Bench, BenchContext
from bench.cluster.course_streams import course_streams
from bench.cluster.deployment import balanced_spread, deploy_fresh, deploy_second, new_client
from bench.cluster.idle import idle, idle_streams
from bench.cluster.kills import frozen_python, kill_leader, restart_to_serving
from bench.cluster.posts import busy_posts, single_posts
from bench.cluster.throughput import overload, posts_per_second
from bench.results import Sink
from chaos.errors import CannotRun

# In the order of each round: first measures that need an idle machine, last those that add many posts.
_IN_ROUNDS: dict[str, Bench] = {
    "idle_master_mib": idle,
    "idle_cpu_percent": idle,
    "post_to_follower_ms": single_posts,
    "cpu_ms_per_post_100": single_posts,
    "cpu_ms_per_post_500": partial(single_posts, per_second=500),
    "busy_posts": busy_posts,
    "leader_kill_write_downtime": kill_leader,
    "leader_kill_write_gap": kill_leader,
    "leader_kill_timeline_gap": kill_leader,
    "course_streams": course_streams,
    "posts_per_second": posts_per_second,
    "restart_to_serving_ms": restart_to_serving,
}
# These take long, inject faults, or leave the processes larger.
_ONCE: dict[str, Bench] = {
    "busy": busy,
    "frozen_python": frozen_python,
    "idle_stream_kib": idle_streams,
    "overload": overload,
    "new_client_without_router": new_client,
    "balanced_spread": balanced_spread,
    "deploy_second": deploy_second,
    "deploy_fresh": deploy_fresh,
}
# Files have a measure under all its names. --only accepts each name of a benchmark.
OLD_NAMES = {
    "available_kill_write_gap": "leader_kill_write_gap",
    "available_kill_write_gap_until_back": "leader_kill_write_gap",
    "available_kill_timeline_gap": "leader_kill_timeline_gap",
    "post_to_follower": "post_to_follower_ms",
    "floor_kill": "baseline_kill",
    "floor_kill_downtime": "baseline_kill_downtime",
    "floor_echo": "baseline_echo",
    "floor_fsync": "baseline_fsync",
    "floor_fsync_overwrite": "baseline_fsync_overwrite",
    "floor_stream": "baseline_stream",
}
_BENCHMARKS = (*BASELINES, *_IN_ROUNDS, *_ONCE)
NAMES = (*_BENCHMARKS, *(old for old, name in OLD_NAMES.items() if name in _BENCHMARKS))

_NEED_DEPLOYED = ("new_client_without_router", "balanced_spread", "deploy_second", "deploy_fresh")
_NEED_LOOPBACK = (  # they use the processes of this machine
    *("idle_cpu_percent", "cpu_ms_per_post_100", "cpu_ms_per_post_500", "busy_posts", "restart_to_serving_ms"),
    *("busy", "frozen_python", "idle_stream_kib"),
)
_DEPLOYED_DEFAULTS = (
    *("idle_master_mib", "post_to_follower_ms", "leader_kill_write_gap", "posts_per_second"),
    *("new_client_without_router", "deploy_second"),
)
# The baselines that each measure is compared with.
_BASELINES_OF = {
    "post_to_follower_ms": ("baseline_echo", "baseline_fsync"),
    "busy_posts": ("baseline_echo", "baseline_fsync"),
    "leader_kill_write_downtime": ("baseline_kill",),
    "leader_kill_write_gap": ("baseline_kill",),
    "leader_kill_timeline_gap": ("baseline_kill",),
}


def chosen(only: Sequence[str], *, loopback: bool) -> list[str]:
    """Return the names of a run in their order, with the baselines that they need. Raises CannotRun."""
    names = {OLD_NAMES.get(name, name) for name in only} or set(_IN_ROUNDS if loopback else _DEPLOYED_DEFAULTS)
    if wrong := names.intersection(_NEED_DEPLOYED if loopback else _NEED_LOOPBACK):
        where, target = ("a deployed cluster", "bench") if loopback else ("this machine", "bench-loopback")
        raise CannotRun(f"{', '.join(sorted(wrong))}: only possible on {where}; use `make {target}`")
    names |= {baseline for name in names for baseline in _BASELINES_OF.get(name, ())}
    return [name for name in NAMES if name in names]


def run_rounds(sessions: Sequence[BenchContext], names: Sequence[str], folder: Path, baselines: Sink) -> None:
    """Add values to the sinks of the sessions, and to `baselines`. Raises Lost, CannotRun."""
    effort = sessions[0].effort
    benches = list(dict.fromkeys(_IN_ROUNDS[name] for name in names if name in _IN_ROUNDS))
    wanted = [BASELINES[name] for name in names if name in BASELINES]
    for n in range(effort.rounds if benches or wanted else 0):
        baselines.on_progress(f"round {n + 1} of {effort.rounds}")
        for baseline in wanted:
            baseline(effort, baselines, folder)
        for session in in_turns(sessions, n):
            _measure(session, benches)
    for session in sessions:
        _measure(session, [_ONCE[name] for name in names if name in _ONCE])


def _measure(session: BenchContext, benches: Sequence[Bench]) -> None:
    if benches:
        with session.cluster.running():
            for bench in benches:
                bench(session)
