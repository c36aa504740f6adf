"""The two measurements: what readers serve under a full load, and what a post costs each role.

Terms. A *reader* is a master without a vote. A *load* keeps all readers busy with one kind of work: deliveries, each
of one post to one timeline, or pages. A *quota* limits a master to a share of a core, as if it had a slow host.

Invariant. During a load, every timeline is on a reader, and no client is connecting.

Steps of `reads`.

1. Start the cluster with the most readers, and open all timelines.
2. Kill readers until the next number of the plan remains, and wait until the invariant holds.
3. Warm up, and run each load under the quotas. Continue with step 2.
4. Run each load without quotas, because a throttled process needs more CPU time for the same work.
"""

import itertools
import random
import statistics
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench import accounting, checkout
from bench.clients import LibraryCrowd
from bench.crowd import audience, costs
from bench.crowd.cluster import CrowdCluster
from bench.crowd.graph import STAR
from bench.results import Measure, single
from bench.scale.quotas import Quotas
from bench.writers import LibraryWriter, posting, watch_posts
from chaos.errors import CannotRun
from chaos.measures.percentiles import summarise
from chaos.traffic.helpers import Helper
from chaos.waiting import NotYet, complete, retry
from tinysns.client import Limits
from tinysns.client._links.homes import LINKS

VOTERS = 3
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


@dataclass(frozen=True, slots=True)
class _Load:
    name: str
    run: Callable[[], list[float]]  # returns the seconds of each call
    served_per_call: int  # deliveries or pages


class PagingCrowd(LibraryCrowd):
    """Library clients that have a timeline open, and also read pages. They choose their readers themselves."""

    _LIMITS = Limits(connect_seconds=60.0, deadline_seconds=60.0, try_seconds=2.0)  # the masters are slow on purpose

    async def count_connecting(self) -> int:
        """Count the clients that have not opened all their links yet. Opening them would distort a measurement."""
        return sum(len(client.connected) < LINKS for client in self._clients)

    async def read_pages(self, callers: int, seconds: float) -> list[float]:
        """Keep so many calls in flight, each by a random client. Return the seconds of each call. Raises Lost."""
        pages, numbers = costs.Pages(20), itertools.count()
        return await costs.keep_calling(
            lambda n: pages.read(random.choice(self._clients), n), numbers, callers, seconds
        )


def reads(plan: Plan, folder: Path, backup: Path, quotas: Quotas | None) -> Iterator[Measure]:
    """Yield the rates as "LOAD/READERS", and the costs without a quota as "LOAD_cpu_ms". Raises CannotRun."""
    cluster = CrowdCluster(checkout.ours(), folder, VOTERS, backup, readers=plan.readers[0])
    local = cluster.local
    create = partial(PagingCrowd, local.client_routers, local.ca)
    with cluster.running(), audience.of_cluster(cluster, create, plan.clients, _WAIT_SECONDS) as clients:
        crowd = clients.helper
        for count in plan.readers:
            readers = local.readers[:count]
            for name in local.readers[count:]:
                local.kill_host(name)
            leader = _settle(cluster, crowd, readers, plan.clients)
            pids = {name: local.master_pid(name) for name in (*local.voters, *readers)}
            callers = costs.CALLERS * count
            loads = (
                _Load("deliveries", partial(clients.deliver, plan.seconds), plan.clients),
                _Load("pages", partial(crowd.call, PagingCrowd.read_pages, callers, plan.seconds), 1),
            )
            clients.next_post_seconds()  # this call and the next warm up
            crowd.call(PagingCrowd.read_pages, callers, plan.seconds / 10)
            for load in loads:
                yield _measure(load, plan, quotas, pids, leader, readers)
        for load in loads:
            unlimited = _measure(load, plan, None, pids, leader, readers)
            yield Measure(f"{load.name}_cpu_ms", "ms", unlimited.parts["readers ms"])


def _measure(
    load: _Load, plan: Plan, quotas: Quotas | None, pids: Mapping[str, int], leader: str, readers: Sequence[str]
) -> Measure:
    """Run a load, and return its rate. `pids`: of all masters, by host."""
    limits = quotas.limiting(pids.values(), plan.cores) if quotas else nullcontext()
    with limits, accounting.watching(pids) as span:
        waits = load.run()
    served = load.served_per_call * len(waits)
    cpu_ms = span.cpu_ms_per(served)
    # Without quotas, compute the rate at which the busiest master would use up its share.
    per_second = served / span.seconds if quotas else 1000 * plan.cores / max(cpu_ms.values())
    of_readers = sum(cpu_ms[name] for name in readers)
    parts = {"p99 s": summarise(waits).p99, "readers ms": of_readers, "leader ms": cpu_ms[leader]}
    return single(f"{load.name}/{len(readers)}", per_second, "1/s", parts)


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


def _settle(cluster: CrowdCluster, crowd: Helper[PagingCrowd], readers: list[str], clients: int) -> str:
    """Wait until all timelines are on these readers, and no client opens a link. Return the name of the leader."""

    def settled() -> str:
        statuses = {name: complete(cluster.local.master_status(name)) for name in (*cluster.local.voters, *readers)}
        timelines = {name: status.open_streams for name, status in statuses.items() if status}
        leader = next((name for name, status in statuses.items() if status and status.leader == status.node), "")
        connecting = crowd.call(PagingCrowd.count_connecting)
        if sum(timelines.get(name, 0) for name in readers) != clients or connecting or not leader:
            raise NotYet(f"the timelines are at {timelines}, and {connecting} clients lack a link")
        return leader

    try:
        return retry(settled, _WAIT_SECONDS)
    except NotYet as e:
        raise CannotRun(f"the clients have not settled {e}; see the logs in {cluster.local.folder}") from e
