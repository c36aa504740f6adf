"""Routers register in a real ZooKeeper, where course clients of 2026 find them."""

import asyncio
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

from tests.integration.course_clients import EDITION2026
from tests.integration.course_scenarios import users
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.local.ports import free_ports

PARENT = "/services/TinySNS-service"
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


async def registered(client: KazooClient, cluster: LocalCluster, numbers: Iterable[int]) -> dict[str, str]:
    """Wait until exactly these routers are registered, and return the addresses by node."""
    expected = {f"{group}_{n}": cluster.routers[n - 1] for n in numbers for group in (1, 2, 3)}

    def matches() -> bool:
        try:
            return expected == {n: client.get(f"{PARENT}/{n}")[0].decode() for n in client.get_children(PARENT)}
        except KazooException:
            return False

    await until(lambda: asyncio.to_thread(matches), f"ZooKeeper has {expected}")
    return expected


async def test_zookeeper_lists_the_routers_that_run(make_service: Callable[..., LocalCluster], tmp_path: Path) -> None:
    (port,) = free_ports(1)
    cluster = make_service(settings={"router": {"zookeeper": f"127.0.0.1:{port}"}})
    cluster.start()
    await cluster.ready()  # without ZooKeeper
    with zookeeper(tmp_path / "first", port) as client:
        for address in (await registered(client, cluster, (1, 2, 3))).values():
            async with users(EDITION2026, address, "ann") as (ann,):
                assert await ann.login() == "Connection Successful"
        cluster.kill("router")
        cluster.revive("router")  # while the nodes of its last incarnation exist
        cluster.kill("h2")
        await registered(client, cluster, (1, 3))
        cluster.stop_slave("h3")
        await registered(client, cluster, (1,))
    with zookeeper(tmp_path / "second", port) as client:
        await registered(client, cluster, (1,))


def test_routers_do_not_load_kazoo_by_default() -> None:
    program = "import sys, tinysns.router.server; sys.exit('kazoo' in sys.modules)"
    assert subprocess.run((sys.executable, "-c", program)).returncode == 0
