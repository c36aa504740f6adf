"""The cluster to measure: a deployed one, or hosts on this machine with the servers of any checkout."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from bench.checkout import Checkout
from chaos.errors import CannotRun
from chaos.hosts.inventory import Inventory
from chaos.hosts.local_inventory import inventory_of
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView, look
from chaos.runner.lock import ClusterLock
from chaos.runner.preflight import check_healthy
from chaos.waiting import NotYet, complete, retry
from tinysns.client import Client
from tinysns.local.local_cluster import LocalCluster
from tinysns.operators.states import MasterState

_HEALTHY_SECONDS = 120.0
_REACHED_SECONDS = 30.0  # for a cluster that must already run
_SILENCE_SECONDS = 3.0  # as in a deployment


class BenchCluster:
    """A cluster that can be measured."""

    def __init__(self, remotes: Remotes) -> None:
        self.remotes, self.inventory = remotes, remotes.inventory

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

    def standby(self) -> MasterState:
        """Wait until the cluster is healthy, and return a standby. Raises CannotRun."""
        return next(master for master in self.wait_healthy().masters if not master.leads)

    def log_in(self, user: str) -> None:
        """Create the user if the name is not registered. Raises SnsError."""

        async def work() -> None:
            async with Client(self.inventory.router_addresses) as client:
                await client.session().login(user)

        complete(work())


@contextlib.contextmanager
def take_cluster(inventory: Inventory) -> Iterator[BenchCluster]:
    """Log in to the hosts, and lock their cluster. Raises CannotRun."""
    with Remotes(inventory) as remotes:
        # The inventory must allow this: benchmarks fill the cluster with posts, and stop its router and leaders.
        check_healthy(inventory, _REACHED_SECONDS)
        with ClusterLock(remotes):
            yield BenchCluster(remotes)


class Local(BenchCluster):
    """A cluster on this machine. It keeps its data and addresses when it is stopped. `master`: the file to run."""

    def __init__(self, checkout: Checkout, folder: Path, hosts: int, master: str, readers: int) -> None:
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
        """Let the cluster run during a `with` block. Raises CannotRun, CannotStart."""
        with self.local, self.remotes:
            self.local.start()
            self.wait_healthy()
            yield

    def pids(self) -> dict[str, int]:
        """Return the pids by name: "leader", "standby 1", "slave h1", "router" ..."""
        masters = sorted(self.wait_healthy().masters, key=lambda master: not master.leads)  # a stable sort
        names = ["leader", *(f"standby {n}" for n in range(1, len(masters)))]
        slaves = {f"slave {name}": self.local.pid(name) for name in self.local.names}
        found = {name: master.pid for name, master in zip(names, masters, strict=True)}
        return found | slaves | {"router": self.local.pid("router")}

    def logs(self) -> dict[str, Path]:
        """Return the log file of each host. It contains the lines of slave and master."""
        return {name: self.local.folder / f"{name}.log" for name in self.local.names}
