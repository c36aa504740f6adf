"""What the workloads need from a system: a cluster, a writer and subscribers. Also the parts that the peers share."""

import asyncio
import contextlib
import os
import shutil
import signal
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from bench.checkout import ROOT
from bench.clients import Crowd
from bench.writers import Writer
from chaos.errors import CannotRun
from chaos.traffic.helpers import with_death_signal

HOST = "127.0.0.1"
NODES = range(3)
TRY_SECONDS = 0.02  # the shortest timeout of a peer's writer

_AGAIN_SECONDS = 0.005  # after a node has refused a post
_UNPACKED = ROOT / "build/etcd/usr/bin"  # by scripts/setup


class PeerCrowd(Crowd):
    """Subscribers of a peer. They read the posts of the author whose name is the tag, from the `ports` in turn."""

    _AT_ONCE = 4  # more would block the event loop for so long that others time out

    def __init__(self, ports: Sequence[int], first: int) -> None:
        super().__init__()
        self._ports, self._first = ports, first

    def _port(self, index: int) -> int:
        return self._ports[(self._first + index) % len(self._ports)]


class Cluster(ABC):
    """Three nodes with their files in `folder`. `tuned`: with short timers instead of the default ones."""

    def __init__(self, folder: Path, tuned: bool) -> None:
        self.folder, self.tuned = folder, tuned

    @abstractmethod
    def conditions(self) -> str:
        """Describe version, settings and client. Raises CannotRun if the system is not installed."""

    @abstractmethod
    def running(self) -> contextlib.AbstractContextManager[None]:
        """Run the nodes during a `with` block."""

    @abstractmethod
    async def prepare(self, authors: Sequence[str], subscribers: int) -> None:
        """Create what these authors need, each with so many subscribers."""

    @abstractmethod
    async def leader(self) -> int:
        """Wait until the cluster is healthy: all nodes serve under one leader. Return it. Raises TimeoutError."""

    @abstractmethod
    def pid(self, node: int) -> int:
        """Return the process that has the node's vote and data."""

    @abstractmethod
    def restart(self, node: int) -> None:
        """Start a killed node again."""

    @abstractmethod
    def writer(self, *, faults: bool) -> Writer:
        """Return a new writer. `faults`: it must survive the loss of a node."""

    @abstractmethod
    def crowd(self, author: str, first: int) -> Callable[[], Crowd]:
        """Return what creates the author's subscribers. They use the nodes in turn, unless they choose themselves."""

    def course_writer(self) -> Writer | None:
        """Return a course client, if the system serves them."""
        return None

    def pids(self) -> dict[str, int]:
        """Return all server processes by name."""
        return {f"node {node}": self.pid(node) for node in NODES}

    def connecting_seconds(self, subscribers: int) -> float:
        """Return for how long so many subscribers still open connections after their first post."""
        return 0.0


class PeerCluster(Cluster):
    """A cluster with one process for each node. The processes also end if this one is killed."""

    def __init__(self, folder: Path, tuned: bool) -> None:
        super().__init__(folder, tuned)
        self._processes: dict[int, subprocess.Popen[bytes]] = {}

    @abstractmethod
    def command(self, node: int) -> Sequence[str]:
        """Return the command that starts a node in `folder`."""

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        try:
            for node in NODES:
                self._start(node)
            yield
        finally:
            for process in self._processes.values():
                process.send_signal(signal.SIGKILL)
            for process in self._processes.values():
                process.wait()

    def pid(self, node: int) -> int:
        return self._processes[node].pid

    def restart(self, node: int) -> None:
        self._processes[node].wait()
        self._start(node)

    def _start(self, node: int) -> None:
        with (self.folder / f"n{node}.log").open("ab") as log:
            self._processes[node] = subprocess.Popen(
                with_death_signal("KILL", *self.command(node)),
                cwd=self.folder,
                env={},  # variables such as ETCD_NAME or GOMAXPROCS would change the settings
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # like the hosts of Tiny SNS: Linux may share CPU time by session
            )


class PeerWriter(Writer):
    """Posts to the leader, and keeps a connection to each node.

    The peers' clients do not send a post again by themselves. With `faults`, this class does that: after one short try,
    it tries all nodes side by side, and stays with the first that acknowledges.
    """

    def __init__(self, ports: Sequence[int], faults: bool) -> None:
        self.ports, self.faults = ports, faults
        self._node = 0
        self._usual_seconds = 0.1  # a moving average of the posts that needed one try

    @abstractmethod
    async def open(self, node: int) -> None:
        """Have a working connection to this node."""

    @abstractmethod
    async def send(self, node: int, author: str, number: int) -> None:
        """Post once. With `faults`, the system must store the post only once, however often it is sent."""

    async def connect(self, leader: int) -> None:
        for node in NODES:
            await self.open(node)
        self._node = leader

    async def post(self, author: str, number: int) -> None:
        if not self.faults:
            await self.send(self._node, author, number)
            return
        began = time.monotonic()
        if await self._try(self._node, author, number):
            self._usual_seconds += (time.monotonic() - began - self._usual_seconds) / 10
            return
        done = asyncio.Event()
        racers = [asyncio.create_task(self._insist(node, author, number, done)) for node in NODES]
        await done.wait()
        for racer in racers:
            racer.cancel()

    async def _insist(self, node: int, author: str, number: int, done: asyncio.Event) -> None:
        while not done.is_set():
            if await self._try(node, author, number) and not done.is_set():
                self._node = node
                done.set()

    async def _try(self, node: int, author: str, number: int) -> bool:
        try:
            # On a busy machine or a slow disk, TRY_SECONDS would let no try finish.
            async with asyncio.timeout(max(TRY_SECONDS, 5 * self._usual_seconds)):
                await self.send(node, author, number)
        except TimeoutError:
            return False
        except Exception:  # each library has its own errors for a lost node or leader
            await asyncio.sleep(_AGAIN_SECONDS)
            return False
        return True


def find_program(name: str, remedy: str) -> str:
    """Return the path of a peer's server. Raises CannotRun."""
    if found := shutil.which(name) or shutil.which(name, path=_UNPACKED):
        return os.path.abspath(found)
    raise CannotRun(f"{name} is not on the PATH; {remedy}")


def version_of(program: str) -> str:
    """Return the last word of the first line that `program --version` prints, such as "3.4.23"."""
    printed = subprocess.run((program, "--version"), capture_output=True, text=True).stdout
    return printed.partition("\n")[0].rpartition(" ")[2].removeprefix("v")
