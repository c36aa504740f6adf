"""A client uses the first router that answers, then follows the route with the newest term."""

import asyncio
from contextlib import aclosing, closing, suppress

import pytest

from tests.client.double import NOWHERE, Cluster
from tests.client.virtual_time import takes
from tests.waiting import until
from tinysns.client import Client, Limits, Unreachable
from tinysns.client._links import timing
from tinysns.client.low_level import timeline_batches
from tinysns.domain import pace
from tinysns.domain.addresses import BadAddress
from tinysns.domain.pace import ROUTER_HEARTBEAT_SECONDS

IMPATIENT = Limits(connect_seconds=5.0)


@pytest.mark.parametrize(("how", "seconds"), [("kill", 0), ("hang", timing.NEXT_ROUTER_SECONDS)])
async def test_a_new_client_does_not_wait_for_a_router_that_is_down(how: str, seconds: float) -> None:
    async with Cluster(routers=3) as cluster:
        if how == "kill":
            await cluster.routers[0].kill()
        else:
            cluster.routers[0].hang()
        with takes(seconds):
            async with Client(cluster.router_addresses) as client:
                assert client.route.leader == cluster.leader.address


async def test_one_router_is_asked_while_it_answers() -> None:
    async with Cluster(routers=3) as cluster:
        for _ in range(20):
            async with Client(cluster.router_addresses):
                pass
        assert [router.asked for router in cluster.routers] == [20, 0, 0]


async def test_a_router_that_is_far_away_or_busy_is_waited_for() -> None:
    async with Cluster() as cluster:
        cluster.routers[0].answer_seconds = 1.5 * timing.ROUTER_ANSWER_SECONDS
        async with Client(cluster.router_addresses) as client:
            assert client.route.leader == cluster.leader.address


async def test_a_router_that_knows_no_master_is_passed_over() -> None:
    async with Cluster(routers=2) as cluster:
        cluster.routers[0].empty = True
        async with Client(cluster.router_addresses) as client:
            assert client.route.leader == cluster.leader.address


async def test_a_master_that_no_route_names_is_tried_when_all_others_are_lost() -> None:
    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        unnamed = cluster.masters.pop()
        cluster.tell_routers()
        await until(lambda: unnamed.address not in client.route.order)
        await asyncio.gather(*(master.kill() for master in (*cluster.masters, unnamed)))
        await until(lambda: not client.connected)
        writing = asyncio.ensure_future(client.session().login("ada"))
        await unnamed.start()
        await writing
        assert client.connected == (unnamed.address,)
        await unnamed.kill()


async def test_a_router_that_hangs_is_left_for_another() -> None:
    async with Cluster(routers=2) as cluster, Client(cluster.router_addresses[:1]):
        cluster.routers[0].hang()
        with takes(2 * pace.ROUTER_HEARTBEAT_SECONDS + timing.ROUTER_ANSWER_SECONDS):
            await until(lambda: cluster.routers[1].stays)


async def test_a_client_outlives_all_routers_that_it_has_known() -> None:
    async with Cluster(routers=3) as cluster:
        first, second, third = cluster.routers
        cluster.routers = [first]
        async with Client(cluster.router_addresses) as client:
            for old, new in ((first, second), (second, third)):
                cluster.routers = [old, new]
                cluster.tell_routers()
                await until(lambda: list(client.route.routers) == cluster.router_addresses)
                cluster.routers = [new]
                await old.kill()
                await until(lambda: list(client.route.routers) == cluster.router_addresses)


async def test_a_router_to_which_no_master_reports_is_left() -> None:
    async with Cluster(routers=2) as cluster, Client(cluster.router_addresses[:1]) as client:
        await cluster.met_by(client)
        cluster.routers[0].is_deserted = True
        cluster.elect()
        with takes(timing.LEADERLESS_SECONDS, timing.LEADERLESS_SECONDS + ROUTER_HEARTBEAT_SECONDS):
            await until(lambda: client.route.term == 2)


async def test_a_new_client_does_not_wait_at_a_router_that_knows_no_leader() -> None:
    async with Cluster(routers=3) as cluster:
        cluster.routers[0].is_cut_off = cluster.routers[1].is_cut_off = True
        async with Client(cluster.router_addresses[:1]) as client:
            with takes(0):
                await until(lambda: client.route.leader == cluster.leader.address)


async def test_a_new_client_tries_each_router_only_once_while_none_knows_a_leader() -> None:
    async with Cluster(routers=3) as cluster:
        for router in cluster.routers:
            router.is_cut_off = True
        async with Client(cluster.router_addresses[:1]):
            await asyncio.sleep(timing.LEADERLESS_SECONDS)
            assert sum(len(router.stays) for router in cluster.routers) == 4


async def test_a_router_that_lags_behind_is_left_for_one_that_does_not() -> None:
    async with Cluster(routers=2) as cluster, Client(cluster.router_addresses) as client:
        first, second = cluster.routers
        cluster.elect()
        await _route_has(client, 2)
        first.term = 1
        cluster.elect()
        await _route_has(client, 3)
        assert second.stays


async def test_a_lower_term_is_accepted_after_a_while_without_a_higher_one() -> None:
    async with Cluster(routers=2) as cluster:
        cluster.term = 70
        async with Client(cluster.router_addresses) as client:
            await _route_has(client, 70)
            cluster.term = 1  # founded again
            cluster.elect()
            with takes(timing.LOWER_TERM_SECONDS, timing.LOWER_TERM_SECONDS + 1.5 * timing.ROUTER_PAUSES_SECONDS[1]):
                await _route_has(client, 2)
            assert all(len(router.stays) > 2 for router in cluster.routers), "it has looked for a higher term"
            assert client.route.leader == cluster.leader.address


async def test_under_balanced_all_calls_stay_with_the_primary_while_it_serves(cluster: Cluster) -> None:
    leader, primary, other = cluster.masters
    cluster.primary = primary
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        session = client.session()
        await session.login("ada")
        assert session._writes.master == primary.address
        async with aclosing(timeline_batches(client, "ada", heartbeat_ms=200)) as batches:
            await anext(batches)
            cluster.primary = other  # the router would send a new client there
            cluster.tell_routers()
            await _route_has(client, 1, other.address)
            await session.login("ada")
            await anext(batches)
        assert session._writes.master == primary.address
        assert primary.timelines == 1
        await until(lambda: cluster.routers[0].stays == [primary.address])
        await primary.kill()
        await session.login("ada")
        assert session._writes.master in (leader.address, other.address)


@pytest.mark.real_grpc
@pytest.mark.seconds
async def test_the_error_names_the_problem_with_the_routers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(timing, "ROUTER_ANSWER_SECONDS", 3600.0)  # a later question may not overwrite what is known

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):  # the end of the server waits for its connections
            writer.write(b"SSH-2.0-OpenSSH_9.2\r\n")
            await reader.read()

    async with Cluster(routers=2) as cluster, await asyncio.start_server(greet, "127.0.0.1", 0) as other:
        master = cluster.masters[0].address
        empty, hung = cluster.routers
        empty.empty = True
        hung.hang()
        wrong = {
            master: f"no router answers (tried {master}: another kind of server listens there",
            f"127.0.0.1:{other.sockets[0].getsockname()[1]}": "check the port",
            NOWHERE: f"no router answers (tried {NOWHERE}: nothing listens there",
            empty.address: "no router knows a master, is the service running",
            hung.address: "no answer in time",
        }
        said = await asyncio.gather(*map(_enter, wrong), return_exceptions=True)
        assert [type(error) for error in said] == [Unreachable] * len(wrong)
        for error, sentence in zip(said, wrong.values(), strict=True):
            assert sentence in str(error)


@pytest.mark.parametrize("address", ["h1", "10.0.0.1", "", "http://10.0.0.1:3010"])
def test_an_invalid_address_is_refused_at_once(address: str) -> None:
    async def make() -> None:
        Client([address])

    with pytest.raises(BadAddress, match=r"like 10\.0\.0\.1:3010"):
        asyncio.run(make())


async def test_use_before_connecting_names_the_remedy(cluster: Cluster) -> None:
    never, left = Client(cluster.router_addresses), Client(cluster.router_addresses)
    async with left:
        pass
    for client in (never, left):
        with pytest.raises(RuntimeError, match="is not connected; use: async with"):
            await client.session().login("ada")
        for call in (client.list("ada"), client.history("ada"), anext(client.timeline("ada"))):
            with pytest.raises(RuntimeError, match="is not connected; use: async with"):
                await call


async def test_a_session_can_be_created_before_the_context(cluster: Cluster) -> None:
    client = Client(cluster.router_addresses)
    session = client.session()
    async with client:
        await session.login("ada")
        assert (await client.list("ada")).users == ("ada",)


async def _enter(router: str) -> None:
    async with Client([router], limits=IMPATIENT):
        pass


async def _route_has(client: Client, term: int, primary: str = "") -> None:
    await until(lambda: client.route.term == term and primary in ("", client.route.primary))
