"""The settings files of a local cluster, with what a deploy writes into them (roles/*/templates). Pure."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeAlias

Table: TypeAlias = Mapping[str, Any]
"""Values, tables, and lists of both."""

_SILENCE_SECONDS = 10.0  # a deploy has 3; here all masters share one machine, which may keep one waiting


@dataclass(frozen=True, slots=True)
class LocalHost:
    """The addresses of the processes of one host, each "127.0.0.1:port"."""

    name: str
    node: int
    votes: bool  # False: a reader
    metrics: Mapping[str, str]  # by kind of process ("master"); empty: they serve none
    master: str
    slave: str
    router: str  # the router on the first host, the backup router on the other voters
    peers: str
    inner_master: str
    inner_router: str
    tls_master: str
    tls_router: str


def settings_files(
    folder: Path, hosts: Sequence[LocalHost], given: Mapping[str, Table], master_command: Sequence[str]
) -> dict[str, Table]:
    """Return the content of each settings file below `folder`. `given`: the `settings` of LocalCluster."""
    members = [
        {
            "name": host.name,
            "node": host.node,
            "address": host.master,
            "slave": host.slave,
            "peers": host.peers,
            "inner": host.inner_master,
            "tls": host.tls_master,
        }
        | ({} if host.votes else {"votes": False})
        for host in hosts
    ]
    voters = [host for host in hosts if host.votes]
    tls_routers = [host.tls_router for host in voters]
    everywhere = {"members": members, "routers": [host.router for host in voters], "tls_routers": tls_routers}
    files: dict[str, Table] = {}

    def write(host: LocalHost, kind: str, file: str, table: Table) -> None:
        own = {"name": host.name, "metrics": host.metrics.get(kind, "")} | everywhere
        files[file] = own | dict(table) | dict(given.get(kind, {})) | dict(given.get(f"{host.name}/{kind}", {}))

    def tls(host: LocalHost, role: str, listen: str) -> Table:
        ca, own, key = certificate(folder, f"{host.name}.{role}")
        inner_routers = [host.inner_router for host in voters]
        return {"ca": ca, "certificate": own, "key": key, "listen": listen, "routers": inner_routers}

    for host in hosts:
        place = folder / host.name
        routing = {"listen": host.router, "tls": tls(host, "router", host.inner_router)}
        master = {"listen": host.master, "data": place / "data", "runtime": place / "run", "reserve_mb": 1}
        write(host, "master", f"{host.name}/master.toml", master | {"tls": tls(host, "master", host.inner_master)})
        slave = {"listen": host.slave, "runtime": place / "run", "silence_seconds": _SILENCE_SECONDS}
        slave |= {"master_command": [*master_command, place / "master.toml"]}
        if host is hosts[0]:
            write(host, "router", "router.toml", routing)
        elif host.votes:
            slave |= {"backup_router": routing | dict(given.get("router", {}))}
        write(host, "slave", f"{host.name}/slave.toml", slave)
        files[f"{host.name}/client.toml"] = {"routers": tls_routers, "ca": folder / "pki/ca.pem"}
    return files


def certificate(folder: Path, name: str) -> tuple[Path, Path, Path]:
    """The certificate authority, certificate and key of the process or operator with this name, like "h1.operator"."""
    own = folder / f"pki/{name}.pem"
    return folder / "pki/ca.pem", own, own


def to_toml(table: Table, path: str = "") -> str:
    """Format a table as TOML. Values come first, because a line after a heading belongs to that subtable."""
    values, tables = "", ""
    for key, value in table.items():
        if isinstance(value, Mapping):
            tables += f"[{path}{key}]\n{to_toml(value, f'{path}{key}.')}"
        elif isinstance(value, list) and value and isinstance(value[0], Mapping):
            tables += "".join(f"[[{path}{key}]]\n{to_toml(one, f'{path}{key}.')}" for one in value)
        else:
            values += f"{key} = {json.dumps(value, ensure_ascii=False, default=str)}\n"
    return values + tables
