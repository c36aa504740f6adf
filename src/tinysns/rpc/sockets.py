"""The TCP connections to the ports of this process. gRPC does not expose its sockets, so this tries all descriptors."""

import asyncio
import ipaddress
import os
import socket
import struct
from collections.abc import AsyncIterator, Collection, Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple
from urllib.parse import unquote

_DESCRIPTORS_PER_TURN = 100  # about a millisecond of the event loop
_TRAFFIC = struct.Struct("=120xQQ")  # from struct tcp_info in linux/tcp.h: tcpi_bytes_acked, tcpi_bytes_received

Address = tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, int]


class Traffic(NamedTuple):
    """What a connection has carried since it began."""

    descriptor: int
    sent_bytes: int
    received_bytes: int


@contextmanager
def borrowed(descriptor: int) -> Iterator[socket.socket]:
    """Provide the socket itself: closing a duplicate of SQLite's file would release its locks. Raise OSError."""
    found = socket.socket(fileno=descriptor)
    try:
        yield found
    finally:
        found.detach()


def _open_descriptors() -> list[int]:
    """Each can be closed or reused at any time."""
    try:
        return list(map(int, os.listdir("/proc/self/fd")))
    except OSError:  # no descriptor is free for the listing
        return []


async def descriptors() -> AsyncIterator[int]:
    """Yield the open descriptors, with pauses for the event loop."""
    for count, descriptor in enumerate(_open_descriptors(), 1):
        yield descriptor
        if count % _DESCRIPTORS_PER_TURN == 0:
            await asyncio.sleep(0)


async def traffic(ports: Collection[int]) -> dict[Address, Traffic]:
    """Return the connections to these ports, by the client's address."""
    return dict([found async for descriptor in descriptors() if (found := _traffic_of(descriptor, ports))])


def traffic_now(ports: Collection[int]) -> dict[Address, Traffic]:
    """As `traffic`, for a thread."""
    return dict(found for descriptor in _open_descriptors() if (found := _traffic_of(descriptor, ports)))


def _traffic_of(descriptor: int, ports: Collection[int]) -> tuple[Address, Traffic] | None:
    with suppress(OSError), borrowed(descriptor) as connection:  # not a TCP connection, or closed meanwhile
        info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TRAFFIC.size)
        if connection.getsockname()[1] in ports:
            return _client_of(connection), Traffic(descriptor, *_TRAFFIC.unpack(info))
    return None


def disconnect(client: Address, descriptor: int) -> None:
    """End a connection, unless it has ended. gRPC then cancels its calls, and closes the descriptor."""
    with suppress(OSError), borrowed(descriptor) as connection:
        if connection.family != socket.AF_UNIX and _client_of(connection) == client:
            connection.shutdown(socket.SHUT_RDWR)


def address_of(peer: str) -> Address | None:
    """Return the address in gRPC's name of a peer, such as "ipv4:10.0.0.1:40000"; None if it has none."""
    kind, _, address = unquote(peer).partition(":")
    return (host_of(address), int(address.rpartition(":")[2])) if kind in ("ipv4", "ipv6") else None


def host_of(address: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Return the IP address in "10.0.0.1:3011" or "[::1]:3011"."""
    host = ipaddress.ip_address(address.rpartition(":")[0].strip("[]"))
    mapped = host.ipv4_mapped if host.version == 6 else None
    return mapped or host


def _client_of(connection: socket.socket) -> Address:
    host, port, *_ = connection.getpeername()
    return host_of(f"{host}:{port}"), port
