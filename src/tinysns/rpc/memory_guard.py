"""Disconnect the heaviest senders if a process outgrows its limit by what it receives.

The budget (budget.py) cannot see such bytes: gRPC receives the next message of an idle stream without asking, and hides
it until it is complete. The guard is a thread, because a gigabyte can arrive in two iterations of a busy event loop.
"""

import asyncio
import logging
import math
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection
from typing import NamedTuple

from tinysns.rpc import sockets
from tinysns.rpc.sockets import Address, Traffic
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.memory import resident_bytes, return_freed_memory

log = logging.getLogger(__name__)

# The limit is the size at the start, and these. The sum in docs/figures.md also covers the time until the guard acts.
MAX_GROWTH_BYTES = 512 * 1024 * 1024
CALL_BYTES = 96 * 1024  # with the 64 KiB that it can send before it is read
TIMELINE_BYTES = 8 * 1024
_STEP_BYTES = 32 * 1024 * 1024  # a smaller change of the size can be noise
_MIN_RECEIVED_SHARE = 1 / 4  # of the growth; short calls take a hundred times their bytes
_CHECK_SECONDS, _QUICK_CHECK_SECONDS = 0.25, 0.03
_RETURN_SECONDS = 1.0


class _Sample(NamedTuple):
    size_bytes: int
    traffic: dict[Address, Traffic]


class MemoryGuard:
    """`count`: returns the numbers of open calls and timelines. The guard calls it in its thread."""

    def __init__(self, ports: Collection[int], count: Callable[[], tuple[int, int]]) -> None:
        self._ports, self._count = ports, count
        self._loop, self._log = asyncio.get_running_loop(), LogLimit(log)
        self._stopped = threading.Event()
        self._sample: _Sample | None = None  # while the process is beyond its limit
        self._returned_at = -math.inf

    async def run(self) -> None:
        """Run until cancelled."""
        threading.Thread(target=self._watch, name="memory guard", daemon=True).start()
        try:
            await asyncio.Event().wait()
        finally:
            self._stopped.set()

    def _watch(self) -> None:
        start_bytes = size_bytes = resident_bytes()
        is_growing = False
        while not self._stopped.wait(_QUICK_CHECK_SECONDS if is_growing or self._sample else _CHECK_SECONDS):
            before_bytes, size_bytes = size_bytes, resident_bytes()
            is_growing = size_bytes - before_bytes > _STEP_BYTES / 8
            calls, timelines = self._count()
            if size_bytes > start_bytes + MAX_GROWTH_BYTES + CALL_BYTES * calls + TIMELINE_BYTES * timelines:
                self._restrain(size_bytes, is_growing)
            else:
                self._sample = None

    def _restrain(self, size_bytes: int, is_growing: bool) -> None:
        before = self._sample
        if before is None or abs(size_bytes - before.size_bytes) >= _STEP_BYTES:
            self._sample = _Sample(size_bytes, sockets.traffic_now(self._ports))
            if before is not None and size_bytes > before.size_bytes:
                self._evict_senders(before, self._sample)
        elif not is_growing and time.monotonic() - self._returned_at >= _RETURN_SECONDS:
            return_freed_memory()  # otherwise, the process would seem to stay beyond its limit
            self._returned_at = time.monotonic()

    def _evict_senders(self, before: _Sample, now: _Sample) -> None:
        """Disconnect those that have sent half of the bytes."""
        received = Counter({client: one.received_bytes for client, one in now.traffic.items()})
        received.subtract({client: one.received_bytes for client, one in before.traffic.items() if client in received})
        if received.total() < _MIN_RECEIVED_SHARE * (now.size_bytes - before.size_bytes):
            return
        left_bytes = received.total() / 2
        for client, size_bytes in received.most_common():
            if left_bytes > 0:
                sockets.disconnect(client, now.traffic[client].descriptor)
                sentence = f"disconnecting the client at {client[0]}, port {client[1]}: it sends more than memory holds"
                self._loop.call_soon_threadsafe(self._log.warn, sentence)
            left_bytes -= size_bytes
