"""A router answers the routing calls of each course interface from its routing table, in that interface's format."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc
import pytest

from tests.direct import plain_channel
from tests.router.support import new_routing, report
from tests.service.support import fails
from tinysns.router import course_routes
from tinysns.router.addresses import Addresses
from tinysns.router.course_routes import CALLS
from tinysns.router.policy import Routing
from tinysns.rpc.call_ends import CallEnds
from tinysns.runtime.settings import MASTER, PROXY
from tinysns.wire.csce438 import coordinator_pb2, sns_pb2
from tinysns.wire.csce438 import router_pb2 as csce438_router_pb2
from tinysns.wire.csce662 import coordinator_pb2 as coordinator662_pb2
from tinysns.wire.hw2 import master_pb2
from tinysns.wire.tsnsr import router_pb2 as tsnsr_pb2
from tinysns.wire.v1 import router_pb2

ROUTERS = ("10.0.0.1:3010", "10.0.0.2:3010", "10.0.0.3:3010")
COORDINATORS = ("csce438.CoordService", "csce662.CoordService")


class Served:
    """A router with so many masters: the second one leads."""

    def __init__(self, channel: grpc.aio.Channel, routing: Routing) -> None:
        self.channel, self.routing = channel, routing

    async def ask(self, path: str, raw: bytes = b"") -> bytes:
        return await self.channel.unary_unary(path)(raw, timeout=60)


@asynccontextmanager
async def served(masters: int = 3, to: str = PROXY, listen: str = ROUTERS[1]) -> AsyncIterator[Served]:
    routing = new_routing(3, listen=listen, routers=ROUTERS, course_clients=to)
    for rank in range(1, masters + 1):
        report(routing, rank, leader=2)
    server = grpc.aio.server(interceptors=[CallEnds()])
    server.add_generic_rpc_handlers([*course_routes.handlers(routing, Addresses(routing.settings))])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with plain_channel(f"127.0.0.1:{port}") as channel:
        yield Served(channel, routing)
    await server.stop(0)


@pytest.mark.parametrize(
    ("to", "first", "second"),
    [(PROXY, "10.0.0.2:3010", "10.0.0.3:3010"), (MASTER, "10.0.0.2:3011", "10.0.0.1:3011")],
)
async def test_every_family_is_sent_to_the_same_server(to: str, first: str, second: str) -> None:
    async with served(to=to) as router:
        found = tsnsr_pb2.Response.FromString(await router.ask("/tsnsr.snsRoute/GetAvailable"))
        assert (found.result, found.msg) == (tsnsr_pb2.Response.SUCCESS, first)
        both = sns_pb2.Reply.FromString(await router.ask("/csce438.SNSRouter/GetConnectInfo"))
        assert both.msg == f"{first},{second}"
        reply = master_pb2.ConnectionReply.FromString(await router.ask("/hw2.MasterServer/ConnectionPoint"))
        assert reply.location == first
        for service in COORDINATORS:
            raw = await router.ask(f"/{service}/GetServer", coordinator_pb2.ID(id=7).SerializeToString())
            server = coordinator_pb2.ServerInfo.FromString(raw)
            assert (f"{server.hostname}:{server.port}", server.serverID, server.type) == (first, 1, "master")


async def test_the_content_of_a_routing_request_is_ignored() -> None:
    async with served() as router:
        for request in (b"", b"\xff\xff", b"\x0a\x03ann"):
            assert await router.ask("/csce438.SNSRouter/GetConnectInfo", request)


async def test_the_next_endpoint_after_the_last_router_is_the_first_one() -> None:
    async with served(listen=ROUTERS[-1]) as router:
        both = sns_pb2.Reply.FromString(await router.ask("/csce438.SNSRouter/GetConnectInfo"))
        assert both.msg == f"{ROUTERS[-1]},{ROUTERS[0]}"


async def test_the_only_endpoint_is_given_twice() -> None:
    async with served(masters=1, to=MASTER) as router:
        both = sns_pb2.Reply.FromString(await router.ask("/csce438.SNSRouter/GetConnectInfo"))
        assert both.msg == "10.0.0.1:3011,10.0.0.1:3011"


@pytest.mark.parametrize("to", [PROXY, MASTER])
async def test_a_routing_call_fails_before_the_first_master_has_reported(to: str) -> None:
    async with served(masters=0, to=to) as router:
        found = tsnsr_pb2.Response.FromString(await router.ask("/tsnsr.snsRoute/GetAvailable"))
        assert (found.result, found.msg) == (tsnsr_pb2.Response.FAILURE, "")
        assert await fails(
            router.channel.unary_unary("/csce438.CoordService/GetServer")(b"", timeout=60),
            "UNAVAILABLE",
            "no master has reported yet",
        ) == ("NO_MASTER", True)


async def test_without_a_master_that_is_connected_a_client_waits_at_the_proxy() -> None:
    async with served(masters=1) as router:
        router.routing.table.ended("10.0.0.1:3011", 1)
        found = tsnsr_pb2.Response.FromString(await router.ask("/tsnsr.snsRoute/GetAvailable"))
        assert found.msg == ROUTERS[1]


@pytest.mark.parametrize(
    ("address", "result"),
    [("10.0.0.3:3011", tsnsr_pb2.Response.SUCCESS), ("10.0.0.9:3011", tsnsr_pb2.Response.FAILURE)],
)
async def test_a_server_that_reports_itself_is_answered_and_changes_nothing(address: str, result: int) -> None:
    async with served(masters=0) as router:
        raw = tsnsr_pb2.Message(text=address).SerializeToString()
        added = tsnsr_pb2.Response.FromString(await router.ask("/tsnsr.snsRoute/AddMaster", raw))
        assert (added.result, added.msg) == (result, address)
        assert router.routing.table.known() == ()


@pytest.mark.parametrize("service", COORDINATORS)
async def test_a_heartbeat_is_answered_and_changes_nothing(service: str) -> None:
    async with served(masters=0) as router:
        for hostname, port, status in (("10.0.0.3", "3011", True), ("", "", True), ("10.0.0.9", "3011", False)):
            server = coordinator_pb2.ServerInfo(serverID=1, hostname=hostname, port=port, type="master")
            raw = await router.ask(f"/{service}/Heartbeat", server.SerializeToString())
            assert coordinator_pb2.Confirmation.FromString(raw).status is status
        assert router.routing.table.known() == ()


@pytest.mark.parametrize(
    ("path", "raw", "reason"),
    [
        ("/tsnsr.snsRoute/AddMaster", tsnsr_pb2.Message(text="3011").SerializeToString(), "BAD_ADDRESS"),
        ("/tsnsr.snsRoute/AddMaster", b"\xff\xff", "BROKEN_MESSAGE"),
        (
            "/csce438.CoordService/Heartbeat",
            coordinator_pb2.ServerInfo(hostname="localhost", port="3011").SerializeToString(),
            "BAD_ADDRESS",
        ),
    ],
)
async def test_a_report_without_an_address_is_refused_with_a_reason(path: str, raw: bytes, reason: str) -> None:
    async with served() as router:
        assert await fails(router.channel.unary_unary(path)(raw, timeout=60), "INVALID_ARGUMENT") == (reason, True)


async def test_a_ping_stream_gets_the_leader_and_its_reports_are_ignored() -> None:
    """Also what a master reports to routers: a wrong leader, and the death of all others."""
    async with served() as router:
        before = router.routing.table.known()
        call = router.channel.stream_stream("/tsnsr.snsRoute/DualPing")(timeout=60)
        lie = router_pb2.Message(text="10.0.0.3:3011", state=router_pb2.MasterState(name="h3", incarnation=9, term=9))
        lie.state.leader = "10.0.0.3:3011"
        for name in ("h1", "h2"):
            lie.state.lost_peers.add(name=name, incarnation=9)
        for _ in range(2):
            await call.write(lie.SerializeToString())
            assert tsnsr_pb2.Message.FromString(await call.read()).text == "10.0.0.2:3011"
        await call.done_writing()
        assert await call.read() is grpc.aio.EOF
        assert router.routing.table.known() == before


async def test_a_ping_stream_of_a_stranger_is_refused_with_a_reason() -> None:
    async with served() as router:
        call = router.channel.stream_stream("/tsnsr.snsRoute/DualPing")(timeout=60)
        await call.write(tsnsr_pb2.Message(text="10.0.0.9:3011").SerializeToString())
        assert (await fails(call, "FAILED_PRECONDITION"))[0] == "FOREIGN_MASTER"


def test_the_table_has_all_calls_of_the_proto_files() -> None:
    files = (tsnsr_pb2, csce438_router_pb2, coordinator_pb2, coordinator662_pb2, master_pb2)
    services = [service for file in files for service in file.DESCRIPTOR.services_by_name.values()]
    served = {(service, method) for service in CALLS for method in CALLS[service]}
    assert served == {(service.full_name, method.name) for service in services for method in service.methods}
