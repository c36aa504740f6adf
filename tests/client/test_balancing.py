"""Reads go where there is capacity. Each master of these tests serves one read at a time."""

import asyncio
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, nullcontext, suppress

import pytest

from tests.client.double import Cluster
from tests.client.masters import Master
from tests.client.virtual_time import now, takes
from tests.router.support import new_routing
from tests.waiting import until
from tinysns.client import Client, Definite, Limits, Unreachable
from tinysns.client._links import timing
from tinysns.client._links.hedges import HEDGES_PER_READ, MAX_SAVED_HEDGES
from tinysns.client._links.homes import LINKS
from tinysns.client.low_level import history_batches
from tinysns.domain.writes import Follow, Login, Post
from tinysns.master.reporting import DUAL_PING_SECONDS
from tinysns.master.utilization import Meter, Totals
from tinysns.router import spillover
from tinysns.runtime.tasks import cancel
from tinysns.wire.v1.router_pb2 import KnownMaster, MasterState

READ_SECONDS = 0.04
CAPACITY = 1 / READ_SECONDS  # of one master, in reads per second
SETTLE_SECONDS = 6.0
READS: dict[str, Callable[[Client], Awaitable[object]]] = {
    "page": lambda client: client.author_page("ada"),
    "list": lambda client: client.list("ada"),
    "history": lambda client: client.history("bob"),
}


@pytest.fixture(autouse=True)
async def _slow_masters(cluster: Cluster) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"), Post("ada", ("hello",)))
    for master in cluster.masters:
        master.read_seconds = READ_SECONDS


@asynccontextmanager
async def callers(
    cluster: Cluster, clients: int, each: int, kind: str = "page", pause_seconds: float = 0.0
) -> AsyncIterator[list[Client]]:
    """Let `each` callers of each client read without end. A failed read fails the test."""

    async def read(client: Client) -> None:
        while True:
            await asyncio.sleep(2 * pause_seconds * random.random())
            await READS[kind](client)

    async with AsyncExitStack() as stack, asyncio.TaskGroup() as group:
        found = [await stack.enter_async_context(Client(cluster.router_addresses)) for _ in range(clients)]
        tasks = [group.create_task(read(client)) for client in found * each]
        yield found
        await cancel(*tasks)


async def utilizations(masters: list[Master], after_seconds: float = SETTLE_SECONDS) -> list[float]:
    await asyncio.sleep(after_seconds)
    before, seconds = [master.busy_seconds for master in masters], 3.0
    await asyncio.sleep(seconds)
    return [(master.busy_seconds - old) / seconds for master, old in zip(masters, before, strict=True)]


@pytest.fixture
async def replicas(cluster: Cluster) -> AsyncIterator[list[Master]]:
    """Two read replicas. All running masters report their utilization to the routing table of a real router."""
    found = [await cluster.add_reader() for _ in range(2)]
    masters = [*cluster.masters, *found]
    routing = new_routing([master.address for master in masters], readers=2)

    async def report(master: Master) -> None:
        master.read_seconds = READ_SECONDS
        meter = Meter(lambda: Totals(master.busy_seconds, 0, master.reads, 0), now())
        while True:
            used = meter.read(now())
            state = MasterState(
                name=master.name, incarnation=1, serving=master.alive, term=1, leader=cluster.leader.address,
                cluster_id="c", utilization=used.share, read_rate=used.read_rate,
            )  # fmt: skip
            routing.table.record(KnownMaster(address=master.address, state=state), 1, now())
            cluster.tell_routers()
            await asyncio.sleep(DUAL_PING_SECONDS)

    cluster.route = routing.route
    reporting = [asyncio.create_task(report(master)) for master in masters]
    await until(lambda: len(routing.table.readers()) == 2)
    yield found
    await cancel(*reporting)


# -- no read queues at one master while another one is idle ------------------------------------------------------------


@pytest.mark.parametrize("kind", READS)
@pytest.mark.parametrize(("clients", "each"), [(1, 16), (4, 4), (10, 1)])
async def test_few_clients_use_the_capacity_of_all_masters(
    cluster: Cluster, clients: int, each: int, kind: str
) -> None:
    async with callers(cluster, clients, each, kind):
        assert min(await utilizations(cluster.masters)) > 0.85


async def test_a_slow_master_holds_up_no_other_and_gets_its_share_back(cluster: Cluster) -> None:
    cluster.leader.read_seconds = 10 * READ_SECONDS
    async with callers(cluster, 2, 6):
        assert min(await utilizations(cluster.masters[1:])) > 0.95
        cluster.leader.read_seconds = READ_SECONDS
        assert min(await utilizations(cluster.masters)) > 0.95


@pytest.mark.parametrize("pause_seconds", [0.1, 20])
async def test_a_light_user_avoids_a_slow_master_until_it_recovers(
    cluster: Cluster, client: Client, pause_seconds: float
) -> None:
    async def reads_on_the_leader() -> int:
        before = cluster.leader.reads
        for _ in range(80):
            await client.list("ada")
            await asyncio.sleep(pause_seconds)
        return cluster.leader.reads - before

    for master in cluster.masters:
        master.read_seconds = 0.5 if master is cluster.leader else 0.002
    assert await reads_on_the_leader() <= 2
    cluster.leader.read_seconds = 0.002
    assert await reads_on_the_leader() > 30


@pytest.mark.parametrize("kind", READS)
@pytest.mark.parametrize("shedding", [1, 2])
async def test_no_read_fails_while_one_master_has_capacity(cluster: Cluster, kind: str, shedding: int) -> None:
    for master in cluster.masters[:shedding]:
        master.is_shedding = True
    async with callers(cluster, 1, 1, kind, pause_seconds=0.1):
        await asyncio.sleep(30)
    assert len(cluster.read_deadlines) < 1.1 * sum(master.reads for master in cluster.masters)


async def test_a_client_that_becomes_idle_returns_to_the_leader_and_two_links(cluster: Cluster, client: Client) -> None:
    usual = client.connected
    await asyncio.gather(*(client.list("ada") for _ in range(100)))
    assert len(client.connected) > LINKS
    for _ in range(150):
        before = cluster.leader.reads
        await client.list("ada")
        await asyncio.sleep(1)
    assert (client.connected, cluster.leader.reads) == (usual, before + 1)


# -- a caller's read is never a sacrifice ------------------------------------------------------------------------------

HEDGED_SECONDS = 2 * Limits().try_seconds  # with the transfer time of a long answer, and a new connection


def set_speeds(cluster: Cluster, busy: int, seconds: float = 3.0) -> None:
    """The first masters pass their health checks, but need these seconds for a read."""
    for n, master in enumerate(cluster.masters):
        master.read_seconds = seconds if n < busy else 0.001


@pytest.mark.parametrize("kind", READS)
@pytest.mark.parametrize("busy", [1, 2])
@pytest.mark.parametrize(("each", "pause_seconds"), [(1, 0.01), (1, 5), (30, 1)])
async def test_no_read_waits_for_a_busy_master_while_another_is_idle(
    cluster: Cluster, client: Client, kind: str, busy: int, each: int, pause_seconds: float
) -> None:
    set_speeds(cluster, busy)
    for _ in range(400 // each):
        with takes(0, (busy + (each > 1)) * HEDGED_SECONDS):
            await asyncio.gather(*(READS[kind](client) for _ in range(each)))
        await asyncio.sleep(pause_seconds)


@pytest.mark.parametrize("kind", READS)
async def test_no_read_waits_for_the_only_replica_while_the_voters_are_idle(cluster: Cluster, kind: str) -> None:
    replica = await cluster.add_reader()
    async with Client(cluster.router_addresses) as client:
        await READS[kind](client)
        replica.read_seconds = 8
        for _ in range(20):
            with takes(0, HEDGED_SECONDS):
                await READS[kind](client)


async def test_hedges_prefer_an_idle_replica_to_the_voters(cluster: Cluster) -> None:
    slow, idle = await cluster.add_reader(), await cluster.add_reader()
    slow.read_seconds = idle.read_seconds = 0.001
    async with Client(cluster.router_addresses) as client:
        await client.user("ada").login()  # so it has a link to the leader
        await asyncio.gather(*(READS["page"](client) for _ in range(500)))
        slow.read_seconds, before = 8, cluster.leader.reads
        with takes(Limits().try_seconds, HEDGED_SECONDS):
            await asyncio.gather(*(READS["page"](client) for _ in range(32)))
        assert cluster.leader.reads == before


async def test_a_history_leaves_a_master_that_becomes_busy_between_two_batches(
    cluster: Cluster, client: Client
) -> None:
    texts = [f"{n} ".ljust(1000, "x") for n in range(2000)]
    cluster.write(*(Post("ada", (text,)) for text in texts))
    set_speeds(cluster, 0)
    batches = history_batches(client, "bob", newest=1990)
    found = await anext(batches)
    set_speeds(cluster, 1)
    with takes(Limits().try_seconds, HEDGED_SECONDS):
        found += [post async for batch in batches for post in batch]
    assert [post.text for post in found] == texts[10:]


@pytest.mark.parametrize("read", [Client.list, Client.history, Client.timeline_page])
async def test_a_hedge_also_brings_an_error_or_an_empty_result(cluster: Cluster, read: Callable) -> None:
    set_speeds(cluster, 1)
    for user, outcome in (("ada", nullcontext()), ("nobody", pytest.raises(Definite, match="no user"))):
        async with Client(cluster.router_addresses) as client:
            await cluster.met_by(client)
            with outcome, takes(Limits().try_seconds, HEDGED_SECONDS):
                await read(client, user)


@pytest.mark.parametrize("kind", READS)
@pytest.mark.parametrize("fault", ["is_shedding", "refusing"])
async def test_a_hedge_that_fails_does_not_fail_its_read(
    cluster: Cluster, client: Client, kind: str, fault: str
) -> None:
    set_speeds(cluster, 1)
    for master in cluster.masters[1:]:
        setattr(master, fault, "yes")
    with takes(3):
        await READS[kind](client)


@pytest.mark.parametrize("kind", READS)
async def test_a_long_query_is_not_restarted_and_rarely_hedged(cluster: Cluster, client: Client, kind: str) -> None:
    reads, seconds = 100, 1.0
    set_speeds(cluster, 3, seconds)
    for _ in range(reads):
        with takes(seconds):
            await READS[kind](client)
    hedges = len(cluster.read_deadlines) - reads
    assert hedges <= MAX_SAVED_HEDGES + reads * (HEDGES_PER_READ + seconds / timing.SECONDS_PER_HEDGE)


@pytest.mark.parametrize(("clients", "each"), [(1, 40), (40, 1)])
async def test_hedges_do_not_amplify_an_overload_of_all_masters(cluster: Cluster, clients: int, each: int) -> None:
    cluster.clients = clients
    async with callers(cluster, clients, each):
        await asyncio.sleep(SETTLE_SECONDS)
        received, served = len(cluster.read_deadlines), sum(master.reads for master in cluster.masters)
        assert min(await utilizations(cluster.masters, 10)) > 0.95
        served = sum(master.reads for master in cluster.masters) - served
        assert len(cluster.read_deadlines) - received < 1.1 * served


@pytest.mark.parametrize("kind", READS)
async def test_an_error_names_only_the_masters_that_were_tried(cluster: Cluster, kind: str) -> None:
    set_speeds(cluster, 3)
    async with Client(cluster.router_addresses, limits=Limits(deadline_seconds=0.3)) as client:
        await cluster.met_by(client)
        with pytest.raises(Unreachable) as raised:
            await READS[kind](client)
    assert f"(tried {cluster.masters[0].address}, {cluster.masters[1].address})" in str(raised.value)


# -- a replica never lowers throughput ---------------------------------------------------------------------------------


async def test_replicas_shield_the_voters_only_while_they_keep_up(cluster: Cluster, replicas: list[Master]) -> None:
    async with callers(cluster, 2, 2, pause_seconds=8 * READ_SECONDS):
        await asyncio.sleep(SETTLE_SECONDS)
        assert not any(master.reads for master in cluster.masters)
        async with callers(cluster, 4, 8):
            assert min(await utilizations([*cluster.masters, *replicas])) > 0.9
        assert not any(await utilizations(cluster.masters, spillover.HOLD_SECONDS + SETTLE_SECONDS))


@pytest.mark.parametrize("phase_seconds", [0, 0.01, 0.03, 0.2, 0.77])
async def test_the_first_replica_adds_its_capacity_without_a_dip(
    cluster: Cluster, replicas: list[Master], phase_seconds: float
) -> None:
    for replica in replicas:
        await replica.kill()
    async with callers(cluster, 4, 8):
        await asyncio.sleep(SETTLE_SECONDS + phase_seconds)
        await replicas[0].start()
        of_voters = await utilizations(cluster.masters, 0)
        assert sum(of_voters) > 0.95 * len(of_voters)
        assert min(of_voters) > 0.9
        assert min(await utilizations([*cluster.masters, replicas[0]], 0)) > 0.95


async def test_the_voters_help_the_last_replica(cluster: Cluster, replicas: list[Master]) -> None:
    async with callers(cluster, 4, 8, pause_seconds=32 / (1.2 * CAPACITY)):
        await replicas[1].kill()
        assert sum(await utilizations([*cluster.masters, replicas[0]])) > 1.05


# -- health checks do not amplify load ---------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", READS)
@pytest.mark.parametrize("pause_seconds", [0, 1])
async def test_slow_reads_cause_few_health_checks(cluster: Cluster, kind: str, pause_seconds: float) -> None:
    master, *others = cluster.masters
    for other in others:
        await other.kill()
    master.read_seconds = 0.15
    async with callers(cluster, 10, 1, kind, pause_seconds):
        await asyncio.sleep(SETTLE_SECONDS)
        master.health_checks = master.reads = 0
        await asyncio.sleep(15)
    assert master.health_checks < 0.1 * master.reads


async def after_slow_reads(cluster: Cluster, client: Client) -> None:
    """Teach the client that each of its masters needs most of a second for a read."""
    await cluster.met_by(client)
    for master in cluster.masters:
        master.read_seconds = 0.8
    for _ in range(4):
        await asyncio.gather(*(client.history("bob", only=[address]) for address in client.connected))
    for master in cluster.masters:
        master.read_seconds = 0


@pytest.mark.parametrize("kind", READS)
@pytest.mark.parametrize("deadline_seconds", [1, 10])
async def test_reads_leave_a_slow_master_that_hangs_before_their_deadline(
    cluster: Cluster, kind: str, deadline_seconds: float
) -> None:
    async with Client(cluster.router_addresses, limits=Limits(deadline_seconds)) as client:
        await after_slow_reads(cluster, client)
        cluster.leader.hang()
        with takes(Limits().try_seconds, timing.MAX_PATIENCE_SECONDS):
            await asyncio.gather(*(READS[kind](client) for _ in range(4)))


async def test_callers_that_give_up_early_still_reveal_a_hang(cluster: Cluster, client: Client) -> None:
    await after_slow_reads(cluster, client)
    cluster.leader.hang()
    before = cluster.leader.health_checks
    for _ in range(5):
        with suppress(TimeoutError):
            await asyncio.wait_for(asyncio.gather(*(client.list("ada") for _ in range(20))), 0.5)
        await asyncio.sleep(0.01)
    assert cluster.leader.health_checks > before


@pytest.mark.parametrize("kind", READS)
async def test_slow_reads_long_ago_do_not_delay_a_failover(cluster: Cluster, client: Client, kind: str) -> None:
    await after_slow_reads(cluster, client)
    await asyncio.sleep(10)
    cluster.leader.hang()
    with takes(Limits().try_seconds, 2 * Limits().try_seconds):
        await asyncio.gather(*(READS[kind](client) for _ in range(4)))
