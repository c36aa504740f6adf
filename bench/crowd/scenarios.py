"""The scenarios. Each one starts its cluster, and yields the measures of its rows as soon as it has them."""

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
from bench.clients import CheapCrowd, CourseCrowd, Crowd, LibraryCrowd, SharedCrowd
from bench.crowd import audience, comparison, costs, footprint, large_users
from bench.crowd.audience import Audience
from bench.crowd.cluster import CrowdCluster
from bench.crowd.sizes import Sizes
from bench.results import Measure, ratios, single
from chaos.errors import CannotRun
from chaos.waiting import complete
from tinysns.client import SnsError
from tinysns.domain import pace
from tinysns.runtime.process import CannotStart

_SETTLE_SECONDS = 2.0  # for work that a start or the opening of timelines has left
_WITHOUT_ROUTER_SECONDS = 5.0  # most of a crowd has not found another router after this time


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
        with cluster.running(), self.checkout.library():
            yield cluster

    @contextmanager
    def library_clients(self, cluster: CrowdCluster) -> Iterator[Audience[Crowd]]:
        create = partial(LibraryCrowd, cluster.local.client_routers, cluster.local.ca)
        with audience.of_cluster(cluster, create, self.sizes.crowd, self.sizes.wait_seconds) as crowd:
            time.sleep(pace.crowd_seconds(crowd.count))  # a crowd opens its spare links during this time
            yield crowd

    def cheap_clients(self, cluster: CrowdCluster, count: int) -> AbstractContextManager[Audience[Crowd]]:
        create = partial(CheapCrowd, cluster.leader().address, cluster.local.router)
        return audience.of_cluster(cluster, create, count, self.sizes.wait_seconds)


def _kill(setup: Setup) -> Iterator[Measure]:
    def idle_percent() -> float:
        time.sleep(_SETTLE_SECONDS)  # no event reports the end of that work
        return accounting.watch(pids, setup.sizes.idle_seconds).cpu_percent

    with setup.running(setup.sizes.users) as cluster:
        pids = cluster.pids()
        alone = idle_percent()
        with setup.library_clients(cluster) as crowd:
            details = {"without clients": alone, "first opening s": crowd.opening_seconds}
            yield single("idle", idle_percent() - alone, "% of a core", details)
            yield crowd.without_fault("no_fault")
            yield crowd.after_fault("kill", cluster, signal.SIGKILL)


def _stop(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster, setup.library_clients(cluster) as crowd:
        yield crowd.after_fault("stop", cluster, signal.SIGSTOP)


def _standby(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster, setup.library_clients(cluster) as crowd:
        yield crowd.after_fault("standby", cluster, signal.SIGKILL, of_leader=False)


def _no_router(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster, setup.library_clients(cluster) as crowd:
        cluster.local.kill("router")
        time.sleep(_WITHOUT_ROUTER_SECONDS)
        yield crowd.after_fault("no_router", cluster, signal.SIGKILL)


def _footprint(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users, hosts=3) as cluster:
        yield single("catch_up", footprint.catching_up_mib(cluster, setup.sizes.course_clients), "MiB")
        yield single("written", footprint.written_bytes(cluster, 2 * setup.sizes.call_seconds), "bytes")


def _many(setup: Setup) -> Iterator[Measure]:
    with audience.of_baseline(setup.sizes.many_clients, setup.sizes.wait_seconds) as (crowd, _):
        baseline = crowd.opening_seconds
    with setup.running(setup.sizes.users) as cluster, setup.cheap_clients(cluster, setup.sizes.many_clients) as crowd:
        found = crowd.after_fault("many", cluster, signal.SIGKILL)
        parts = {"baseline s": [baseline], "first opening s": [crowd.opening_seconds], **found.parts}
        if found.values:
            parts = {"s": found.values, **parts}
        yield replace(found, unit="x", values=[seconds / baseline for seconds in found.values], parts=parts)


def _course(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster:
        create = partial(CourseCrowd, cluster.local.router)
        with audience.of_cluster(cluster, create, setup.sizes.course_clients, setup.sizes.wait_seconds) as crowd:
            yield crowd.after_fault("course", cluster, signal.SIGKILL)


def _newest(setup: Setup) -> Iterator[Measure]:
    baseline = costs.of_baseline(setup.sizes.call_seconds)
    with setup.running(setup.sizes.users) as cluster:
        for row in ("newest_20", "newest_2000"):
            cpu_ms = costs.of_cluster(cluster, setup.sizes.users, setup.sizes.call_seconds, [row])[row]
            yield single(row, cpu_ms, "ms", {"baseline ms": baseline, "x baseline": cpu_ms / baseline})


def _delivery(setup: Setup) -> Iterator[Measure]:
    with audience.of_baseline(setup.sizes.crowd, setup.sizes.wait_seconds) as (crowd, pid):
        baseline, _ = crowd.delivery_cpu_us({"the baseline server": pid}, setup.sizes.call_seconds)
    with setup.running(setup.sizes.users) as cluster, setup.cheap_clients(cluster, setup.sizes.crowd) as crowd:
        ours, _ = crowd.delivery_cpu_us(cluster.master_pids(), setup.sizes.call_seconds)
        yield single("delivery", ours / baseline, "x", {"µs": ours, "baseline µs": baseline})


def _library_delivery(setup: Setup) -> Iterator[Measure]:
    with setup.running(0, hosts=3) as cluster:
        create = partial(LibraryCrowd, cluster.local.client_routers, cluster.local.ca)
        yield _beside_baseline("library_delivery", cluster, create, setup.sizes, has_tls=True)


def _course_delivery(setup: Setup) -> Iterator[Measure]:
    with setup.running(0, hosts=3) as cluster:
        create = partial(CourseCrowd, cluster.local.router)
        yield _beside_baseline("course_delivery", cluster, create, setup.sizes, has_tls=False)


def _beside_baseline(
    row: str, cluster: CrowdCluster, create: Callable[[], Crowd], sizes: Sizes, *, has_tls: bool
) -> Measure:
    """Compare the CPU time of a delivery. The servers post in turns, so a change in speed affects them alike."""
    count, pids = sizes.course_clients, cluster.pids().values()
    complete(large_users.add_fans(cluster, count))
    ours_us, baseline_us = [], []
    with (
        audience.of_cluster(cluster, create, count, sizes.wait_seconds) as crowd,
        audience.of_tuned_baseline(cluster, count, sizes.wait_seconds, has_tls=has_tls) as (baseline, pid),
    ):
        time.sleep(pace.crowd_seconds(count))  # library clients open their spare links during this time
        for _ in range(sizes.turns):
            ours_us.append(crowd.next_post_cpu_us(pids))
            baseline_us.append(baseline.next_post_cpu_us([pid]))
    return ratios(row, ("µs", ours_us), ("baseline µs", baseline_us))


def _fan_out(setup: Setup) -> Iterator[Measure]:
    with setup.running(0, hosts=3) as cluster:
        yield complete(large_users.fan_out("fan_out", cluster, setup.sizes))


def _long_pages(setup: Setup) -> Iterator[Measure]:
    with setup.running(0, hosts=1) as cluster:
        yield complete(large_users.long_pages("long_pages", cluster, setup.sizes))


def _many_follows(setup: Setup) -> Iterator[Measure]:
    with setup.running(0, hosts=1) as cluster:
        yield complete(large_users.many_follows("many_follows", cluster, setup.sizes))


def _shared(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster:
        create = partial(SharedCrowd, cluster.local.client_routers, cluster.local.ca)
        with audience.of_cluster(cluster, create, setup.sizes.course_clients, setup.sizes.wait_seconds) as crowd:
            masters_us, client_us = crowd.delivery_cpu_us(cluster.master_pids(), setup.sizes.call_seconds)
            yield single("shared", 1e6 / masters_us, "", {"masters µs": masters_us, "client µs": client_us})


def _state(setup: Setup) -> Iterator[Measure]:
    def start_seconds(cluster: CrowdCluster) -> float:
        return statistics.median(cluster.restart_seconds() for _ in range(setup.sizes.repeats))

    with setup.running(0, hosts=3) as cluster:
        empty_mib, empty_seconds = _master_mib(cluster), start_seconds(cluster)
    with setup.running(setup.sizes.state_users, hosts=3) as cluster:
        yield single("memory", _master_mib(cluster), "MiB", {"empty MiB": empty_mib})
        seconds = start_seconds(cluster)
        yield single("start", seconds / empty_seconds, "x", {"s": seconds, "empty s": empty_seconds})


def _comparison(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster:
        yield comparison.first_pass("comparison", cluster)
        yield comparison.detection("detection", cluster)


def _large(setup: Setup) -> Iterator[Measure]:
    sizes = setup.sizes
    with setup.running(sizes.users, hosts=3) as cluster:
        small = costs.of_cluster(cluster, sizes.users, sizes.call_seconds / 2)
    with setup.running(sizes.large_users, hosts=3) as cluster:
        large = costs.of_cluster(cluster, sizes.large_users, sizes.call_seconds / 2)
        ratios = {name: large[name] / small[name] for name in small}
        yield single("large_calls", max(ratios.values()), "x", ratios)
        yield single("large_memory", _master_mib(cluster), "MiB")
        with setup.cheap_clients(cluster, sizes.crowd) as crowd:
            yield crowd.after_fault("large_kill", cluster, signal.SIGKILL)
        cluster.wait_healthy()
        began = time.monotonic()
        contents = cluster.back_up()
        yield single("large_backup", time.monotonic() - began, "s", contents)
        began = time.monotonic()
        pid = cluster.rebuild()
        peak = {"peak MiB": accounting.resident_bytes(pid, peak=True) / 2**20}
        yield single("large_rebuild", time.monotonic() - began, "s", peak)


def _master_mib(cluster: CrowdCluster) -> float:
    return max(map(accounting.resident_bytes, cluster.master_pids().values())) / 2**20


@dataclass(frozen=True, slots=True)
class Scenario:
    measure: Callable[[Setup], Iterator[Measure]]
    rows: tuple[str, ...]  # in the order of their measures
    graphs: Callable[[Sizes], tuple[int, ...]] = lambda sizes: (sizes.users,)
    timeout_factor: int = 1


SCENARIOS = {
    "kill": Scenario(_kill, ("idle", "no_fault", "kill")),
    "stop": Scenario(_stop, ("stop",)),
    "standby": Scenario(_standby, ("standby",)),
    "no_router": Scenario(_no_router, ("no_router",)),
    "many": Scenario(_many, ("many",)),
    "course": Scenario(_course, ("course",)),
    "newest": Scenario(_newest, ("newest_20", "newest_2000")),
    "delivery": Scenario(_delivery, ("delivery",)),
    "library_delivery": Scenario(_library_delivery, ("library_delivery",), lambda _: ()),
    "course_delivery": Scenario(_course_delivery, ("course_delivery",), lambda _: ()),
    "fan_out": Scenario(_fan_out, ("fan_out",), lambda _: ()),
    "long_pages": Scenario(_long_pages, ("long_pages",), lambda _: ()),
    "many_follows": Scenario(_many_follows, ("many_follows",), lambda _: ()),
    "shared": Scenario(_shared, ("shared",)),
    "footprint": Scenario(_footprint, ("catch_up", "written")),
    "state": Scenario(_state, ("memory", "start"), lambda sizes: (sizes.state_users,)),
    "comparison": Scenario(_comparison, ("comparison", "detection"), timeout_factor=6),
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
        self._measures = SCENARIOS[name].measure(setup)

    async def measure(self) -> Measure | None:
        """Return the next measure, or None once the scenario has ended its processes. Raises CannotRun."""
        try:
            return await asyncio.to_thread(lambda: next(self._measures, None))
        except (CannotStart, SnsError, TimeoutError) as e:
            raise CannotRun(str(e)) from e
