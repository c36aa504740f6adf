"""The baseline: a bare gRPC server with a warm spare, which is called and killed beside the service.

The waits of its client show how long this machine delays any client. The number of answered calls shows the pace of the
machine. On a slow machine, the service gets more time to recover.

The runner also kills the server a few times. It replicates and stores nothing, so no service with failover can be
faster.
"""

import json
import os
import signal
import subprocess
import time
from bisect import bisect_left
from collections.abc import Sequence
from typing import Self

from chaos.checks.downtime import longest_ns
from chaos.helpers import ask, end, start_module
from tinysns.local.ports import free_ports

FAULT_NS = 250_000_000
_NS_PER_MS = 1e6
_RESIDENT_MIB = 50  # like a new master; the kernel frees it before it closes the sockets of a killed process
_CALLS_PER_SECOND = 200  # the client's pace, if the machine has time for all calls
_LEAST_PACE = 0.1  # the least speed of `Baseline.clock`, so that every timeout ends
_FAULT_FREE_SECONDS = 0.3
KILL_SECONDS = _FAULT_FREE_SECONDS + 2 * FAULT_NS / 1e9  # for `Baseline.kill`, without the start of the new server


def wait_ms(successes: Sequence[int], kill_ns: int, *, until_ns: int = 0, within: Sequence[int] | None = None) -> float:
    """Return the longest wait of a client after a kill, in ms.

    A wait is the time between two successes, or from the kill to the next success. All waits count that begin before
    `until_ns`, by default `FAULT_NS` after the kill. The first one is not enough, because a call in flight at the kill
    may still succeed.

    `successes` and `within` are sorted, in ns of the same clock. With `within`, a wait counts only if it contains one
    of these instants. For a follower, pass the acknowledgements: without a new post, nothing can arrive.
    """
    after = [at for at in successes if at >= kill_ns]
    return longest_ns(after, kill_ns, until_ns or kill_ns + FAULT_NS, within=within) / _NS_PER_MS


class Baseline:
    """Two servers and their client. Use as a context manager."""

    def __enter__(self) -> Self:
        """Start the processes. Raises CannotRun."""
        self._ports = free_ports(2)
        self._servers = [start_server(port) for port in self._ports]
        self._client = start_client(*self._ports)
        self._successes: list[int] = []
        self.kills = 0
        return self

    def __exit__(self, *_: object) -> None:
        end([self._client, *self._servers])

    def begin(self) -> None:
        """Connect the client, and start its calls. Raises CannotRun if a process has ended."""
        for n, server in enumerate(self._servers):
            ask(server)
            ask(self._client, f"renew {n}")
        ask(self._client, "try")
        self._began = time.monotonic()

    def clock(self) -> float:
        """Return seconds that pass as fast as this machine works, so that timeouts are fair on a slow one."""
        self._fetch_successes()
        return max(len(self._successes) / _CALLS_PER_SECOND, (time.monotonic() - self._began) * _LEAST_PACE)

    def pace(self, begin_ns: int, end_ns: int) -> float:
        """Return the pace of this machine: 1 if it had time for all calls, 0.1 if it had time for every tenth."""
        self._fetch_successes()
        answered = bisect_left(self._successes, end_ns) - bisect_left(self._successes, begin_ns)
        return min(1.0, answered / _CALLS_PER_SECOND / ((end_ns - begin_ns) / 1e9))

    def longest_wait_ms(self, begin_ns: int, end_ns: int) -> float:
        """Return the longest time between two successes, computed as for writers in `checks.downtime`."""
        self._fetch_successes()
        return longest_ns(self._successes, begin_ns, end_ns) / _NS_PER_MS

    def kill(self) -> float:
        """Kill the server in use, start a new one, and return how long the client waited, in ms."""
        time.sleep(_FAULT_FREE_SECONDS)  # calls without a fault
        victim = self.kills % len(self._servers)  # after each kill, the client uses the other server
        self.kills += 1
        killed_ns = time.monotonic_ns()
        os.kill(self._servers[victim].pid, signal.SIGKILL)
        time.sleep(2 * FAULT_NS / 1e9)  # the client's waits in this time count
        self._fetch_successes()
        found = wait_ms(self._successes, killed_ns)
        end([self._servers[victim]])
        self._servers[victim] = start_server(self._ports[victim])
        ask(self._servers[victim])
        ask(self._client, f"renew {victim}")
        return found

    def _fetch_successes(self) -> None:
        self._successes += json.loads(ask(self._client, "successes"))  # in order of time


def start_server(port: int) -> "subprocess.Popen[str]":
    """Start a server. It listens once `helpers.ask` has returned for the first time."""
    return start_module("chaos.bare_server", str(port), str(_RESIDENT_MIB))


def start_client(*ports: int) -> "subprocess.Popen[str]":
    """Start a client, which takes the orders of bare_client.py."""
    return start_module("chaos.bare_client", *map(str, ports))
