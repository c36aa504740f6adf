"""The cluster to measure: a deployed one, or four hosts on this machine with the servers of any checkout."""

import asyncio
import contextlib
import os
import signal
import socket
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

import grpc

from bench import freezable_master
from bench.checkout import Checkout
from chaos.errors import CannotRun
from chaos.hosts.inventory import Inventory, InventoryHost
from chaos.hosts.local_inventory import inventory_of
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView, look
from chaos.runner.lock import ClusterLock
from chaos.runner.preflight import check_healthy
from chaos.waiting import NotYet, complete, retry
from tinysns.client import Client
from tinysns.local.local_cluster import LocalCluster
from tinysns.operators.states import MasterState
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import master_pb2

_HEALTHY_SECONDS = 120.0
_REACHED_SECONDS = 30.0  # for a cluster that must already run
_SERVING_SECONDS = 60.0
_TRY_SECONDS = 0.005
_SILENCE_SECONDS = 3.0  # as in a deployment


class BenchCluster:
    """A cluster that can be measured."""

    def __init__(self, remotes: Remotes) -> None:
        self.remotes, self.inventory = remotes, remotes.inventory

    def running(self) -> contextlib.AbstractContextManager[None]:
        """Let the cluster run during a `with` block. A deployed one always runs. Raises CannotRun, CannotStart."""
        return contextlib.nullcontext()

    def wait_healthy(self) -> ClusterView:
        """Wait until the cluster is healthy, and return its status. Raises CannotRun."""
        try:
            return retry(lambda: look(self.inventory).healthy(), _HEALTHY_SECONDS)
        except NotYet as e:
            raise CannotRun(f"the cluster of {self.inventory.path} is not healthy {e}") from e

    def leader(self) -> MasterState:
        """Wait until the cluster is healthy, and return its leader. Raises CannotRun."""
        leader = self.wait_healthy().serving_leader
        assert leader is not None  # a healthy cluster has one
        return leader

    def standby(self, turn: int = 0) -> MasterState:
        """Return a standby, a different one for each `turn`. Raises CannotRun."""
        others = [master for master in self.wait_healthy().masters if not master.leads]
        return others[turn % len(others)]

    def log_in(self, user: str) -> None:
        """Create the user if the name is not registered. Raises SnsError."""

        async def work() -> None:
            async with Client(self.inventory.router_addresses) as client:
                await client.session().login(user)

        complete(work())

    def pids(self) -> dict[str, int]:
        """Return the pids on this machine by name: "leader", "standby 1" (`standby()`), "slave h1", "router" ..."""
        return {}

    def logs(self) -> dict[str, Path]:
        """Return the log file of each host, if it is on this machine. It contains the lines of slave and master."""
        return {}


@contextlib.contextmanager
def take_cluster(inventory: Inventory, *, deployed: bool = True) -> Iterator[BenchCluster]:
    """Log in to the hosts, and lock their cluster unless it is not `deployed` yet. Raises CannotRun."""
    with contextlib.ExitStack() as stack:
        remotes = stack.enter_context(Remotes(inventory))
        if deployed:
            # The inventory must allow this: benchmarks fill the cluster with posts, and stop its router and leaders.
            check_healthy(inventory, _REACHED_SECONDS)
            stack.enter_context(ClusterLock(remotes))
        yield BenchCluster(remotes)


class Local(BenchCluster):
    """A cluster on this machine. It keeps its data and addresses when it is stopped. `master`: the file to run."""

    def __init__(
        self,
        checkout: Checkout,
        folder: Path,
        hosts: int = 4,
        master: str = freezable_master.__file__,
        readers: int = 0,
    ) -> None:
        self.local = LocalCluster(
            folder,
            hosts,
            readers=readers,
            settings={"slave": {"silence_seconds": _SILENCE_SECONDS}},
            run_master=(master, "-m", "tinysns.master"),  # the runner kills only processes with these words
            python=checkout.python,
            adapt=checkout.adapt,
        )
        super().__init__(Remotes(inventory_of(self.local)))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with self.local, self.remotes:
            self.local.start()
            self.wait_healthy()
            yield

    def pids(self) -> dict[str, int]:
        masters = sorted(self.wait_healthy().masters, key=lambda master: not master.leads)  # a stable sort
        names = ["leader", *(f"standby {n}" for n in range(1, len(masters)))]
        slaves = {f"slave {name}": self.local.pid(name) for name in self.local.names}
        found = {name: master.pid for name, master in zip(names, masters, strict=True)}
        return found | slaves | {"router": self.local.pid("router")}

    def logs(self) -> dict[str, Path]:
        return {name: self.local.folder / f"{name}.log" for name in self.local.names}

    def restart_seconds(self, turn: int = 0) -> float:
        """Kill a standby, and return the time until the next master of its host serves. Raises CannotRun."""
        victim, began_ns = self.standby(turn), time.monotonic_ns()
        os.kill(victim.pid, signal.SIGKILL)
        host, deadline = self.inventory.host(victim.name), time.monotonic() + _SERVING_SECONDS
        return (complete(_serving(host, victim.pid, deadline)) - began_ns) / 1e9


def is_master(name: str) -> bool:
    """Check whether a name from `BenchCluster.pids` means a master."""
    return name.startswith(("leader", "standby"))


def of_masters(parts: Mapping[str, float]) -> float:
    """Return the sum of the masters' parts."""
    return sum(part for name, part in parts.items() if is_master(name))


async def _serving(host: InventoryHost, pid_before: int, deadline: float) -> int:
    """Poll the master of a host until a new process serves.

    First, try a plain socket: a refused connection takes almost no CPU time from the starting master.
    """
    while time.monotonic() < deadline:
        with socket.socket() as knock:
            listens = knock.connect_ex((host.service_ip, host.master_port)) == 0
        if listens:
            async with open_channel(host.master) as channel:
                ask = calls.master_status(channel)
                with contextlib.suppress(grpc.aio.AioRpcError):  # the old master, or not ready yet: try again
                    while time.monotonic() < deadline:
                        status = await ask(master_pb2.StatusRequest(), timeout=1)
                        if status.pid == pid_before:
                            break
                        if status.serving:
                            return time.monotonic_ns()
                        await asyncio.sleep(_TRY_SECONDS)
        await asyncio.sleep(_TRY_SECONDS)
    raise CannotRun(f"the master of {host.name} did not serve again within {_SERVING_SECONDS:g} s after it was killed")
