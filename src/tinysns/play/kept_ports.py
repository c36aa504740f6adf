"""The ports of a playground with --keep, which stay the same so that running programs find it again."""

import socket
from collections.abc import Mapping
from pathlib import Path

import msgspec

from tinysns.local.local_settings import LocalHost
from tinysns.runtime.process import CannotStart

FILE = "ports.json"


def save(folder: Path, hosts: Mapping[str, LocalHost]) -> None:
    (folder / FILE).write_bytes(msgspec.json.encode(hosts))


def load(folder: Path) -> dict[str, LocalHost] | None:
    """Return the hosts of the last start, or None if they are unknown. Raise CannotStart."""
    try:
        return msgspec.json.decode((folder / FILE).read_bytes(), type=dict[str, LocalHost])
    except FileNotFoundError:
        return None
    except msgspec.DecodeError as e:
        raise CannotStart(f"{folder / FILE} is corrupt: {e}; delete it to get new ports") from e


def first_taken(hosts: Mapping[str, LocalHost]) -> int | None:
    """Return a port of these hosts on which another program listens."""
    for port in (port_of(address) for host in hosts.values() for address in host.addresses):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            return port
    return None


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])
