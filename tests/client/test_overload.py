"""A client keeps few reads in flight, sends their deadline, and does not retry them while all masters shed load."""

import asyncio
import math
import random
from contextlib import AsyncExitStack, suppress
from statistics import median
from unittest import mock

import pytest

from tests.client.double import NOWHERE, Cluster
from tests.client.virtual_time import ROUND_TRIPS_SECONDS, Network, now, takes
from tests.waiting import until
from tinysns.client import Client, Definite, Limits, Reason, Session, Unreachable
from tinysns.client._links import timing
from tinysns.client._links.read_limit import MAX_READS
from tinysns.service.reads.load import RETRY_SECONDS

pytestmark = pytest.mark.usefixtures("session")

WITH_DEADLINE = {"list": lambda client: client.list("ada"), "history": lambda client: client.history("ada")}
READS = WITH_DEADLINE | {"opening": lambda client: client.timeline("ada").open()}


def received(cluster: Cluster) -> int:
    return sum(master.lists + master.timelines for master in cluster.masters)


@pytest.mark.parametrize("kind", READS)
async def test_a_burst_has_few_reads_in_flight_and_gets_all_answers(
    cluster: Cluster, client: Client, session: Session, kind: str
) -> None:
    cluster.takes_reads.clear()
    reads = asyncio.gather(*(READS[kind](client) for _ in range(3 * MAX_READS)))
    await until(lambda: received(cluster) >= MAX_READS)
    await session.post("ada", "writes do not wait")
    assert received(cluster) == MAX_READS
    cluster.takes_reads.set()
    await reads
    assert received(cluster) == 3 * MAX_READS


@pytest.mark.parametrize("kind", WITH_DEADLINE)
@pytest.mark.parametrize(("clients", "retries"), [(1, 2), (1_000, 1)], ids=["few clients", "a crowd opens no link"])
async def test_shed_reads_had_their_deadline_and_only_the_first_one_tries_other_masters(
    cluster: Cluster, client: Client, kind: str, clients: int, retries: int
) -> None:
    cluster.clients = clients
    cluster.tell_routers()
    await until(lambda: client.route.clients == clients)
    for _ in range(20):
        with cluster.shedding(), pytest.raises(Unreachable, match="the masters are overloaded") as refused:
            await READS[kind](client)
        assert (refused.value.definite, refused.value.reason) == (True, Reason.UNAVAILABLE)
    seconds = Limits().deadline_seconds + timing.DEADLINE_SLACK_SECONDS
    assert cluster.read_deadlines == pytest.approx([seconds] * (20 + retries), abs=ROUND_TRIPS_SECONDS)


@pytest.mark.parametrize("kind", READS)
async def test_a_client_without_a_time_limit_repeats_a_refused_read(cluster: Cluster, kind: str) -> None:
    async with Client(cluster.router_addresses, limits=Limits(deadline_seconds=math.inf)) as client:
        with cluster.shedding():
            reading = asyncio.ensure_future(READS[kind](client))
            await asyncio.sleep(RETRY_SECONDS / 2)
        await reading
    shed = len(cluster.masters) if kind in WITH_DEADLINE else 1
    assert cluster.read_deadlines == [None] * (shed + 1)


async def test_refusals_lower_the_reads_in_flight_and_answers_raise_them(
    cluster: Cluster, client: Client, session: Session
) -> None:
    async def in_flight(at_least: int) -> int:
        cluster.takes_reads.clear()
        before, reads = received(cluster), asyncio.gather(*(client.list("ada") for _ in range(MAX_READS)))
        await until(lambda: received(cluster) >= before + at_least)
        await session.post("ada", "a round trip")
        count = received(cluster) - before
        cluster.takes_reads.set()
        await reads
        return count

    with cluster.shedding():
        await asyncio.gather(*(client.list("ada") for _ in range(3)), return_exceptions=True)
    assert await in_flight(MAX_READS // 8) == MAX_READS // 8
    assert await in_flight(MAX_READS) == MAX_READS


@pytest.mark.parametrize("kind", READS)
async def test_closing_the_client_ends_the_waiting_reads_definitely(
    cluster: Cluster, client: Client, kind: str
) -> None:
    cluster.takes_reads.clear()
    reads = asyncio.gather(*(READS[kind](client) for _ in range(3 * MAX_READS)), return_exceptions=True)
    await until(lambda: received(cluster) == MAX_READS)
    await client.close()
    assert {type(error) for error in await reads} == {Definite}


async def test_closing_a_timeline_ends_its_wait_for_a_slot(cluster: Cluster, client: Client) -> None:
    cluster.takes_reads.clear()
    timelines = [client.timeline("ada") for _ in range(MAX_READS + 1)]
    *others, last = [asyncio.create_task(timeline.open()) for timeline in timelines]
    await until(lambda: received(cluster) == MAX_READS)
    timelines[-1].close()
    with pytest.raises(Definite, match="closed"), takes(0):
        await last
    cluster.takes_reads.set()
    await asyncio.gather(*others)


@pytest.mark.parametrize("down", ["no master", "all masters", "the chosen master"])
async def test_only_an_overload_is_called_so(cluster: Cluster, client: Client, down: str) -> None:
    cluster.takes_reads.clear()
    is_outage, only = down != "no master", [NOWHERE] if down == "the chosen master" else []
    if down == "all masters":
        await cluster.kill_masters()
        await until(lambda: not client.connected)
    reads = asyncio.gather(*(client.history("ada", only=only) for _ in range(2 * MAX_READS)), return_exceptions=True)
    with takes(Limits().deadline_seconds):
        await reads
    assert all(isinstance(error, Unreachable) for error in reads.result())
    assert any("overloaded" in str(error) for error in reads.result()) != is_outage


async def test_a_chosen_master_that_returns_too_late_is_no_overload(cluster: Cluster, client: Client) -> None:
    chosen = cluster.masters[1]
    await chosen.kill()
    reads = [client.history("ada", only=[chosen.address]) for _ in range(2 * MAX_READS)]
    errors = asyncio.gather(*reads, return_exceptions=True)
    await asyncio.sleep(Limits().deadline_seconds / 2)
    cluster.takes_reads.clear()
    await chosen.start()
    assert all("no master has answered" in str(error) for error in await errors)
    assert chosen.timelines


@pytest.mark.seconds
@pytest.mark.parametrize(("clients", "masters_shed"), [(1, False), (10, False), (20, True)])
async def test_clients_hold_an_overload_back_and_recover_from_it(
    cluster: Cluster, clients: int, masters_shed: bool
) -> None:
    """If masters never shed, the clients must notice the overload by themselves. Otherwise, they must not forget it."""
    capacity, latencies = 60, list[float]()
    for master in cluster.masters:
        master.read_seconds = len(cluster.masters) / capacity
        if not masters_shed:
            master.never_shed()

    async def read(client: Client) -> None:
        began = now()
        with suppress(Unreachable):
            await client.list("ada")
            latencies.append(now() - began)

    async def offer(load: float, seconds: float) -> list[float]:
        """Return the latencies of the reads that have succeeded meanwhile."""
        latencies.clear()
        for _ in range(round(load * capacity * seconds)):
            reads.create_task(read(random.choice(found)))
            await asyncio.sleep(1 / (load * capacity))
        return [*latencies]

    async with AsyncExitStack() as stack, asyncio.TaskGroup() as reads:
        found = [await stack.enter_async_context(Client(cluster.router_addresses)) for _ in range(clients)]
        await offer(2, 40)
        served = await offer(2, 10)
        assert len(served) > 0.8 * 10 * capacity
        assert median(served) < 3
        await offer(0.5, 6)
        assert max(await offer(0.5, 5)) < 0.5


@pytest.mark.parametrize("delay", ["a stall", "a slow network"])
async def test_a_delay_after_a_rejection_is_no_overload(
    cluster: Cluster, client: Client, network: Network, delay: str
) -> None:
    await client.list("ada")
    with cluster.shedding(), pytest.raises(Unreachable):
        await client.list("ada")
    if delay == "a stall":
        cluster.takes_reads.clear()
        asyncio.get_running_loop().call_later(5, cluster.takes_reads.set)
        await asyncio.gather(*(client.list("ada") for _ in range(5 * MAX_READS)))
        return
    network.delay_seconds = lambda: 0.55
    async with asyncio.TaskGroup() as reads:
        for _ in range(200):
            reads.create_task(client.list("ada"))
            await asyncio.sleep(0.2)


async def test_two_slow_batches_after_a_rejection_both_complete(cluster: Cluster, client: Client) -> None:
    await client.list("ada")
    with cluster.shedding(), pytest.raises(Unreachable):
        await client.list("ada")
    for master in cluster.masters:
        master.read_seconds = 0.025 * len(cluster.masters)
    async with asyncio.TaskGroup() as reads:
        for _ in range(2):
            for _ in range(150):
                reads.create_task(client.list("ada"))
            await asyncio.sleep(2)


async def test_a_lone_client_of_slow_masters_reports_steadily(cluster: Cluster, client: Client) -> None:
    for master in cluster.masters:
        master.read_seconds = len(cluster.masters) / 20
    async with asyncio.TaskGroup() as reads:
        for _ in range(30 * 15):
            reads.create_task(client.list("ada"))
            await asyncio.sleep(1 / 30)
        reports = [master.overload_reports for master in cluster.masters]
    assert min(reports) >= 6


@pytest.mark.parametrize(("seconds", "is_reported"), [(1, False), (5, True)])
async def test_a_client_reports_its_standing_queue_at_most_once_a_second(
    cluster: Cluster, client: Client, seconds: float, is_reported: bool
) -> None:
    for master in cluster.masters:
        master.read_seconds = 0.01
    async with asyncio.TaskGroup() as reads:
        for _ in range(360 * seconds):
            reads.create_task(client.list("ada"))
            await asyncio.sleep(1 / 360)
    assert all(is_reported <= master.overload_reports <= is_reported * seconds for master in cluster.masters)


@pytest.mark.real_grpc
async def test_a_patched_wall_clock_changes_no_deadline(cluster: Cluster) -> None:
    with mock.patch("time.time", return_value=1_600_000_000.0):
        async with Client(cluster.router_addresses) as client:
            for read in WITH_DEADLINE.values():
                await read(client)
    assert len(cluster.read_deadlines) == len(WITH_DEADLINE)
    assert all(cluster.read_deadlines), "the master still gets each deadline"
