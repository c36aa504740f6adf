"""Behind a NAT, clients outside get public addresses, and clients inside get private ones."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress

import grpc
import pytest
from msgspec.structs import replace

from tests.client.conftest import PATIENT
from tests.client.double import Cluster
from tests.router.support import Router, members, report, running, settings
from tests.waiting import until
from tinysns.client import Client
from tinysns.local.ports import free_ports
from tinysns.router.addresses import Addresses
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.runtime.settings import Member
from tinysns.wire.csce438.sns_pb2 import Reply
from tinysns.wire.v1.router_pb2 import MastersRequest, Message, Response

OUTSIDE = "127.0.2.1"


def public(address: str) -> str:
    return address.replace("127.0.0.", "127.0.1.")


@asynccontextmanager
async def forwarding(outer: str, inner: str, source: str) -> AsyncIterator[None]:
    """Forward connections to `inner`, where they seem to come from `source`."""

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            while data := await reader.read(65536):
                writer.write(data)

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        back, forth = await asyncio.open_connection(*inner.split(":"), local_addr=(source, 0))
        await asyncio.gather(copy(reader, forth), copy(back, writer))

    host, port = outer.split(":")
    with closing(await asyncio.start_server(forward, host, int(port))):  # `async with` would wait for all connections
        yield


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster(routers=0) as cluster:
        await cluster.add_reader()
        yield cluster


@pytest.fixture
async def router(cluster: Cluster) -> AsyncIterator[Router]:
    """A real router on the first host. Nothing listens at the public addresses, as in a NAT without hairpin."""
    private = members([master.address for master in (*cluster.masters, *cluster.readers)], readers=1)
    behind_nat = tuple(replace(m, public=public(m.address).split(":")[0]) for m in private)
    listen = f"127.0.0.11:{free_ports(1)[0]}"
    async with running(members=behind_nat, listen=listen, routers=(listen,)) as router:
        for member in private:
            report(router.routing, member.node)
        yield router


async def ask(router: str, path: str) -> bytes:
    async with open_channel(router) as channel:
        call: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(path)
        return await call(b"", timeout=60)


async def test_clients_outside_get_public_addresses(cluster: Cluster, router: Router) -> None:
    masters, outer = [master.address for master in (*cluster.masters, *cluster.readers)], public(router.address)
    async with AsyncExitStack() as nat:
        for address in (router.address, *masters):
            await nat.enter_async_context(forwarding(public(address), address, OUTSIDE))
        async with Client([outer], limits=PATIENT) as client:
            await client.session().login("ada")
            assert (await client.list("ada")).users == ("ada",)
            report(router.routing, 2, leader=2, term=2)
            await until(lambda: client.route.leader == public(masters[1]))
            assert set(client.route.order) == set(map(public, masters))
            assert (client.route.routers, client.route.readers) == ((outer,), (public(masters[3]),))
            assert client.route.read_from == client.route.spread == client.route.readers
        assert Reply.FromString(await ask(outer, "/csce438.SNSRouter/GetConnectInfo")).msg == f"{outer},{outer}"
        assert Response.FromString(await ask(outer, "/tinysns.v1.Router/GetAvailable")).msg == outer
        with pytest.raises(grpc.aio.AioRpcError, match="there is no user"):  # the gateway uses private addresses
            await ask(outer, "/csce438.SNSService/List")
        async with open_channel(outer) as channel:
            known = await calls.known_masters(channel)(MastersRequest(router=outer), timeout=60)
        assert [m.address for m in known.masters] == list(map(public, masters))


async def test_clients_inside_get_private_addresses(cluster: Cluster, router: Router) -> None:
    async with Client([router.address], limits=PATIENT) as client:  # its host is none of the cluster
        await client.session().login("ada")
        assert client.route.leader == cluster.leader.address
    relay = f"127.0.0.1:{free_ports(1)[0]}"
    async with forwarding(relay, router.address, source="127.0.0.12"):  # a course client on the second host
        found = Response.FromString(await ask(relay, "/tinysns.v1.Router/GetAvailable"))
    assert found.msg == router.address
    assert (await router.stub.GetAvailable(Message(), timeout=60)).msg == public(router.address), "it may be outside"


def test_a_public_address_keeps_the_port_and_can_be_undone() -> None:
    first = Member("h1", 1, "10.0.0.1:3011", "10.0.0.1:3012", "", tls="10.0.0.1:3017", public="2001:db8::1")
    second = Member("h2", 2, "10.0.0.2:3011", "10.0.0.2:3012", "")
    addresses = Addresses(settings(members=(first, second)))
    assert addresses.public(addresses.tls(first.address)) == "[2001:db8::1]:3017"
    assert addresses.plain("[2001:db8::1]:3017") == first.address
    assert [addresses.public(address) for address in (second.address, "")] == [second.address, ""]
