"""Send heartbeats to the slave of this host, from a separate thread: a busy event loop must not look dead.

Each heartbeat is a datagram to the slave's local socket, so a new slave gets the next one without a connection. It
contains the state that the event loop last set, and for how long that loop has not run.
"""

import asyncio
import contextlib
import os
import socket
import threading
import time
from pathlib import Path

from tinysns.domain.problems import Problem
from tinysns.rpc.problems import encode_problem
from tinysns.wire.v1 import slave_pb2

BEAT_SECONDS = 0.5


class Heartbeats:
    """The thread that sends heartbeats, until the process ends. Call the methods on the event loop."""

    def __init__(self, slave: Path) -> None:
        """`slave`: the path of the slave's socket."""
        self._slave = slave
        self._loop = asyncio.get_running_loop()
        self._last = slave_pb2.Heartbeat(pid=os.getpid())
        self._news = threading.Event()
        self._asked_at: float | None = None  # when the event loop got a callback that has not run yet

    def start(self) -> None:
        threading.Thread(target=self._beat, name="heartbeats", daemon=True).start()

    def set_state(self, incarnation: int, problem: Problem | None) -> None:
        """Send a new state at once and with each heartbeat. `problem`: why this master does not serve."""
        state = slave_pb2.Heartbeat(
            pid=os.getpid(),
            incarnation=incarnation,
            serving=problem is None,
            problem=problem.sentence if problem else "",
            cause=encode_problem(problem),
        )
        if state != self._last:
            self._last = state
            self._news.set()

    def _answer(self) -> None:
        self._asked_at = None

    # -- called in the thread ------------------------------------------------------------------------------------------

    def _beat(self) -> None:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as local:
            local.setblocking(False)
            while True:
                self._news.clear()
                with contextlib.suppress(OSError):  # no slave runs, or it does not read
                    local.sendto(self._message(), str(self._slave))
                if self._asked_at is None:
                    self._asked_at = time.monotonic()
                    with contextlib.suppress(RuntimeError):  # the loop is closed: this process is about to end
                        self._loop.call_soon_threadsafe(self._answer)
                self._news.wait(BEAT_SECONDS)

    def _message(self) -> bytes:
        beat, asked_at = slave_pb2.Heartbeat(), self._asked_at
        beat.CopyFrom(self._last)
        beat.stuck_seconds = time.monotonic() - asked_at if asked_at is not None else 0.0
        return beat.SerializeToString()
