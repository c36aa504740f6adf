"""While the router is dead, new clients use the backup routers, and connected clients are unaffected."""

import asyncio
import socket
from collections.abc import Callable, Iterable

import pytest

from tests.direct import plain_channel
from tests.integration.traffic import Traffic
from tinysns.client import Client
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators.status import cluster_status
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc

pytestmark = pytest.mark.cluster


async def everybody_names(service: LocalCluster, routers: Iterable[str], leader: str) -> None:
    """Returns once these routers send clients to this leader first."""

    async def agreed() -> bool:
        routes = await asyncio.gather(*(service.route(router) for router in routers))
        return all(r is not None and r.primary == r.leader == service.masters[leader] for r in routes)

    await until(agreed, f"the routers {', '.join(routers)} send clients to {leader}")


async def test_all_routers_give_the_same_route_and_know_each_other(service: LocalCluster) -> None:
    async def agreed() -> bool:
        routes = [await service.route(router) for router in service.routers]
        for route in filter(None, routes):
            route.ClearField("local_master")  # each router names the master on its own host
        return all(r is not None and r == routes[0] and tuple(r.routers) == service.routers for r in routes)

    await until(agreed, "every router has heard the same")  # one hears news at once, the others a moment later


async def test_backup_routers_admit_new_clients_and_connected_ones_are_unaffected(
    service: LocalCluster,
) -> None:
    async with Traffic(service) as traffic:
        await traffic.goes_on()
        service.kill("router")
        async with service.client() as newcomer:  # one that knows all routers
            assert traffic.author in (await newcomer.list(traffic.follower)).following
        for backup_router in service.backup_routers.values():  # and some that know only one
            async with Client([backup_router]) as newcomer:
                assert newcomer.route.routers == service.routers
                await newcomer.session().login("carl")
        await traffic.goes_on()


async def test_backup_routers_alone_follow_a_failover(service: LocalCluster) -> None:
    leader = await service.leader()
    backup_routers = service.backup_routers.values()
    await everybody_names(service, backup_routers, leader)
    service.kill("router")
    service.kill_master(leader)
    new_leader = await service.leader()
    await everybody_names(service, backup_routers, new_leader)
    service.revive("router")
    await everybody_names(service, service.routers, new_leader)


async def test_a_course_client_may_take_a_backup_router_for_the_server(service: LocalCluster) -> None:
    service.kill("router")
    for backup_router in service.backup_routers.values():
        async with plain_channel(backup_router) as channel:
            reply = await sns_pb2_grpc.SNSServiceStub(channel).Login(sns_pb2.Request(username="dora"), timeout=60)
            assert reply.msg in ("Login Successful!", "Welcome Back dora")


async def test_status_needs_one_router_to_find_all(service: LocalCluster) -> None:
    status = await cluster_status([service.backup_routers["h3"]])
    assert [r.address for r in status.routers] == [service.router]
    assert {d.name: d.address for d in status.backup_routers} == service.backup_routers
    service.kill("router")
    status = await cluster_status([service.backup_routers["h3"]])
    assert f"the router {service.router} does not answer: nothing listens there" in status.problems()
    assert not [d for d in status.backup_routers if d.unreachable]


async def test_a_taken_port_is_reported_once_and_does_not_affect_the_master(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service(3)
    host, _, port = service.backup_routers["h2"].rpartition(":")
    taken = socket.create_server((host, int(port)))
    with taken:
        service.start()
        await service.leader()
        log = service.folder / "h2.log"

        async def said() -> bool:
            return "there is no backup router on this host" in log.read_text()

        await until(said, "the slave says that the port is taken")
        service.kill_master("h2")
        await service.leader()  # its master is watched and replaced all the same
    await service.ready()
    assert log.read_text().count("there is no backup router on this host: cannot listen on") == 1
