"""A client keeps two links, finds others when it needs them, and leaves only masters that have stopped."""

import asyncio
from contextlib import AsyncExitStack, aclosing, suppress

import pytest

from tests.client.double import Cluster
from tests.client.virtual_time import takes
from tests.waiting import until
from tinysns.client import Client, Limits, Session
from tinysns.client._links import timing
from tinysns.client._links.retry import Backoff, turn_in_crowd
from tinysns.client.low_level import timeline_batches
from tinysns.domain import pace
from tinysns.domain.writes import Follow, Login, Post


def broken_relations(limits: Limits) -> list[str]:
    """Return the relations between the durations that do not hold with these limits."""
    relations = {
        "a call outlasts the health check of a silent master, and reaches the next one": (
            limits.try_seconds + timing.MAX_ANSWER_SECONDS < limits.deadline_seconds
        ),
        "the longest try of a write ends before its deadline": (limits.deadline_seconds > timing.MAX_ANSWER_SECONDS),
        "a timeline leaves a silent master before its client reports a wait": (
            2 * pace.MASTER_HEARTBEAT_SECONDS + limits.try_seconds < limits.notice_seconds
        ),
        "a new client can ask a slow router twice": limits.connect_seconds >= 3 * timing.ROUTER_ANSWER_SECONDS,
        "a lower term is accepted only after all routers were asked again": (
            2 * timing.ROUTER_PAUSES_SECONDS[1] + timing.ROUTER_ANSWER_SECONDS < timing.LOWER_TERM_SECONDS
        ),
        "a link outlasts the pauses of the call that needed it": timing.CALL_PAUSES_SECONDS[1]
        < timing.IDLE_LINK_SECONDS,
    }
    return [relation for relation, holds in relations.items() if not holds]


def test_the_durations_fit_the_default_limits() -> None:
    assert broken_relations(Limits()) == []
    assert broken_relations(Limits(deadline_seconds=1.0))


def test_pauses_and_timeouts_double_until_an_answer() -> None:
    backoff = Backoff((0.05, 2.0))
    for _ in range(2):
        for usual, factor in zip((0.05, 0.1, 0.2, 0.4, 0.8, 1.6, 2.0, 2.0), (1, 2, 4, 8, 16, 16, 16, 16), strict=True):
            assert backoff.timeout_factor == factor
            assert 0.5 * usual <= backoff.failed() <= 1.5 * usual
        backoff.succeeded()


@pytest.mark.parametrize("clients", [100, 1_000])
def test_a_crowd_that_fails_for_long_stays_within_its_budget_of_retries(clients: int) -> None:
    backoff = Backoff(timing.CALL_PAUSES_SECONDS)
    pauses = [backoff.failed(pace.crowd_seconds(clients)) for _ in range(1_000)][20:]
    assert len(set(pauses)) == len(pauses), "clients do not retry in step"
    assert clients * len(pauses) / sum(pauses) < 1.1 * pace.CLIENTS_PER_SECOND


@pytest.mark.parametrize("servers", [1, 4, 12])
@pytest.mark.parametrize("clients", [12, 48, 600, 12_000])
def test_all_servers_together_stay_within_the_budget_of_heartbeats(clients: int, servers: int) -> None:
    seconds = pace.heartbeat_seconds(clients // servers, clients, pace.MASTER_HEARTBEAT_SECONDS, now=0.0)
    is_capped = pace.crowd_seconds(clients) == pace.MAX_CROWD_SECONDS
    assert clients / seconds <= pace.CLIENTS_PER_SECOND * (servers if is_capped else 1)


def test_only_a_crowd_delays_work_that_can_wait() -> None:
    assert turn_in_crowd(pace.crowd_seconds(pace.FEW_CLIENTS)) == 0
    assert 5 <= turn_in_crowd(pace.crowd_seconds(1_000)) <= 20


async def test_a_client_connects_to_the_leader_and_the_next_in_line(cluster: Cluster, client: Client) -> None:
    first, second, third = (master.address for master in cluster.masters)
    assert client.connected == (first, second)
    await cluster.masters[1].kill()
    await until(lambda: client.connected == (first, third))


async def test_the_links_of_a_crowd_go_to_all_pairs_of_masters(cluster: Cluster) -> None:
    cluster.clients, cluster.spread = 1_000, cluster.masters
    async with AsyncExitStack() as stack:
        clients = [await stack.enter_async_context(Client(cluster.router_addresses)) for _ in range(50)]
        await until(lambda: all(len(client.connected) == 2 for client in clients))
        assert len({client.connected for client in clients}) == 3


async def test_a_call_that_both_links_refuse_finds_a_third_master(cluster: Cluster, session: Session) -> None:
    for master in cluster.masters[:2]:
        master.refusing = "no contact with a leader"
    await session.post("ada", ["1"])
    assert session._writes.master == cluster.masters[2].address


async def test_a_crowd_without_any_link_does_not_wait_for_its_turn(cluster: Cluster) -> None:
    cluster.clients = 1_000
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        await asyncio.gather(*(master.kill() for master in cluster.masters if master.address in client.connected))
        with takes(0):
            await client.session().login("ada")


@pytest.mark.parametrize("is_needed", [False, True])
async def test_no_link_opens_during_a_failover_unless_work_needs_it(
    cluster: Cluster, client: Client, is_needed: bool
) -> None:
    first, spare, _ = cluster.masters
    await first.kill()
    await first.start()
    await until(lambda: client.connected == (spare.address,))
    if is_needed:
        await spare.kill()
        with takes(0):
            await client.session().login("ada")
    else:
        with takes(pace.FAILOVER_SECONDS):
            await until(lambda: len(client.connected) == 2)


async def test_a_third_link_is_closed_when_it_is_idle(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"))
    usual = client.connected
    assert await client.history("ada", only=[cluster.masters[2].address]) == []
    assert cluster.masters[2].timelines == 1
    assert client.connected == (*usual, cluster.masters[2].address)
    with takes(timing.IDLE_LINK_SECONDS, 2 * timing.IDLE_LINK_SECONDS):  # the client looks once in that time
        await until(lambda: client.connected == usual)


async def test_all_timelines_of_a_client_share_one_stream_and_its_heartbeats(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"))
    async with AsyncExitStack() as stack:
        for _ in range(20):
            batches = await stack.enter_async_context(aclosing(timeline_batches(client, "ada", heartbeat_ms=1)))
            assert await anext(batches) == []
        assert [len(master.services.timelines.beating) for master in cluster.masters] == [1, 0, 0]
    await until(lambda: not cluster.leader.services.timelines.beating)


async def test_an_idle_timeline_yields_empty_batches(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"))
    async with aclosing(timeline_batches(client, "ada", heartbeat_ms=20)) as batches:
        assert [await anext(batches) for _ in range(5)] == [[]] * 5


async def test_an_idle_timeline_leaves_a_master_that_hangs(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"), Post("ada", ("before",)))
    async with aclosing(client.timeline("bob")) as posts:
        assert (await anext(posts)).text == "before"
        cluster.leader.hang()
        cluster.write(Post("ada", ("after",)))
        with takes(2 * pace.MASTER_HEARTBEAT_SECONDS + Limits().try_seconds):
            assert (await anext(posts)).text == "after"


async def test_a_client_that_was_stopped_does_not_blame_its_master(cluster: Cluster) -> None:
    cluster.write(Login("ada"))
    async with (
        Client(cluster.router_addresses) as client,
        aclosing(timeline_batches(client, "ada", heartbeat_ms=20)) as batches,
    ):
        await anext(batches)
        (link,) = (link for link in client._pool.connected() if link.timelines)
        link.check_health()
        for _ in range(3):  # until the question is on its way
            await asyncio.sleep(0)
        asyncio.get_running_loop().pause(60)
        await link._watchdog.health_checked()
        assert link.ready
        assert not link.problem


async def test_a_lost_link_is_no_cancellation_for_a_task_that_has_handled_one(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"))

    async def read() -> tuple[str, ...]:
        asyncio.current_task().cancel()  # like a TaskGroup of Python 3.11, this leaves `cancelling()` above 0
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0)
        cluster.leader.hang()
        return (await client.list("ada")).users

    assert await asyncio.create_task(read()) == ("ada",)


@pytest.mark.parametrize("turns", range(3))
async def test_a_client_works_after_a_cancelled_connect(cluster: Cluster, turns: int) -> None:
    async with AsyncExitStack() as stack:
        client = Client(cluster.router_addresses)
        stack.push_async_callback(client.close)
        connecting = asyncio.create_task(client.connect())
        while not client._pool.links:  # noqa: ASYNC110  # `until` would miss this turn of the loop
            await asyncio.sleep(0)
        for _ in range(turns):
            await asyncio.sleep(0)
        connecting.cancel()
        await asyncio.gather(connecting, return_exceptions=True)
        await client.connect()
        await until(lambda: cluster.leader.address in client.connected)
        await client.session().login("ada")
