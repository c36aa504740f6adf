"""Receive the heartbeats of this host's master, as datagrams on a local socket.

Other hosts cannot reach the socket, and the permissions of its file exclude other users.
"""

import asyncio
import contextlib
import socket
from collections.abc import Callable
from pathlib import Path

from google.protobuf.message import DecodeError

from tinysns.wire.v1 import slave_pb2

MAX_BEAT_BYTES = 4096


class HeartbeatSocket:
    """The socket. It calls `on_heartbeat` for each heartbeat until `close`. Raise OSError if it cannot be created."""

    def __init__(self, path: Path, on_heartbeat: Callable[[slave_pb2.Heartbeat], None]) -> None:
        self._on_heartbeat = on_heartbeat
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        try:
            path.unlink(missing_ok=True)  # left by a killed slave: this slave has the port, so no other one runs
            self._socket.bind(str(path))
        except OSError:
            self._socket.close()
            raise
        asyncio.get_running_loop().add_reader(self._socket.fileno(), self._read)

    def close(self) -> None:
        asyncio.get_running_loop().remove_reader(self._socket.fileno())
        self._socket.close()

    def _read(self) -> None:
        with contextlib.suppress(BlockingIOError, DecodeError):  # already read; not a heartbeat
            self._on_heartbeat(slave_pb2.Heartbeat.FromString(self._socket.recv(MAX_BEAT_BYTES)))


def has_listener(path: Path) -> bool:
    """Return whether a process listens on this socket. The file that a killed slave left does not count."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(str(path))
        except OSError:
            return False
        return True
