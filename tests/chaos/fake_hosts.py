"""A cluster of four hosts that are all this machine: what faults do to a host is done here, without sudo."""

import subprocess
import time
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

from chaos.hosts.inventory import Inventory, InventoryHost
from chaos.hosts.remotes import RemoteError
from chaos.hosts.status import ClusterView
from tinysns.operators.states import KnownMaster, MasterState, RouterState, SlaveState
from tinysns.runtime.access import user_name

HOSTS = tuple(
    InventoryHost(
        name=f"h{n}",
        groups=frozenset({"masters", "router"} if n == 1 else {"masters"}),
        rank=n,
        address=f"10.1.0.{n}",
        service_ip=f"10.0.0.{n}",
        master_port=3011,
        slave_port=3012,
        router_port=3010,
        service_user=user_name(),
    )
    for n in (1, 2, 3, 4)
)


def cluster(leader: int = 2, term: int = 5, readers: int = 0) -> ClusterView:
    """Return the status of four healthy hosts. The last `readers` of them do not vote."""
    voters = len(HOSTS) - readers
    masters = tuple(
        MasterState(
            host.master,
            name=host.name,
            node=n,
            pid=100 + n,
            incarnation=7,
            has_checksums=True,
            serving=True,
            role="leader" if n == leader else "follower",
            leader=leader,
            term=term,
            reader=n > voters,
            voters=tuple(range(1, voters + 1)),
            learners=tuple(range(voters + 1, len(HOSTS) + 1)),
        )
        for n, host in enumerate(HOSTS, 1)
    )
    slaves = tuple(
        SlaveState(host.slave, name=host.name, pid=200 + n, state="serving", master_pid=100 + n)
        for n, host in enumerate(HOSTS, 1)
    )
    known = tuple(KnownMaster(host.master, host.name, connected=True) for host in HOSTS)
    routers = tuple(
        RouterState(host.router, name=host.name, pid=300 + n, masters=known) for n, host in enumerate(HOSTS)
    )
    return ClusterView(routers[:1], masters, slaves, routers[1:])


class FakeHosts:
    """Stands for the connections to all hosts. `cgroup`: of the unit, as systemd would say; that of this process."""

    clock_ahead_ns = 0

    def __init__(self, main_pid: int = 0, cgroup: str = "", user: str = HOSTS[0].service_user) -> None:
        own = Path("/proc/self/cgroup").read_text().splitlines()
        self.host, self._main_pid = replace(HOSTS[0], service_user=user), main_pid
        self._cgroup = cgroup or max((line.split(":", 2)[2] for line in own), key=len)
        self.inventory = Inventory(Path("inventory.yml"), HOSTS)

    def __getitem__(self, name: str) -> "FakeHosts":
        return self

    def run(self, command: str, *, seconds: float = 60) -> str:
        if command.startswith("systemctl show"):
            return f"{self._main_pid}\n{self._cgroup}\n"
        return self.as_root(command, seconds=seconds)

    def start(self, command: str, word: str) -> SimpleNamespace:
        """Answer as another machine does when the runner reads its clock."""
        answers = ["+0530 another-boot-id"]
        return SimpleNamespace(
            output=iter(answers.pop, None),
            send=lambda _: answers.append(str(time.time_ns() + self.clock_ahead_ns)),
            close=str,
        )

    def as_root(self, script: str, *, seconds: float = 60) -> str:
        done = subprocess.run(("sh", "-euc", script), capture_output=True, text=True, timeout=seconds)
        if done.returncode:
            raise RemoteError("here", script, done.returncode, done.stderr)
        return done.stdout
