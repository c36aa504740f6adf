"""Refuse at once to run where gRPC would hang or crash: in a forked child, under gevent, or in another event loop."""

import asyncio
import os
import sys

_grpc_pid = 0  # of the process in which a client has started gRPC's threads


def is_forked() -> bool:
    """Return whether this process is a fork of one in which a client has connected."""
    return _grpc_pid not in (0, os.getpid())


def check_process() -> None:
    """Raise RuntimeError unless a client can run in this process."""
    if is_forked():
        raise RuntimeError(
            "gRPC does not survive os.fork, and the parent process has connected a client; connect only after the fork,"
            ' or start processes with multiprocessing.get_context("spawn")'
        )


def enter_process() -> None:
    """Record that a client connects. Raise RuntimeError if it cannot run in this process."""
    global _grpc_pid
    check_process()
    if (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("threading"):
        raise RuntimeError("gRPC needs real threads, but gevent has patched them; use gunicorn's --threads instead")
    _grpc_pid = os.getpid()


def check_loop(loop: asyncio.AbstractEventLoop | None) -> None:
    """Raise RuntimeError unless the caller runs on the client's `loop`. None: it has none yet."""
    check_process()
    if loop is not None and loop is not asyncio.get_running_loop():
        raise RuntimeError(
            "this Client has connected on another event loop, such as that of an earlier asyncio.run;"
            " create one on this loop, or use BlockingClient"
        )
