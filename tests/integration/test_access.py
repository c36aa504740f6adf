"""Every method of every port answers exactly the callers that the table CALLERS allows."""

import grpc
import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub
from grpc_reflection.v1alpha.reflection_pb2 import ServerReflectionRequest
from grpc_reflection.v1alpha.reflection_pb2_grpc import ServerReflectionStub

from bench.stub import channel_to
from tests import certificates
from tests.integration.methods import answers, certified
from tests.service.support import fails
from tests.sockets import listening
from tinysns.local.local_cluster import LocalCluster
from tinysns.operators.status import cluster_status
from tinysns.rpc.callers import ANYBODY, CALLERS, HOST
from tinysns.rpc.channels import open_channel
from tinysns.rpc.tls import opener_for_clients
from tinysns.service.v1 import SERVICE
from tinysns.wire.v1 import router_pb2, router_pb2_grpc
from tinysns.wire.v1.sns_pb2 import LoginRequest, TimelineRequest
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

pytestmark = pytest.mark.cluster

ROLES = ("master", "router", "operator")
HEALTH = "/grpc.health.v1.Health/Check"
CLUSTER = {"hosts": 2, "metrics": True}


def expected(served: dict[str, str], role: str = "") -> dict[str, str]:
    """Return the answers that CALLERS gives a caller on this host, with a certificate of this role or without one."""
    return {method: "answered" if CALLERS.get(method) in (ANYBODY, HOST, role) else "refused" for method in served}


async def test_the_tests_cover_every_listening_port(service: LocalCluster) -> None:
    pids = [service.pid("router"), *map(service.pid, service.names), *map(service.master_pid, service.names)]
    for_anybody = {*service.routers, *service.masters.values(), *service.slaves.values()}
    over_tls = {*service.client_routers, *service.client_masters.values()}
    hosts = service.hosts.values()
    inner = {address for host in hosts for address in (host.inner_router, host.inner_master)}
    frames = {host.peers for host in hosts}  # no gRPC: native/node/src/link/tests.rs
    metrics = {address for host in hosts for address in host.metrics.values()}  # no gRPC: runtime/test_scrapes.py
    assert set[str]().union(*map(listening, pids)) == for_anybody | over_tls | inner | frames | metrics


async def test_a_caller_without_a_certificate_gets_only_public_methods(service: LocalCluster) -> None:
    served = set[str]()
    for address in (service.router, service.backup_routers["h2"], service.masters["h1"], service.slaves["h1"]):
        found = await answers(open_channel(address))
        assert found == expected(found)
        served |= found.keys()
    assert served >= CALLERS.keys(), "the table has a method that no port serves"


async def test_a_certificate_gives_no_more_rights_on_client_ports(service: LocalCluster) -> None:
    for callee, address in (("router", service.client_routers[1]), ("master", service.client_masters["h1"])):
        for channel in (
            opener_for_clients(service.ca, callee)(address),
            certified(service, "h2.master", callee)(address),
        ):
            found = await answers(channel)
            assert found == expected(found)
            assert "/tinysns.v1.Sns/Write" in found or callee == "router"


async def test_a_tls_client_is_routed_only_to_tls_ports(service: LocalCluster) -> None:
    async with service.client() as client:
        told = client.route
        assert {*told.order, told.leader} == set(service.client_masters.values())
        assert told.routers == service.client_routers
        status = await cluster_status(service.client_routers[:1], service.ca)
        assert {m.address for m in status.masters} == set(service.client_masters.values())
        assert status.problems() == ()
    plain = await service.route(service.router)
    assert plain is not None
    assert {plain.primary, *plain.backups} == set(service.masters.values())


@pytest.mark.parametrize("role", ROLES)
async def test_a_certificate_gives_the_methods_of_its_role(service: LocalCluster, role: str) -> None:
    inner = {
        "master": [service.hosts["h1"].inner_master],
        "router": [host.inner_router for host in service.hosts.values()],
    }
    for callee, addresses in inner.items():
        for address in addresses:
            found = await answers(certified(service, f"h2.{role}", callee)(address))
            assert found == expected(found, role)


async def test_inner_ports_refuse_callers_without_a_certificate_of_this_cluster(service: LocalCluster) -> None:
    certificates.make(service.folder / "other", "h1.master")
    (service.folder / "other/ca.pem").write_bytes((service.folder / "pki/ca.pem").read_bytes())  # it trusts the cluster
    for callee, address in (("master", service.hosts["h1"].inner_master), ("router", service.hosts["h1"].inner_router)):
        for channel in (open_channel(address), certified(service, "h1.master", callee, "other")(address)):
            async with channel:
                with pytest.raises(grpc.aio.AioRpcError) as refused:
                    await channel.unary_unary(HEALTH)(b"", timeout=60)
                assert refused.value.code() is grpc.StatusCode.UNAVAILABLE


async def test_health_checks_and_reflection_know_all_that_a_port_serves(service: LocalCluster) -> None:
    for address in (service.router, service.masters["h1"], service.slaves["h1"]):
        served = {method[1:].replace("/", ".") for method in await answers(open_channel(address))}
        async with open_channel(address) as channel:
            requests = (ServerReflectionRequest(file_containing_symbol=symbol) for symbol in (*served, "no.Such.One"))
            found = [one async for one in ServerReflectionStub(channel).ServerReflectionInfo(requests)]
            assert [one.HasField("file_descriptor_response") for one in found] == [*len(served) * [True], False]
            health, names = HealthStub(channel), {method.rpartition(".")[0] for method in served}
            for request in (HealthCheckRequest(service=name) for name in names):
                assert (await health.Check(request)).status == HealthCheckResponse.SERVING
                assert (await health.Watch(request).read()).status == HealthCheckResponse.SERVING
            if SERVICE not in names:
                await fails(health.Check(HealthCheckRequest(service=SERVICE)), "NOT_FOUND")


async def test_a_router_names_the_masters_to_a_caller_of_sns(service: LocalCluster) -> None:
    for channel, masters in (
        (channel_to([service.router]), service.masters),
        (opener_for_clients(service.ca, "router")(service.client_routers[1]), service.client_masters),
    ):
        async with channel:
            known = await router_pb2_grpc.RouterStub(channel).GetMasters(router_pb2.MastersRequest(), timeout=60)
            assert sorted(known.addresses) == sorted(masters.values())
            sns = SnsStub(channel)
            for call in (sns.Login(LoginRequest()), sns.Timeline(TimelineRequest()), sns.Write()):
                assert await fails(call, "UNIMPLEMENTED", ",".join(known.addresses)) == ("NOT_A_MASTER", True)


async def test_a_host_cannot_report_for_another_host(service: LocalCluster) -> None:
    state = router_pb2.MasterState(name="h1", incarnation=1 << 40, serving=False)
    async with certified(service, "h2.master", "router")(service.hosts["h1"].inner_router) as channel:
        call = router_pb2_grpc.RouterStub(channel).DualPing()
        await call.write(router_pb2.Message(text=service.masters["h1"], state=state))
        assert await call.code() is grpc.StatusCode.FAILED_PRECONDITION
        assert "h2 sent a report for 'h1'" in await call.details()
