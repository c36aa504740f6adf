"""The scenarios. Each one starts its cluster, and yields the figures of its rows as soon as it has them."""

import asyncio
import signal
import statistics
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from bench import accounting
from bench.checkout import Checkout
from bench.crowd import audience, costs
from bench.crowd.audience import Audience
from bench.crowd.cluster import CrowdCluster
from bench.crowd.readers import CheapCrowd, CourseCrowd, LibraryCrowd
from bench.crowd.table import Figure, Sizes
from chaos.cannot_run import CannotRun
from tinysns.client import SnsError
from tinysns.domain import pace
from tinysns.runtime.process import CannotStart

_SETTLE_SECONDS = 2.0  # for work that a start or the opening of timelines has left
_POSTS_PER_REPEAT = 8


@dataclass(frozen=True, slots=True)
class Setup:
    """The input of a scenario. `graphs`: the backups, by their number of users."""

    checkout: Checkout
    folder: Path
    sizes: Sizes
    graphs: Mapping[int, Path]

    @contextmanager
    def running(self, users: int, hosts: int = 4) -> Iterator[CrowdCluster]:
        backup = self.graphs[users] if users else None
        cluster = CrowdCluster(self.checkout, self.folder / f"{users}-on-{hosts}", hosts, backup)
        with cluster.running():
            yield cluster

    @contextmanager
    def library_clients(self, cluster: CrowdCluster) -> Iterator[Audience]:
        create = partial(LibraryCrowd, cluster.local.client_routers, cluster.local.ca)
        with audience.of_cluster(cluster, create, self.sizes.readers, self.sizes.wait_seconds) as crowd:
            time.sleep(pace.crowd_seconds(crowd.count))  # a crowd opens its spare links during this time
            yield crowd

    def cheap_readers(self, cluster: CrowdCluster, count: int) -> AbstractContextManager[Audience]:
        create = partial(CheapCrowd, cluster.leader().address, cluster.local.router)
        return audience.of_cluster(cluster, create, count, self.sizes.wait_seconds)


def _kill(setup: Setup) -> Iterator[Figure]:
    def idle_percent() -> float:
        time.sleep(_SETTLE_SECONDS)  # no event reports the end of that work
        span = accounting.watch(pids, setup.sizes.idle_seconds)
        return sum(used.cpu_ns for used in span.used.values()) / 1e9 / span.seconds * 100

    with setup.running(setup.sizes.users) as cluster:
        pids = cluster.pids()
        alone = idle_percent()
        with setup.library_clients(cluster) as crowd:
            details = {"without clients": alone, "first opening s": crowd.opening_seconds}
            yield Figure("idle", idle_percent() - alone, "% of a core", details)
            yield crowd.after_fault("kill", cluster, signal.SIGKILL)


def _stop(setup: Setup) -> Iterator[Figure]:
    with setup.running(setup.sizes.users) as cluster, setup.library_clients(cluster) as crowd:
        yield crowd.after_fault("stop", cluster, signal.SIGSTOP)


def _many(setup: Setup) -> Iterator[Figure]:
    with audience.of_baseline(setup.sizes.many_readers, setup.sizes.wait_seconds) as (crowd, _):
        baseline = crowd.opening_seconds
    with setup.running(setup.sizes.users) as cluster, setup.cheap_readers(cluster, setup.sizes.many_readers) as crowd:
        found = crowd.after_fault("many", cluster, signal.SIGKILL)
        details = {"baseline s": baseline, "first opening s": crowd.opening_seconds, **found.details}
        if found.value is None:
            yield replace(found, details=details)
        else:
            yield Figure("many", found.value / baseline, "x", {"s": found.value, **details})


def _course(setup: Setup) -> Iterator[Figure]:
    with setup.running(setup.sizes.users) as cluster:
        create = partial(CourseCrowd, cluster.local.router)
        with audience.of_cluster(cluster, create, setup.sizes.course_readers, setup.sizes.wait_seconds) as crowd:
            yield crowd.after_fault("course", cluster, signal.SIGKILL)


def _newest(setup: Setup) -> Iterator[Figure]:
    baseline = costs.of_baseline(setup.sizes.call_seconds)
    with setup.running(setup.sizes.users) as cluster:
        for row in ("newest_20", "newest_2000"):
            cpu_ms = costs.of_cluster(cluster, setup.sizes.users, setup.sizes.call_seconds, [row])[row]
            yield Figure(row, cpu_ms, "ms", {"baseline ms": baseline, "x baseline": cpu_ms / baseline})


def _delivery(setup: Setup) -> Iterator[Figure]:
    def cpu_us(crowd: Audience, pids: Mapping[str, int]) -> float:
        crowd.next_post_seconds()  # to warm up
        before, posts = accounting.usages(pids), _POSTS_PER_REPEAT * setup.sizes.repeats
        for _ in range(posts):
            crowd.next_post_seconds()
        used = accounting.between(before, accounting.usages(pids))
        return sum(one.cpu_ns for one in used.values()) / 1e3 / posts / crowd.count

    with audience.of_baseline(setup.sizes.readers, setup.sizes.wait_seconds) as (crowd, pid):
        baseline = cpu_us(crowd, {"the baseline server": pid})
    with setup.running(setup.sizes.users) as cluster, setup.cheap_readers(cluster, setup.sizes.readers) as crowd:
        ours = cpu_us(crowd, cluster.master_pids())
        yield Figure("delivery", ours / baseline, "x", {"µs": ours, "baseline µs": baseline})


def _state(setup: Setup) -> Iterator[Figure]:
    def start_seconds(cluster: CrowdCluster) -> float:
        return statistics.median(cluster.restart_seconds() for _ in range(setup.sizes.repeats))

    with setup.running(0, hosts=3) as cluster:
        empty_mib, empty_seconds = _master_mib(cluster), start_seconds(cluster)
    with setup.running(setup.sizes.state_users, hosts=3) as cluster:
        yield Figure("memory", _master_mib(cluster), "MiB", {"empty MiB": empty_mib})
        seconds = start_seconds(cluster)
        yield Figure("start", seconds / empty_seconds, "x", {"s": seconds, "empty s": empty_seconds})


def _large(setup: Setup) -> Iterator[Figure]:
    sizes = setup.sizes
    with setup.running(sizes.users, hosts=3) as cluster:
        small = costs.of_cluster(cluster, sizes.users, sizes.call_seconds / 2)
    with setup.running(sizes.large_users, hosts=3) as cluster:
        large = costs.of_cluster(cluster, sizes.large_users, sizes.call_seconds / 2)
        ratios = {name: large[name] / small[name] for name in small}
        yield Figure("large_calls", max(ratios.values()), "x", ratios)
        yield Figure("large_memory", _master_mib(cluster), "MiB")
        with setup.cheap_readers(cluster, sizes.readers) as crowd:
            yield crowd.after_fault("large_kill", cluster, signal.SIGKILL)
        cluster.wait_healthy()
        began = time.monotonic()
        contents = cluster.back_up()
        yield Figure("large_backup", time.monotonic() - began, "s", contents)
        began = time.monotonic()
        pid = cluster.rebuild()
        peak = {"peak MiB": accounting.resident_bytes(pid, peak=True) / 2**20}
        yield Figure("large_rebuild", time.monotonic() - began, "s", peak)


def _master_mib(cluster: CrowdCluster) -> float:
    return max(map(accounting.resident_bytes, cluster.master_pids().values())) / 2**20


@dataclass(frozen=True, slots=True)
class Scenario:
    measure: Callable[[Setup], Iterator[Figure]]
    rows: tuple[str, ...]  # in the order of their figures
    graphs: Callable[[Sizes], tuple[int, ...]] = lambda sizes: (sizes.users,)
    timeout_factor: int = 1


SCENARIOS = {
    "kill": Scenario(_kill, ("idle", "kill")),
    "stop": Scenario(_stop, ("stop",)),
    "many": Scenario(_many, ("many",)),
    "course": Scenario(_course, ("course",)),
    "newest": Scenario(_newest, ("newest_20", "newest_2000")),
    "delivery": Scenario(_delivery, ("delivery",)),
    "state": Scenario(_state, ("memory", "start"), lambda sizes: (sizes.state_users,)),
    "large": Scenario(
        _large,
        ("large_calls", "large_memory", "large_kill", "large_backup", "large_rebuild"),
        lambda sizes: (sizes.users, sizes.large_users),
        timeout_factor=6,
    ),
}


class Steps:
    """A scenario in a helper process. If it hangs, the runner kills that process, which ends its cluster and crowd."""

    def __init__(self, name: str, setup: Setup) -> None:
        self._figures = SCENARIOS[name].measure(setup)

    async def measure(self) -> Figure | None:
        """Return the next figure, or None once the scenario has ended its processes. Raises CannotRun."""
        try:
            return await asyncio.to_thread(lambda: next(self._figures, None))
        except (CannotStart, SnsError, TimeoutError) as e:
            raise CannotRun(str(e)) from e
