"""The ports of a playground with --keep, which stay the same so that running programs find it again."""

import os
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


def check_free(folder: Path, hosts: Mapping[str, LocalHost]) -> None:
    """Raise CannotStart if another program listens on a port of these hosts."""
    for port in (port_of(address) for host in hosts.values() for address in host.addresses):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError as e:
            raise taken(folder, port, os.strerror(e.errno or 0)) from e


def taken(folder: Path, port: int, reason: str) -> CannotStart:
    return CannotStart(
        f"cannot use port {port}, which the cluster in {folder} had before: {reason}; stop the program that uses it,"
        f" or delete {folder / FILE} to get new ports, and restart your programs"
    )


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])
