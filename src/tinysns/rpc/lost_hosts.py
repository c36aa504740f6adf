"""End the connections of clients whose host is lost, and keep those of clients that are only stopped.

A stopped client (Ctrl-Z) answers no gRPC ping, but its kernel still acknowledges packets. So only TCP can tell the two
apart. Linux ends a connection that makes no progress for TCP_USER_TIMEOUT, even if the host answers every probe of its
full receive window. This module extends that timeout for as long as the host answers.

Turning the timeout off would not do: Linux then probes every two minutes, and gives up after half an hour. With a
timeout, it sends a probe at the latest when the timeout was due.
"""

import asyncio
import os
import socket
import struct
from collections.abc import Collection
from contextlib import suppress

from tinysns.rpc.channels import Options
from tinysns.rpc.sockets import borrowed, descriptors

MAX_UNSENT_BYTES = 64 * 1024  # in the kernel, for one connection: 2 s at 256 kbit/s

_NEVER_MS = (1 << 31) - 1
_PING_MS = 3_600_000  # without any pings, gRPC would set no TCP_USER_TIMEOUT
_KERNEL_DEFAULT = 0
_LOST_PROBES = 2
_CHECKS_PER_TIMEOUT = 4
TCP_NOTSENT_LOWAT = 25  # of Linux; the `socket` of a portable Python, such as that of conda-forge, lacks the name
# From struct tcp_info in linux/tcp.h: tcpi_probes, tcpi_unacked, tcpi_last_data_sent, tcpi_snd_wnd.
_TCP_INFO = struct.Struct("=3xB20xI16xI180xI")


def ping_options(seconds: float) -> Options:
    """Return server options that let the kernel probe silent connections, which costs far less than pings."""
    return (
        ("grpc.keepalive_time_ms", _PING_MS),
        ("grpc.keepalive_timeout_ms", int(1000 * seconds)),  # the first TCP_USER_TIMEOUT of a connection (gRFC A18)
        ("grpc.http2.ping_timeout_ms", _NEVER_MS),
    )


def limit_unsent_bytes(ports: Collection[int]) -> None:
    """Keep the send queues of future connections to `ports` short. Bytes that are on the line do not count.

    Linux would queue megabytes. On a slow line, pings and answers would then be late, as if a host were lost.
    """
    for descriptor in os.listdir("/proc/self/fd"):
        with suppress(OSError), borrowed(int(descriptor)) as listener:  # most are no sockets
            if listener.family in (socket.AF_INET, socket.AF_INET6) and listener.getsockname()[1] in ports:
                listener.setsockopt(socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT, MAX_UNSENT_BYTES)


async def watch_connections(ports: Collection[int], seconds: float) -> None:
    """Make each connection to `ports` end within `3 * seconds` after the loss of its client's host. Never return."""
    while True:
        await asyncio.sleep(seconds / _CHECKS_PER_TIMEOUT)
        async for descriptor in descriptors():
            _check(descriptor, ports, seconds)


def _check(descriptor: int, ports: Collection[int], seconds: float) -> None:
    with suppress(OSError), borrowed(descriptor) as connection:  # not a TCP connection, or closed since the listing
        info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
        if connection.getpeername() and connection.getsockname()[1] in ports:
            _keep_alive(connection, seconds)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _timeout_ms(info, seconds))


def _keep_alive(connection: socket.socket, seconds: float) -> None:
    """Let the kernel probe a silent connection."""
    if not connection.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, max(1, int(1.5 * seconds)))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, max(1, int(0.5 * seconds)))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def _timeout_ms(info: bytes, seconds: float) -> int:
    """Return the TCP_USER_TIMEOUT for a connection. The kernel counts it from the last progress."""
    unanswered_probes, unacknowledged, stalled_ms, window_bytes = _TCP_INFO.unpack(info.ljust(_TCP_INFO.size, b"\xff"))
    limit_ms = int(1000 * seconds)
    if unacknowledged and not window_bytes:  # the host has dropped data for lack of memory, and reported that
        return _KERNEL_DEFAULT
    if unacknowledged or unanswered_probes >= _LOST_PROBES:
        return limit_ms
    return int(stalled_ms + limit_ms) if stalled_ms + limit_ms < _NEVER_MS else _KERNEL_DEFAULT
