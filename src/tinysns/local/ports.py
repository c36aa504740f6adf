"""Ports of this machine for processes that are started, killed and started again."""

import contextlib
import functools
import itertools
import random
import socket
from collections.abc import Iterator

from tinysns.runtime.process import CannotStart

# The kernel gives higher ones to sockets that connect or bind to port 0. One of those could take a dead server's port.
_FIRST, _LAST = 15_000, 32_000
_BLOCK = 1_000  # ports of each process that asks


def free_ports(count: int) -> list[int]:
    """Reserve ports on 127.0.0.1 for this process. A port is reused only after all others of its block. Raises
    CannotStart."""
    found: list[int] = []
    holder, ports = _block()
    for port in itertools.islice(ports, _BLOCK - 1):
        # Like a server, this ignores closed connections.
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            found.append(port)
        if len(found) == count:
            return found
    first = holder.getsockname()[1]
    raise CannotStart(
        f"fewer than {count} ports are free from {first} to {first + _BLOCK - 1}; end other servers there"
    )


@contextlib.contextmanager
def hold_block_of(port: int) -> Iterator[None]:
    """Keep `free_ports` of all processes away from the block with this port, unless one has taken it already."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):
            stack.enter_context(_bound(port - port % _BLOCK))
        yield


def skip_some_ports() -> None:
    """Continue at a random port of the block, so that clients of an earlier cluster rarely reach the next one."""
    ports = _block()[1]
    for _ in range(random.randrange(_BLOCK)):
        next(ports)


@functools.cache
def _block() -> tuple[socket.socket, Iterator[int]]:
    """Cycle through the port block of this process. The socket holds its first port, to mark the block as taken."""
    for first in range(_FIRST, _LAST, _BLOCK):
        with contextlib.suppress(OSError):
            return _bound(first), itertools.cycle(range(first + 1, first + _BLOCK))
    raise CannotStart(
        f"other processes hold all ports from {_FIRST} to {_LAST}; end local clusters that you do not need"
    )


def _bound(port: int) -> socket.socket:
    bound = socket.socket()
    try:
        bound.bind(("127.0.0.1", port))
    except OSError:
        bound.close()
        raise
    return bound
