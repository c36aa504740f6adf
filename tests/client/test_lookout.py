"""In a crowd, a second router reports the loss of the first one's host. The routers are real."""

from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack

import pytest

from tests.client.double import NOWHERE, Cluster
from tests.client.virtual_time import takes
from tests.router.support import Router, free_address, report, running
from tests.waiting import until
from tinysns.client import Client
from tinysns.domain import pace
from tinysns.router.policy import Routing
from tinysns.wire.v1.router_pb2 import RouteRequest


@pytest.fixture
async def routers(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[list[Router]]:
    """The routers of h1, h2 and h3, in a crowd. They also name one that no client can reach. h1 leads."""
    monkeypatch.setattr(Routing, "clients", pace.FEW_CLIENTS + 1)
    masters = [master.address for master in cluster.masters]
    addresses = [free_address() for _ in masters]
    async with AsyncExitStack() as stack:
        routers = [
            await stack.enter_async_context(running(masters, name=f"h{n}", listen=own, routers=(*addresses, NOWHERE)))
            for n, own in enumerate(addresses, 1)
        ]
        for router in routers:
            for rank in (1, 2, 3):
                report(router.routing, rank)
        yield routers


def watched(routers: Sequence[Router]) -> list[Router]:
    return [router for router in routers if router.routing._watching]


def lose(router: Router, lost_rank: int, leader: int, term: int) -> None:
    for rank in {1, 2, 3} - {lost_rank}:
        report(router.routing, rank, leader=leader, term=term, lost=f"h{lost_rank}")


async def test_a_client_changes_to_the_router_that_reports_the_loss(cluster: Cluster, routers: list[Router]) -> None:
    first, *others = routers
    async with Client(first.address) as client:
        await client.session().login("ada")
        await until(lambda: watched(others))
        (second,) = watched(others)
        lose(second, 1, leader=2, term=2)
        with takes(0, pace.FAILOVER_SECONDS):
            await until(lambda: client.route.dead == (cluster.masters[0].address,))
        await until(lambda: not watched([first]))
        report(second.routing, 3, leader=3, term=3)
        await until(lambda: client.route.term == 3)
    await until(lambda: not watched(routers))


async def test_a_lookout_whose_host_is_lost_is_replaced(routers: list[Router]) -> None:
    first, *others = routers
    async with Client(first.address) as client:
        await client.session().login("ada")
        await until(lambda: watched(others))
        (second,) = watched(others)
        lose(first, routers.index(second) + 1, leader=1, term=1)
        others.remove(second)
        await until(lambda: watched(routers) == [first, *others])


async def test_a_few_clients_need_a_lookout_only_while_their_routers_host_leads(
    routers: list[Router], monkeypatch: pytest.MonkeyPatch
) -> None:
    async with Client(routers[0].address) as client:
        await client.session().login("ada")
        await until(lambda: len(watched(routers)) == 2)
        monkeypatch.setattr(Routing, "clients", pace.FEW_CLIENTS)
        report(routers[0].routing, 2, leader=2, term=2)
        await until(lambda: watched(routers) == routers[:1])
        report(routers[0].routing, 1, leader=1, term=3)
        await until(lambda: len(watched(routers)) == 2)


async def test_a_lookout_sends_no_other_changes(cluster: Cluster, routers: list[Router]) -> None:
    router, master = routers[1], cluster.masters[0].address
    call = router.stub.Watch(RouteRequest(only_loss_of=master))
    assert (await call.read()).local_master == cluster.masters[1].address
    ordinary = router.stub.Watch(RouteRequest())
    await ordinary.read()
    report(router.routing, 1, term=2)
    assert (await ordinary.read()).term == 2
    lose(router, 1, leader=2, term=3)
    assert (await call.read()).dead == [master]
