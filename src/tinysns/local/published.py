"""The ports of a local cluster that a container publishes, for programs on the machine around it. Pure.

The container's engine passes 127.0.0.1:PORT of that machine on to the same port of the container's outer address. So
the ports must be known before the start, and the servers must listen on all addresses. For the routers, this is a NAT
whose public address is 127.0.0.1 (router/addresses.py).

Only the ports without TLS are published. Programs outside do not have the CA certificate.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from tinysns.local.local_settings import LocalHost, Table

ALL_ADDRESSES = "0.0.0.0"
_LOOPBACK = "127.0.0.1"
_MAX_HOSTS, _PORTS_OF_A_HOST = 12, 3

PORTS = range(3010, 3010 + _MAX_HOSTS * _PORTS_OF_A_HOST)
"""The router, master and slave of h1, then those of h2, and so on."""

_LISTENING = {f"{_LOOPBACK}:{port}": f"{ALL_ADDRESSES}:{port}" for port in PORTS}


def with_fixed_ports(host: LocalHost) -> LocalHost:
    first = (host.node - 1) * _PORTS_OF_A_HOST
    router, master, slave = (f"{_LOOPBACK}:{port}" for port in PORTS[first : first + _PORTS_OF_A_HOST])
    return replace(host, router=router, master=master, slave=slave)


def on_all_addresses(settings: Table) -> Table:
    """Change the content of a settings file, so that PORTS are open on all addresses. Other ports stay as they are."""
    changed = {key: _listening(value) for key, value in settings.items()}
    if "members" in changed:
        changed["members"] = [member | {"public": _LOOPBACK} for member in changed["members"]]
    return changed


def _listening(value: Any) -> Any:
    if isinstance(value, Mapping):
        return on_all_addresses(value)
    if isinstance(value, list):
        return [_listening(one) for one in value]
    return _LISTENING.get(value, value) if isinstance(value, str) else value
