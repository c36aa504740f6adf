"""Routers register in a real ZooKeeper, where course clients of 2026 find them."""

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

from tests.integration.course_clients import EDITION2026
from tests.integration.course_scenarios import users
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.local.ports import free_ports
from tinysns.router.zookeeper import ZooKeeperNodes

pytestmark = [pytest.mark.cluster, pytest.mark.minutes]

PARENT = "/services/TinySNS-service"
OURS, THEIRS = "192.0.2.1:3010", "192.0.2.2:3010"  # only the content of nodes
JAVA = ("java", "-XX:TieredStopAtLevel=1", "-Xmx128m", "-cp", "/usr/share/java/zookeeper.jar")


@contextmanager
def zookeeper(folder: Path, port: int) -> Iterator[KazooClient]:
    """Start Debian's server without any data, and connect to it."""
    folder.mkdir()
    settings = f"dataDir={folder}\nclientPortAddress=127.0.0.1\nclientPort={port}\nadmin.enableServer=false\n"
    (folder / "zoo.cfg").write_text(f"{settings}tickTime=500\n")
    server = (*JAVA, "org.apache.zookeeper.server.ZooKeeperServerMain", folder / "zoo.cfg")
    client = KazooClient(f"127.0.0.1:{port}", connection_retry={"max_tries": -1, "max_delay": 0.5})
    with subprocess.Popen(("setpriv", "--pdeathsig", "KILL", *server)) as process:
        try:
            client.start(120)
            yield client
        finally:
            client.stop()
            client.close()
            process.kill()


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[KazooClient, int]]:
    """A client of a server for several tests, and its port."""
    (port,) = free_ports(1)
    with zookeeper(tmp_path_factory.mktemp("zookeeper") / "data", port) as client:
        yield client, port


@asynccontextmanager
async def router(port: int, address: str) -> AsyncIterator[None]:
    nodes = ZooKeeperNodes(f"127.0.0.1:{port}", 1, address)
    try:
        yield
    finally:
        await asyncio.to_thread(nodes.remove)


@asynccontextmanager
async def relay(port: int, connections: list[asyncio.StreamWriter]) -> AsyncIterator[int]:
    """Forward connections to this port, and list them."""

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)
        writer.close()

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.append(writer)
        from_server, to_server = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(copy(reader, to_server), copy(from_server, writer))

    with closing(await asyncio.start_server(forward, "127.0.0.1")) as server:
        yield server.sockets[0].getsockname()[1]


async def registered(client: KazooClient, addresses: Mapping[int, str]) -> None:
    """Wait until exactly these routers are registered. `addresses`: by the number of the router."""
    expected = {f"{group}_{n}": address for n, address in addresses.items() for group in (1, 2, 3)}

    def matches() -> bool:
        try:
            return expected == {n: client.get(f"{PARENT}/{n}")[0].decode() for n in client.get_children(PARENT)}
        except KazooException:
            return False

    await until(lambda: asyncio.to_thread(matches), f"ZooKeeper has {expected}")


async def unregistered(client: KazooClient) -> None:
    """Wait until the nodes of an earlier test are gone."""
    client.ensure_path(PARENT)
    await registered(client, {})


def owner(client: KazooClient, node: str) -> int:
    return client.get(f"{PARENT}/{node}")[1].ephemeralOwner


async def test_zookeeper_lists_backup_routers_only_while_the_router_is_absent(
    make_service: Callable[..., LocalCluster], tmp_path: Path
) -> None:
    (port,) = free_ports(1)
    cluster = make_service(settings={"router": {"zookeeper": f"127.0.0.1:{port}"}})
    cluster.start()
    await cluster.ready()  # without ZooKeeper

    async def serve(client: KazooClient, *numbers: int) -> None:
        await registered(client, {n: cluster.routers[n - 1] for n in numbers})
        for n in numbers:
            async with users(EDITION2026, cluster.routers[n - 1], "ann") as (ann,):
                assert await ann.login() == "Connection Successful"

    with zookeeper(tmp_path / "first", port) as client:
        await serve(client, 1)
        cluster.kill("router")
        await serve(client, 2, 3)
        cluster.stop_slave("h3")
        await serve(client, 2)
        cluster.revive("router")
        await serve(client, 1)
    with zookeeper(tmp_path / "second", port) as client:  # it rejects the sessions of the first one
        await serve(client, 1)


async def test_a_router_takes_over_the_nodes_of_its_killed_incarnation(shared: tuple[KazooClient, int]) -> None:
    client, port = shared
    await unregistered(client)
    client.create(f"{PARENT}/1_1", OURS.encode(), ephemeral=True)
    async with router(port, OURS):
        await registered(client, {1: OURS})
        assert owner(client, "1_1") == owner(client, "3_1") != client.client_id[0]


async def test_a_router_keeps_its_session_when_its_connection_breaks(shared: tuple[KazooClient, int]) -> None:
    (client, port), connections = shared, []
    await unregistered(client)
    async with relay(port, connections) as relayed, router(relayed, OURS):
        await registered(client, {1: OURS})
        session = owner(client, "1_1")
        connections[-1].close()
        client.delete(f"{PARENT}/3_1")  # its return shows that the router has connected again
        await registered(client, {1: OURS})
        assert owner(client, "1_1") == owner(client, "3_1") == session


@pytest.mark.parametrize(("data", "named"), [(THEIRS.encode(), THEIRS), (None, "another program")])
async def test_a_router_waits_for_the_nodes_of_another_cluster_to_vanish(
    shared: tuple[KazooClient, int], caplog: pytest.LogCaptureFixture, data: bytes | None, named: str
) -> None:
    client, port = shared
    await unregistered(client)
    client.create(f"{PARENT}/1_1", data, ephemeral=True)
    async with router(port, OURS):
        await until(lambda: asyncio.to_thread(client.exists, f"{PARENT}/3_1"), "the router has tried all nodes")
        assert client.get(f"{PARENT}/1_1")[0] == data
        await until(lambda: asyncio.to_thread(lambda: named in caplog.text), "a warning names the other router")
        client.delete(f"{PARENT}/1_1")
        await registered(client, {1: OURS})


def test_routers_do_not_load_kazoo_by_default() -> None:
    program = "import sys, tinysns.router.server; sys.exit('kazoo' in sys.modules)"
    assert subprocess.run((sys.executable, "-c", program)).returncode == 0
