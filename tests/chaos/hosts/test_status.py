"""The runner asks each process of the inventory for its status, and also lists those that do not answer.

The service is a double with three masters and their slaves on this machine. Its first master leads.
"""

from dataclasses import replace
from pathlib import Path

from chaos.hosts.inventory import Inventory, InventoryHost
from chaos.hosts.status import observe
from tests.chaos.fake_hosts import HOSTS
from tests.cli.reporting import ReportingCluster

MASTER_PID = 4000  # every master of the double reports it
NO_ANSWER = 0  # the pid of a process that does not answer


def host_at(host: InventoryHost, master_address: str, slave_address: str) -> InventoryHost:
    """Return the host with these addresses. This test needs no router, so its port is that of the master."""
    ip, master_port = master_address.split(":")
    _, slave_port = slave_address.split(":")
    return replace(
        host, service_ip=ip, master_port=int(master_port), router_port=int(master_port), slave_port=int(slave_port)
    )


async def test_each_process_is_asked_at_its_address_in_the_inventory() -> None:
    async with ReportingCluster() as service:
        h1, h2, h3 = (host_at(HOSTS[n], service.masters[n].address, service.slaves[n].address) for n in range(3))
        await service.masters[1].kill()
        cluster = await observe(Inventory(Path("inventory.yml"), (h1, h2, h3)))
    assert [(master.address, master.name, master.pid) for master in cluster.masters] == [
        (h1.master, "h1", MASTER_PID),
        (h2.master, "h2", NO_ANSWER),
        (h3.master, "h3", MASTER_PID),
    ]
    assert [slave.name for slave in cluster.slaves] == ["h1", "h2", "h3"]
    assert [slave.master_pid for slave in cluster.slaves] == [MASTER_PID] * 3
    assert (cluster.serving_leader, cluster.term) == (cluster.masters[0], 1)
    assert "the master h2 does not answer: nothing listens there" in cluster.problems()[0]
