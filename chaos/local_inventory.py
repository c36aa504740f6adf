"""Makes an inventory of a cluster on this machine, such as the playground of `sns play`."""

import os
import tomllib
from dataclasses import replace
from pathlib import Path

from chaos.cannot_run import CannotRun
from chaos.inventory import Inventory, InventoryHost
from tinysns.local.local_cluster import LocalCluster
from tinysns.play import registration


def read_playground() -> Inventory:
    """Return the hosts of the running playground. Raises CannotRun.

    With several playgrounds, SNS_CONFIG selects one, as for `sns`.
    """
    given = os.environ.get("SNS_CONFIG")
    client_settings = Path(given) if given else registration.find()
    if client_settings is None:
        raise CannotRun("no playground is running; start one with `sns play`")
    folder = client_settings.resolve().parents[1]
    try:
        settings = tomllib.loads((folder / "h1/master.toml").read_text())
        user = folder.owner()
    except (OSError, KeyError) as e:  # KeyError: the user has no name
        remedy = "unset SNS_CONFIG, or start `sns play`"
        raise CannotRun(f"cannot find a playground with {client_settings}: {e}; {remedy}") from e
    members = zip(settings["members"], settings["routers"], strict=True)
    return Inventory(folder, tuple(_host(folder, user, member, router) for member, router in members))


def inventory_of(cluster: LocalCluster) -> Inventory:
    hosts = (_host_here(host.name, host.node, host.master, host.slave, host.router) for host in cluster.hosts.values())
    return Inventory(cluster.folder, tuple(hosts))


def _host(folder: Path, user: str, member: dict[str, str | int], router: str) -> InventoryHost:
    name = str(member["name"])
    host = _host_here(name, int(member["node"]), str(member["address"]), str(member["slave"]), router)
    return replace(host, service_user=user, data=str(folder / name / "data"), playground=str(folder))


def _host_here(name: str, node: int, master: str, slave: str, router: str) -> InventoryHost:
    """Return a host of a cluster on this machine, from the addresses of its processes. The first one has the router."""
    master_port, slave_port, router_port = (int(address.rpartition(":")[2]) for address in (master, slave, router))
    groups = frozenset({"masters", "router"} if node == 1 else {"masters"})
    return InventoryHost(name, groups, node, "127.0.0.1", "127.0.0.1", master_port, slave_port, router_port)
