"""The runner sees each process as it reports itself, by the hosts of the inventory."""

from dataclasses import replace
from pathlib import Path

from chaos.cluster import observe
from chaos.inventory import Inventory
from tests.chaos.fake_hosts import HOSTS
from tests.client.double import Cluster


async def test_each_process_is_asked_at_its_address_in_the_inventory() -> None:
    async with Cluster() as service:
        hosts = tuple(
            replace(
                host,
                service_ip=master.address.partition(":")[0],
                master_port=int(master.address.partition(":")[2]),
                router_port=int(master.address.partition(":")[2]),  # which is none: no answer will fit
                slave_port=int(slave.address.partition(":")[2]),
            )
            for host, master, slave in zip(HOSTS, service.masters, service.slaves, strict=False)
        )
        await service.masters[1].kill()
        cluster = await observe(Inventory(Path("inventory.yml"), hosts))
    assert [(m.address, m.name, m.pid) for m in cluster.masters] == [
        (hosts[0].master, "h1", 4000), (hosts[1].master, "h2", 0), (hosts[2].master, "h3", 4000),
    ]  # fmt: skip
    assert [(s.name, s.master_pid) for s in cluster.slaves] == [("h1", 4000), ("h2", 4000), ("h3", 4000)]
    assert (cluster.available, cluster.term) == (cluster.masters[0], 1)
    assert "the master h2 does not answer: nothing listens there" in cluster.problems()
