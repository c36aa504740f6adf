"""The settings files of a local cluster, with what a deploy writes into them (roles/*/templates). Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import permutations
from pathlib import Path
from typing import Any, TypeAlias

import msgspec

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

    def seen_by(self, other: "LocalHost") -> "LocalHost":
        """Return this host with the addresses of the relays through which another one reaches it (network.py)."""
        if other is self:
            return self

        def relay(address: str) -> str:
            return f"127.1.{other.node}.{self.node}:{address.rpartition(':')[2]}"

        peers, inner_master, inner_router = map(relay, self.inner_addresses)
        return replace(self, peers=peers, inner_master=inner_master, inner_router=inner_router)

    @property
    def addresses(self) -> tuple[str, ...]:
        """All at which its processes listen."""
        of_router = (self.router, self.inner_router, self.tls_router) if self.votes else ()
        of_master = (self.master, self.peers, self.inner_master, self.tls_master)
        return *of_master, self.slave, *of_router, *self.metrics.values()

    @property
    def inner_addresses(self) -> tuple[str, str, str]:
        """The addresses that only other hosts use."""
        return self.peers, self.inner_master, self.inner_router


def relay_routes(hosts: Sequence[LocalHost]) -> Iterator[str]:
    """Yield the arguments for network.py."""
    for sender, receiver in permutations(hosts, 2):
        for address, target in zip(receiver.seen_by(sender).inner_addresses, receiver.inner_addresses, strict=True):
            yield f"{sender.name},{receiver.name},{address},{target}"


def settings_files(
    folder: Path, host: LocalHost, hosts: Sequence[LocalHost], given: Mapping[str, Table], master_command: Sequence[str]
) -> dict[str, Table]:
    """Return the content of each settings file of one host, below `folder`.

    `hosts`: all, as this one reaches them. `given`: the `settings` of LocalCluster.
    """
    members = [
        {
            "name": one.name,
            "node": one.node,
            "address": one.master,
            "slave": one.slave,
            "peers": one.peers,
            "inner": one.inner_master,
            "tls": one.tls_master,
        }
        | ({} if one.votes else {"votes": False})
        for one in (*hosts[1:], hosts[0])  # the router's host is last in the succession
    ]
    voters = [one for one in hosts if one.votes]
    tls_routers = [voter.tls_router for voter in voters]
    everywhere = {"members": members, "routers": [voter.router for voter in voters], "tls_routers": tls_routers}
    files: dict[str, Table] = {}

    def write(kind: str, file: str, table: Table) -> None:
        own = {"name": host.name, "metrics": host.metrics.get(kind, "")} | everywhere
        files[file] = own | dict(table) | dict(given.get(kind, {})) | dict(given.get(f"{host.name}/{kind}", {}))

    def tls(role: str, listen: str) -> Table:
        ca, own, key = certificate(folder, f"{host.name}.{role}")
        inner_routers = [voter.inner_router for voter in voters]
        return {"ca": ca, "certificate": own, "key": key, "listen": listen, "routers": inner_routers}

    place = folder / host.name
    routing = {"listen": host.router, "tls": tls("router", host.inner_router)}
    master = {"listen": host.master, "data": place / "data", "runtime": place / "run", "reserve_mb": 1}
    write("master", f"{host.name}/master.toml", master | {"tls": tls("master", host.inner_master)})
    slave = {"listen": host.slave, "runtime": place / "run", "silence_seconds": _SILENCE_SECONDS}
    slave |= {"master_command": [*master_command, place / "master.toml"]}
    if host is hosts[0]:
        write("router", "router.toml", routing)
    elif host.votes:
        slave |= {"backup_router": routing | dict(given.get("router", {}))}
    write("slave", f"{host.name}/slave.toml", slave)
    files[f"{host.name}/client.toml"] = {"routers": tls_routers, "ca": folder / "pki/ca.pem", "place": "playground"}
    return files


def certificate(folder: Path, name: str) -> tuple[Path, Path, Path]:
    """The certificate authority, certificate and key of the process or operator with this name, like "h1.operator"."""
    own = folder / f"pki/{name}.pem"
    return folder / "pki/ca.pem", own, own


def to_toml(table: Table) -> str:
    return msgspec.toml.encode(table, enc_hook=str).decode()
