"""A plugin of pytest that keeps the shutdown of gRPC from stopping or failing a test.

When Python collects the last channel, call or server, gRPC waits for all operations, also for cancelled ones. Very
rarely, that wait does not end. An error ends it with a warning, and gRPC starts a new poller for the next channel.

A channel that lives forever would avoid the wait. But the loop of BlockingClient would then handle events of all later
tests, and change their order.

After the wait, gRPC closes its poller's socket. A loop that has just selected that socket raises ValueError, unless the
socket was registered by file descriptor.
"""

import asyncio
import gc
import socket
import threading

MAX_SECONDS = 20.0
_join = threading.Thread.join
_add_reader = asyncio.SelectorEventLoop.add_reader


def _join_with_limit(thread: threading.Thread, timeout: float | None = None) -> None:
    if "_poll_wrapper" not in thread.name:
        _join(thread, timeout)
        return
    _join(thread, MAX_SECONDS)
    if thread.is_alive():
        callbacks = (one for one in gc.get_objects() if type(one).__name__ == "CallbackWrapper")
        operations = [
            gc.get_referents(part) for part in gc.get_referents(*callbacks) if "Failure" in type(part).__name__
        ]
        raise TimeoutError(f"gRPC's poller did not end within {MAX_SECONDS:g} s; open operations: {operations}")


def _add_reader_by_descriptor(loop, file, *callback):
    _add_reader(loop, file.fileno() if isinstance(file, socket.socket) else file, *callback)


def pytest_configure() -> None:
    threading.Thread.join = _join_with_limit
    asyncio.SelectorEventLoop.add_reader = _add_reader_by_descriptor
