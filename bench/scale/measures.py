"""Measure the read throughput of a cluster by its number of read replicas, and what a post costs each role.

A *load* saturates the cluster with one kind of work: pages, or deliveries of one post to one timeline. A *quota* limits
a master to a share of a core, as if it had a slow host. Each cluster starts with the most replicas, which are then
killed one by one. Warm-ups run under the quotas too, because clients and routers balance by load.
"""

import itertools
import random
import statistics
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench import accounting, checkout
from bench.checkout import Checkout
from bench.clients import LibraryCrowd
from bench.crowd import audience, costs
from bench.crowd.cluster import CrowdCluster
from bench.crowd.graph import STAR
from bench.results import Measure, single
from bench.scale.quotas import Quotas
from bench.scale.workers import CALLERS, CLIENTS, Workers
from bench.writers import LibraryWriter, posting, watch_posts
from chaos.errors import CannotRun
from chaos.measures.percentiles import summarise
from chaos.traffic.helpers import Helper
from chaos.waiting import complete
from tinysns.client import Limits
from tinysns.domain import pace

VOTERS = 4
WORKERS = f"pages of {CLIENTS} clients"
# A delivery costs the clients more than the master, so with the full quota the load generator would be the bottleneck.
DELIVERY_QUOTA_SHARE = 0.4
_POSTS_PER_SECOND = 100  # so few that each is a log entry of its own, which is the most expensive case
_WAIT_SECONDS = 180.0


@dataclass(frozen=True, slots=True)
class Plan:
    clients: int = 1_000
    users: int = 20_000
    cores: float = 0.2  # of each master; all of them and the clients must fit on the machine
    seconds: float = 8.0  # of each measurement
    warm_up_seconds: float = 6.0
    rounds: int = 1
    readers: tuple[int, ...] = (2, 1, 0)  # falling: replicas are killed in between
    many_readers: int = 8


QUICK = Plan(clients=60, users=500, seconds=2.0, warm_up_seconds=2.0, readers=(1, 0), many_readers=2)


@dataclass(frozen=True, slots=True)
class _Load:
    name: str
    generator: Helper[object]
    run: Callable[[float], list[float]]  # takes a duration, and returns the latency of each call
    served_per_call: int = 1  # deliveries or pages


class PagingCrowd(LibraryCrowd):
    """Library clients that have a timeline open, and also read pages."""

    _LIMITS = Limits(connect_seconds=60.0, deadline_seconds=60.0, try_seconds=2.0)  # the masters are slow on purpose

    async def count_unsettled(self) -> int:
        """Count the clients that have yet to open a link or to move a timeline, which would distort a measurement."""
        return sum(
            not set(client._pool.wanted()) <= set(client.connected) or bool(client._pool.mover._misplaced())
            for client in self._clients
        )

    async def read_pages(self, seconds: float) -> list[float]:
        """Make each call with a random client, and return the latencies. Raises Lost."""
        pages, numbers = costs.Pages(20), itertools.count()
        return await costs.keep_calling(
            lambda n: pages.read(random.choice(self._clients), n), numbers, CALLERS, seconds
        )


class _Stage:
    """A cluster that keeps only so many `readers`."""

    def __init__(self, plan: Plan, cluster: CrowdCluster, readers: int, quotas: Quotas | None) -> None:
        self._plan, self._local, self._quotas = plan, cluster.local, quotas
        self._readers = self._local.readers[:readers]
        for name in self._local.readers[readers:]:
            self._local.kill_host(name)
        self._pids = {name: self._local.master_pid(name) for name in (*self._local.voters, *self._readers)}

    def cores(self, share: float = 1.0) -> dict[str, float]:
        """Return the same quota for each master, by host."""
        return dict.fromkeys(self._pids, share * self._plan.cores)

    def leader(self) -> str:
        statuses = (complete(self._local.master_status(name)) for name in self._local.voters)
        if leader := next((status.name for status in statuses if status and status.leader == status.node), ""):
            return leader
        raise CannotRun(f"no master leads; see the logs in {self._local.folder}")

    @contextmanager
    def limiting(self, cores: Mapping[str, float]) -> Iterator[None]:
        with ExitStack() as stack:
            for name, quota in cores.items():
                if self._quotas:
                    stack.enter_context(self._quotas.limiting([self._pids[name]], quota))
            yield

    def measure(self, load: _Load, cores: Mapping[str, float]) -> Measure:
        """Return the throughput of a load as "LOAD/READERS"."""
        with self.limiting(cores):
            load.run(self._plan.warm_up_seconds)
            generator = {load.generator.name: load.generator.process.pid}
            with accounting.watching(self._pids) as span, accounting.watching(generator) as of_generator:
                latencies = load.run(self._plan.seconds)
        served = load.served_per_call * len(latencies)
        cpu_ms = span.cpu_ms_per(served)
        # Without quotas, compute the rate at which the busiest master would use up its share.
        computed = min(1000 * cores[name] / ms for name, ms in cpu_ms.items())
        parts = {
            "p99 s": summarise(latencies).p99,
            "masters ms": sum(cpu_ms.values()),
            "readers ms": sum(cpu_ms[name] for name in self._readers),
            "leader ms": cpu_ms[self.leader()],
            "quota used": span.cpu_percent / 100 / sum(cores.values()),
            "generator cores": of_generator.cpu_percent / 100,
        }
        per_second = served / span.seconds if self._quotas else computed
        return single(f"{load.name}/{len(self._readers)}", per_second, "1/s", parts)


def of_workers(plan: Plan, source: Checkout, folder: Path, backup: Path, quotas: Quotas | None) -> Iterator[Measure]:
    """Yield the page throughput of the web workers. Raises CannotRun."""
    cluster = CrowdCluster(source, folder, VOTERS, backup, readers=plan.readers[0])
    create = partial(Workers, cluster.local.client_routers, cluster.local.ca)

    def measure(stage: _Stage) -> Measure:
        with source.library(), Helper("the workers", create) as workers:
            workers.call(Workers.connect)
            load = _Load(WORKERS, workers, lambda seconds: workers.call(Workers.read_pages, seconds))
            return stage.measure(load, stage.cores())

    with cluster.running():
        for readers in plan.readers:
            yield measure(_Stage(plan, cluster, readers, quotas))


def of_crowd(plan: Plan, folder: Path, backup: Path, quotas: Quotas | None) -> Iterator[Measure]:
    """Yield the throughput of a crowd with open timelines, and the costs as "LOAD_cpu_ms". Raises CannotRun."""
    cluster = CrowdCluster(checkout.ours(), folder, VOTERS, backup, readers=plan.readers[0])
    create = partial(PagingCrowd, cluster.local.client_routers, cluster.local.ca)
    with cluster.running(), audience.of_cluster(cluster, create, plan.clients, _WAIT_SECONDS) as clients:
        crowd = clients.helper
        deliveries = _Load("deliveries", crowd, clients.deliver, plan.clients)
        pages = _Load("pages", crowd, lambda seconds: crowd.call(PagingCrowd.read_pages, seconds))
        for readers in plan.readers:
            stage = _Stage(plan, cluster, readers, quotas)
            with stage.limiting(stage.cores(DELIVERY_QUOTA_SHARE)):
                _settle(plan, clients, folder)
            for _ in range(plan.rounds):
                yield stage.measure(deliveries, stage.cores(DELIVERY_QUOTA_SHARE))
                yield stage.measure(pages, stage.cores())
        stage = _Stage(plan, cluster, plan.readers[-1], None)  # a throttled process needs more CPU time
        for load in (deliveries, pages):
            yield Measure(f"{load.name}_cpu_ms", "ms", stage.measure(load, stage.cores()).parts["masters ms"])


def _settle(plan: Plan, clients: audience.Audience[PagingCrowd], folder: Path) -> None:
    """Deliver posts until the routers have reacted to that load (router/spillover.py), and all clients have moved."""
    clients.deliver(2.5 * pace.crowd_seconds(plan.clients) + plan.warm_up_seconds)
    deadline = time.monotonic() + _WAIT_SECONDS
    while unsettled := clients.helper.call(PagingCrowd.count_unsettled):
        if time.monotonic() > deadline:
            raise CannotRun(f"{unsettled} clients still move after {_WAIT_SECONDS:g} s; see the logs in {folder}")
        clients.deliver(plan.warm_up_seconds)


def post_cpu_ms(plan: Plan, folder: Path, readers: int) -> Measure:
    """Return what a post costs the leader, a standby and a reader, as "post/READERS". Raises CannotRun."""
    cluster = CrowdCluster(checkout.ours(), folder, VOTERS, None, readers=readers)
    local = cluster.local
    with cluster.running():
        cluster.log_in(STAR)
        leader, writer = cluster.leader(), LibraryWriter(local.client_routers, local.ca)
        with posting(writer, [STAR], every_seconds=1 / _POSTS_PER_SECOND) as writing:
            span, (posted,) = watch_posts(writing, cluster.master_pids(), plan.seconds)
        if cluster.leader().term != leader.term:
            raise CannotRun("the leader has changed during a measurement; try again while the machine is idle")
    roles = {"leader": [leader.name], "standby": [n for n in local.voters if n != leader.name], "reader": local.readers}
    cpu_ms = span.cpu_ms_per(len(posted.acknowledged_in(span)))
    parts = {role: statistics.mean(cpu_ms[name] for name in names) for role, names in roles.items() if names}
    return single(f"post/{readers}", parts["leader"], "ms", parts)
