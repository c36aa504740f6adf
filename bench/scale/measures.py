"""The two measurements: what readers serve under a full load, and what a post costs each role."""

import math
import statistics
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench import accounting, checkout
from bench.crowd.audience import Audience
from bench.crowd.cluster import CrowdCluster
from bench.scale.load import PagingCrowd, SteadyAuthor
from bench.scale.quotas import Quotas
from bench.scale.results import Served
from chaos.cannot_run import CannotRun
from chaos.helpers import Helper
from chaos.waiting import NotYet, complete, retry

VOTERS = 3
_CALLERS_PER_READER = 16  # enough to keep each reader busy, although clients choose at random
_POSTS_PER_SECOND = 100  # so few that each is a log entry of its own, which is the most expensive case
_WAIT_SECONDS = 120.0


@dataclass(frozen=True, slots=True)
class Plan:
    clients: int = 1_000
    users: int = 20_000
    cores: float = 0.2  # of each master; all of them and the clients must fit on the machine
    seconds: float = 10.0  # of each measurement
    readers: tuple[int, ...] = (4, 2, 1)  # falling: readers are killed in between
    many_readers: int = 8


QUICK = Plan(clients=60, users=500, seconds=2.0, readers=(2, 1), many_readers=2)


def reads(plan: Plan, folder: Path, backup: Path, quotas: Quotas | None) -> Iterator[tuple[str, int, Served]]:
    """Yield what each number of readers serves, for the loads "deliveries" and "pages". Raises CannotRun."""
    cluster = CrowdCluster(checkout.ours(), folder, VOTERS, backup, readers=plan.readers[0])
    local = cluster.local
    with (
        cluster.running(),
        Helper("the author", partial(SteadyAuthor, local.client_routers, local.ca)) as author,
        Helper("the crowd", partial(PagingCrowd, local.client_routers, local.ca)) as crowd,
    ):
        author.call(SteadyAuthor.connect)
        audience = Audience(crowd, plan.clients, lambda text: author.call(SteadyAuthor.post, text), _WAIT_SECONDS)
        for count in plan.readers:
            readers = local.readers[:count]
            for name in local.readers[count:]:
                local.kill_host(name)
            leader = _settle(cluster, crowd, readers, plan.clients)
            pids = {name: local.master_pid(name) for name in (*local.voters, *readers)}
            loads: dict[str, tuple[Callable[[], list[float]], int]] = {
                "deliveries": (partial(_deliver, audience, plan.seconds), plan.clients),
                "pages": (partial(crowd.call, PagingCrowd.read_pages, _CALLERS_PER_READER * count, plan.seconds), 1),
            }
            audience.next_post_seconds()  # to warm up
            crowd.call(PagingCrowd.read_pages, _CALLERS_PER_READER * count, plan.seconds / 10)
            for load, (run, each) in loads.items():
                with quotas.limiting(pids.values(), plan.cores) if quotas else nullcontext():
                    waits, seconds, cpu_ms = _measured(run, pids)
                done = each * len(waits)
                per_second = done / (seconds if quotas else max(cpu_ms.values()) / 1000 / plan.cores)
                p99_seconds = sorted(waits)[math.ceil(0.99 * len(waits)) - 1]
                of_readers = sum(cpu_ms[name] for name in readers)
                yield load, count, Served(per_second, p99_seconds, of_readers / done, cpu_ms[leader] / done)


def post_cpu_ms(plan: Plan, folder: Path, readers: int) -> dict[str, float]:
    """Return what a post costs the leader, a standby and a reader. No master is limited. Raises CannotRun."""
    cluster = CrowdCluster(checkout.ours(), folder, VOTERS, None, readers=readers)
    local, posts = cluster.local, round(plan.seconds * _POSTS_PER_SECOND)
    with cluster.running(), Helper("the author", partial(SteadyAuthor, local.client_routers, local.ca)) as author:
        author.call(SteadyAuthor.log_in)
        author.call(SteadyAuthor.post_steadily, posts // 5, _POSTS_PER_SECOND)  # to warm up
        leader, before = cluster.leader(), accounting.usages(pids := cluster.master_pids())
        author.call(SteadyAuthor.post_steadily, posts, _POSTS_PER_SECOND)
        used = accounting.between(before, accounting.usages(pids))
        if cluster.leader().term != leader.term:
            raise CannotRun("the leader has changed during a measurement; try again while the machine is idle")
    roles = {"leader": [leader.name], "standby": [n for n in local.voters if n != leader.name], "reader": local.readers}
    return {
        role: statistics.mean(used[name].cpu_ns for name in names) / 1e6 / posts
        for role, names in roles.items()
        if names
    }


def _deliver(audience: Audience, seconds: float) -> list[float]:
    """Post to all clients, each time as soon as the last has the post before. Return the seconds of each post."""
    end, waits = time.monotonic() + seconds, list[float]()
    while time.monotonic() < end:
        waits.append(audience.next_post_seconds())
    return waits


def _measured(run: Callable[[], list[float]], pids: Mapping[str, int]) -> tuple[list[float], float, dict[str, float]]:
    """Return the result of `run`, its seconds, and the CPU time of each process in ms."""
    began, before = time.monotonic(), accounting.usages(pids)
    waits = run()
    seconds, used = time.monotonic() - began, accounting.between(before, accounting.usages(pids))
    return waits, seconds, {name: one.cpu_ns / 1e6 for name, one in used.items()}


def _settle(cluster: CrowdCluster, crowd: Helper[PagingCrowd], readers: list[str], clients: int) -> str:
    """Wait until all timelines are on these readers, and no client opens a link. Return the name of the leader."""

    def settled() -> str:
        statuses = {name: complete(cluster.local.master_status(name)) for name in (*cluster.local.voters, *readers)}
        timelines = {name: status.open_streams for name, status in statuses.items() if status}
        leader = next((name for name, status in statuses.items() if status and status.leader == status.node), "")
        without_spare = crowd.call(PagingCrowd.count_without_spare)
        if sum(timelines.get(name, 0) for name in readers) != clients or without_spare or not leader:
            raise NotYet(f"the timelines are at {timelines}, and {without_spare} clients lack a link")
        return leader

    try:
        return retry(settled, _WAIT_SECONDS)
    except NotYet as e:
        raise CannotRun(f"the clients have not settled {e}; see the logs in {cluster.local.folder}") from e
