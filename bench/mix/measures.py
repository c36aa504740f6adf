"""Runs the mix on three masters, and turns its calls into measures."""

import math
import os
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from bench.checkout import Checkout
from bench.crowd import costs
from bench.crowd.cluster import CrowdCluster
from bench.mix.users import Call, Kind, Phase, Users
from bench.results import Measure, single
from chaos.traffic.helpers import Helper

LOADS = {"half": 0.5, "twice": 2.0, "five times": 5.0, "half again": 0.5}
"""The phases in their order, with their calls as multiples of the capacity."""

_PAGES = (Kind.TIMELINE_PAGE, Kind.AUTHOR_PAGE)
_WAITS = {"pages": _PAGES, "posts": (Kind.POST,), "deliveries": (Kind.DELIVERY,)}
_USUAL_FACTOR = 2  # a wait is usual up to this multiple of the median in the first phase
_STEP_SECONDS = 0.5
_USUAL_STEPS = 4  # in a row end the recovery


@dataclass(frozen=True, slots=True)
class Plan:
    users: int = 75_000
    timelines: int = 500
    seed: int = 1
    phase_seconds: float = 30.0


QUICK = Plan(users=500, timelines=20, phase_seconds=3.0)


def run(checkout: Checkout, folder: Path, graph: Path, plan: Plan) -> Iterator[Measure]:
    """Raises CannotRun."""
    first_core, *other_cores = sorted(os.sched_getaffinity(0))
    cluster = CrowdCluster(checkout, folder, 3, graph)
    local, seconds = cluster.local, plan.phase_seconds
    create = partial(Users, local.client_routers, local.ca, graph, plan.seed, other_cores or [first_core])
    with ExitStack() as stack:
        with _on_core(first_core):
            stack.enter_context(cluster.running())
        _read_into_memory(cluster)
        page_ms = costs.of_cluster(cluster, plan.users, seconds / 10, ("newest_20", "newest_2000"))
        yield from (single(name, ms, "ms") for name, ms in page_ms.items())
        with checkout.library(), Helper("the users", create) as users:
            users.call(Users.connect, plan.timelines)
            users.call(Users.capacity, seconds / 10)  # to warm up
            capacity = users.call(Users.capacity, seconds / 3)
            yield single("capacity", capacity, "calls/s")
            loads = [(share * capacity, seconds) for share in LOADS.values()]
            phases = users.call(Users.offer, loads, [*cluster.master_pids().values()])
    yield from of_phases(phases, capacity)


def of_phases(phases: Sequence[Phase], capacity: float) -> Iterator[Measure]:
    for name, phase in zip(LOADS, phases, strict=True):
        yield from _of_phase(name, phase, capacity)
    yield single("recovery", _recovery_seconds(phases[0], phases[-1]), "s")


def _read_into_memory(cluster: CrowdCluster) -> None:
    """Read each database once. Otherwise, the figures would depend on the disk, and on how the files were copied."""
    for database in cluster.local.folder.glob("*/data/state/*/sns.db"):
        database.read_bytes()


@contextmanager
def _on_core(core: int) -> Iterator[None]:
    """Keep the processes that start in this block on one core. Otherwise, a higher load would take their CPU time."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, [core])
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


def _of_phase(name: str, phase: Phase, capacity: float) -> Iterator[Measure]:
    seconds = phase.ended - phase.began
    answered = [call for call in phase.calls if not call.has_failed and call.kind is not Kind.DELIVERY]
    rate = 3 * sum(call.ended > phase.ended - seconds / 3 for call in answered) / seconds
    yield single(f"{name}/offered", phase.offered / seconds, "calls/s")
    yield single(f"{name}/answers", rate, "calls/s", {"of capacity": rate / capacity})
    yield single(f"{name}/cpu", 1000 * phase.cpu_seconds / max(1, len(answered)), "ms")
    for what, kinds in _WAITS.items():
        yield Measure(f"{name}/{what}", "ms", _waits_ms(phase.calls, kinds))
    failed = sum(call.has_failed for call in phase.calls if call.kind in (Kind.POST, Kind.FOLLOW, Kind.DELIVERY))
    yield single(f"{name}/failed writes and timelines", failed, "")


def _waits_ms(calls: Sequence[Call], kinds: Collection[Kind]) -> list[float]:
    return [1000 * (call.ended - call.began) for call in calls if call.kind in kinds and not call.has_failed]


def _recovery_seconds(usual: Phase, after: Phase) -> float:
    """Return the time until new pages have their usual wait again. Return the length of the phase if they never do."""
    limit_ms = _USUAL_FACTOR * median(_waits_ms(usual.calls, _PAGES))
    steps: list[list[float]] = [[] for _ in range(math.ceil((after.ended - after.began) / _STEP_SECONDS))]
    for call in after.calls:
        if call.kind in _PAGES and call.began >= after.began:
            wait_ms = math.inf if call.has_failed else 1000 * (call.ended - call.began)
            steps[int((call.began - after.began) / _STEP_SECONDS)].append(wait_ms)
    is_usual = [bool(waits) and median(waits) <= limit_ms for waits in steps]
    first = next((n for n in range(len(steps)) if all(is_usual[n : n + _USUAL_STEPS])), len(steps))
    return first * _STEP_SECONDS
