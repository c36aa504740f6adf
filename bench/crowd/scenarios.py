"""The scenarios. Each one starts its cluster, and yields the measures of its rows as soon as it has them."""

import asyncio
import signal
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench import accounting
from bench.checkout import Checkout
from bench.clients import CourseCrowd, Crowd, LibraryCrowd
from bench.crowd import audience, comparison, costs, footprint
from bench.crowd.audience import Audience
from bench.crowd.cluster import CrowdCluster
from bench.crowd.sizes import Sizes
from bench.results import Measure, single
from chaos.errors import CannotRun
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
        cluster = CrowdCluster(self.checkout, self.folder / f"{users}-on-{hosts}", hosts, self.graphs[users])
        with cluster.running(), self.checkout.library():
            yield cluster

    @contextmanager
    def library_clients(self, cluster: CrowdCluster) -> Iterator[Audience[Crowd]]:
        create = partial(LibraryCrowd, cluster.local.client_routers, cluster.local.ca)
        with audience.of_cluster(cluster, create, self.sizes.crowd, self.sizes.wait_seconds) as crowd:
            time.sleep(pace.crowd_seconds(crowd.count))  # a crowd opens its spare links during this time
            yield crowd


def _kill(setup: Setup) -> Iterator[Measure]:
    def idle_percent() -> float:
        time.sleep(_SETTLE_SECONDS)  # no event reports the end of that work
        return accounting.watch(pids, setup.sizes.idle_seconds).cpu_percent

    with setup.running(setup.sizes.users) as cluster:
        pids = cluster.pids()
        alone = idle_percent()
        with setup.library_clients(cluster) as crowd:
            yield single("idle", idle_percent() - alone, "% of a core", {"without clients": alone})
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
        time.sleep(_WITHOUT_ROUTER_SECONDS)  # the fault must come while clients look for another router
        yield crowd.after_fault("no_router", cluster, signal.SIGKILL)


def _footprint(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users, hosts=3) as cluster:
        yield single("catch_up", footprint.catching_up_mib(cluster, setup.sizes.course_clients), "MiB")
        yield single("written", footprint.written_bytes(cluster, 2 * setup.sizes.call_seconds), "bytes")


def _course(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster:
        create = partial(CourseCrowd, cluster.local.router)
        with audience.of_cluster(cluster, create, setup.sizes.course_clients, setup.sizes.wait_seconds) as crowd:
            yield crowd.after_fault("course", cluster, signal.SIGKILL)


def _comparison(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster:
        yield comparison.first_pass("comparison", cluster)
        yield comparison.detection("detection", cluster)


def _corruption(setup: Setup) -> Iterator[Measure]:
    with setup.running(setup.sizes.users) as cluster:
        yield comparison.corruption("corruption", cluster)


def _large(setup: Setup) -> Iterator[Measure]:
    sizes = setup.sizes
    with setup.running(sizes.users, hosts=3) as cluster:
        small = costs.of_cluster(cluster, sizes.users, sizes.call_seconds / 2)
    with setup.running(sizes.large_users, hosts=3) as cluster:
        large = costs.of_cluster(cluster, sizes.large_users, sizes.call_seconds / 2)
        ratios = {name: large[name] / small[name] for name in small}
        yield single("large_calls", max(ratios.values()), "x", ratios)
        yield single("large_memory", _master_mib(cluster), "MiB")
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
    "course": Scenario(_course, ("course",)),
    "footprint": Scenario(_footprint, ("catch_up", "written")),
    "comparison": Scenario(_comparison, ("comparison", "detection"), timeout_factor=6),
    "corruption": Scenario(_corruption, ("corruption",)),
    "large": Scenario(
        _large,
        ("large_calls", "large_memory", "large_backup", "large_rebuild"),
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
