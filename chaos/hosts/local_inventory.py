"""Makes an inventory of a cluster on this machine, such as the playground of `sns play`."""

import os
import tomllib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from chaos.errors import CannotRun
from chaos.hosts.inventory import Inventory, InventoryHost
from tinysns.runtime.discovery import find_playground

if TYPE_CHECKING:  # it needs packages that pip installs only on Linux
    from tinysns.local.local_cluster import LocalCluster


def read_playground() -> Inventory:
    """Return the hosts of the running playground. Raises CannotRun.

    With several playgrounds, SNS_CONFIG selects one, as for `sns`.
    """
    given = os.environ.get("SNS_CONFIG")
    client_settings = Path(given) if given else find_playground()
    if client_settings is None:
        raise CannotRun("no playground is running; start one with `sns play`")
    folder = client_settings.resolve().parents[1]
    try:
        return _read(folder)
    except OSError as e:
        remedy = "unset SNS_CONFIG, or start `sns play`"
        raise CannotRun(f"cannot find a playground with {client_settings}: {e}; {remedy}") from e


def inventory_of(cluster: "LocalCluster") -> Inventory:
    return _read(cluster.folder)


def _read(folder: Path) -> Inventory:
    settings = tomllib.loads((folder / "h1/master.toml").read_text())
    user = str(folder.stat().st_uid)  # the user may have no name
    hosts = (
        replace(host, service_user=user, data=str(folder / host.name / "data"), playground=str(folder))
        for host in _hosts(settings)
    )
    return Inventory(folder, tuple(hosts))


def _hosts(settings: dict[str, Any]) -> Iterator[InventoryHost]:
    """Yield the hosts in the settings of a master. Node 1 has the router, and other voters a backup router."""
    routers = iter(settings["routers"])
    for rank, member in enumerate(sorted(settings["members"], key=lambda member: member["node"]), 1):
        votes = member.get("votes", True)
        groups = {"masters" if votes else "readers"} | ({"router"} if rank == 1 else set())
        ports = _port(member["address"]), _port(member["slave"]), _port(next(routers)) if votes else 0
        yield InventoryHost(member["name"], frozenset(groups), rank, "127.0.0.1", "127.0.0.1", *ports)


def _port(address: str) -> int:
    return int(address.rpartition(":")[2])
