"""A cluster on this machine: a router, and a slave with its master for each host, with all files below one folder.

    with LocalCluster(Path("/tmp/sns"), hosts=3) as cluster:
        cluster.start()
        await cluster.ready()
        async with cluster.client() as client: ...

Programs and settings are those of a deploy. There is no systemd: `revive` starts a slave or router that was killed. All
processes end with the block, and with the process that started them (keeper.py). The folder keeps data and
certificates for the next cluster in it.
"""

import asyncio
import os
import signal
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from types import TracebackType
from typing import Self

import grpc

from tinysns.client import Client, Limits
from tinysns.domain.events import Ended
from tinysns.local import keeper
from tinysns.local.cuts import Cuts
from tinysns.local.local_settings import LocalHost, Table, certificate, relay_routes, settings_files, to_toml
from tinysns.local.ports import free_ports
from tinysns.local.published import on_all_addresses, with_fixed_ports
from tinysns.rpc import calls
from tinysns.rpc.tls import MASTER, OPERATOR, ROUTER, opener, opener_for_clients
from tinysns.runtime import failed_starts, pidlock
from tinysns.runtime.pidfd import open_process
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import Tls
from tinysns.runtime.tasks import readable
from tinysns.wire.v1 import master_pb2, router_pb2

HOWEVER_SLOW = Limits(deadline_seconds=120.0, connect_seconds=120.0)
"""For clients: on a busy machine a master takes many seconds to start."""

_CREATE_MEMBERS = """
import sys
from pathlib import Path
from tinysns.master import founding
from tinysns.runtime.settings import MasterSettings, load
members = [load(Path(file), MasterSettings) for file in sys.argv[1:]]
for member in members:
    founding.invite(member, "local")
for member in members:
    founding.confirm(member)
"""
_NETWORK = "network"
_LONGEST_SOCKET_PATH = 107  # unix(7)
_STOP_SECONDS = 30.0
_AGAIN_SECONDS = 0.05


async def until(condition: Callable[[], Awaitable[object]], what: str, seconds: float = 120.0) -> None:
    """Poll until the condition holds. Raise TimeoutError, which names `what`."""
    end = time.monotonic() + seconds
    while not await condition():
        if time.monotonic() > end:
            raise TimeoutError(f"not within {seconds:g} s: {what}")
        await asyncio.sleep(_AGAIN_SECONDS)


class LocalCluster:
    """`hosts` voters and then `readers` readers, named h1, h2 ... The router belongs to h1, and each other voter has a
    backup router. `first_ports`: the ports without TLS of the router and of h1's master; None: any free ones.
    `earlier`: the `hosts` of an earlier cluster of this size, to use their ports again.
    `published`: whether all ports without TLS are fixed, and open on all addresses (published.py).

    `settings`: more of them for all processes of a kind ("master", "slave", "router") or for that of one host
    ("h2/master"). Those for "router" are for backup routers, too. `run_master`, `run_slave`: what Python runs as such a
    process. `metrics`: whether each process serves them. `can_be_cut`: whether the hosts reach each other through
    network.py, so that `cuts` take effect.

    For another release: `python` is that of its environment, and `adapt` returns what it understands of the settings in
    a file.
    """

    def __init__(
        self,
        folder: Path,
        hosts: int = 4,
        *,
        readers: int = 0,
        first_ports: tuple[int, int] | None = None,
        earlier: Mapping[str, LocalHost] | None = None,
        published: bool = False,
        settings: Mapping[str, Table] | None = None,
        run_master: Sequence[str] = ("-m", "tinysns.master"),
        run_slave: Sequence[str] = ("-m", "tinysns.slave"),
        metrics: bool = False,
        can_be_cut: bool = False,
        python: str | Path = sys.executable,
        adapt: Callable[[str, Table], Table] = lambda kind, table: table,
    ) -> None:
        """Write the settings. Raises CannotStart if the folder cannot be used."""
        self.folder, self._run_slave = folder.resolve(), run_slave
        self._python = (str(python), "-P")  # do not import modules from the current folder
        # Where containers forbid to keep byte code, each of the processes would compile the same sources.
        kept = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
        self._environment = kept | {keeper.VARIABLE: str(self.folder)}
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        self._keeper: subprocess.Popen[bytes] | None = None
        self.hosts = dict(earlier or {f"h{n}": _host(n, n <= hosts, metrics) for n in range(1, hosts + readers + 1)})
        if first_ports:
            router, master = (f"127.0.0.1:{port}" for port in first_ports)
            self.hosts["h1"] = replace(self.hosts["h1"], router=router, master=master)
        if published:
            self.hosts = {name: with_fixed_ports(host) for name, host in self.hosts.items()}
        self.names = list(self.hosts)
        self.voters, self.readers = self.names[:hosts], self.names[hosts:]
        self.masters = {name: host.master for name, host in self.hosts.items()}
        self.slaves = {name: host.slave for name, host in self.hosts.items()}
        self.backup_routers = {name: self.hosts[name].router for name in self.voters[1:]}
        self.router = self.hosts["h1"].router
        self.routers = (self.router, *self.backup_routers.values())
        # The addresses for the client library.
        self.ca = self.folder / "pki/ca.pem"
        self.client_masters = {name: host.tls_master for name, host in self.hosts.items()}
        self.client_routers = tuple(self.hosts[name].tls_router for name in self.voters)
        if len(f"{self.folder}/{self.names[-1]}/run/slave.sock") > _LONGEST_SOCKET_PATH:
            raise CannotStart(f"{self.folder} is too long a path for sockets; use a shorter one")
        self.cuts, self._can_be_cut = Cuts(self.folder), can_be_cut
        files: dict[str, Table] = {}
        for host in self.hosts.values():
            seen = [other.seen_by(host) if can_be_cut else other for other in self.hosts.values()]
            files |= settings_files(self.folder, host, seen, settings or {}, (*self._python, *run_master))
        try:
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)  # it holds keys
            self._take_folder()  # first: another cluster may be reading its settings
            for name in self.names:
                (self.folder / name / "data").mkdir(parents=True, exist_ok=True)
                (self.folder / name / "run").mkdir(exist_ok=True)
            for file, table in files.items():
                content = on_all_addresses(table) if published else table
                (self.folder / file).write_text(to_toml(adapt(Path(file).stem, content)))
        except BaseException as e:  # including Ctrl-C
            self.end()
            if isinstance(e, OSError):
                raise CannotStart(f"cannot write to {self.folder}: {e.strerror}") from e
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.end()

    def start(self) -> None:
        """Start everything that is not running. Raises CannotStart."""
        self._take_folder()
        self.create()
        if self._can_be_cut and _NETWORK not in self._processes:
            self._start_network()
        for name in ("router", *self.names):
            self.revive(name)

    def create(self) -> None:
        """Make certificates and members where there are none yet. Raises CannotStart."""
        holders = [f"{name}.{role}" for name in self.names for role in (MASTER, ROUTER, OPERATOR)]
        commands: list[Sequence[str | Path]] = []
        if not all((self.folder / f"pki/{holder}.pem").exists() for holder in holders):
            commands.append((sys.executable, "-P", "-m", "tinysns.local.authority", self.folder / "pki", *holders))
        created = len([*self.folder.glob("h*/data/cluster.json")])
        if created not in (0, len(self.names)):
            sentence = f"{self.folder} holds a cluster of {created} hosts, not {len(self.names)}"
            raise CannotStart(f"{sentence}; use another folder, or delete it")
        if not created:
            files = [self.folder / name / "master.toml" for name in self.names]
            commands.append((*self._python, "-c", _CREATE_MEMBERS, *files))
        output = subprocess.PIPE
        beside_each_other = [  # in sessions of their own, or Ctrl-C would look like their failure
            subprocess.Popen(command, stdout=output, stderr=output, env=self._environment, start_new_session=True)
            for command in commands
        ]
        for process in beside_each_other:
            _, errors = process.communicate()
            if process.returncode:
                raise CannotStart(f"cannot create a cluster in {self.folder}: {_last_line(errors.decode())}")

    def revive(self, name: str) -> None:
        """Start the slave of a host, or "router", unless it runs."""
        process = self._processes.get(name)
        if process is not None and process.poll() is None:
            return
        run = ("-m", "tinysns.router", "router.toml") if name == "router" else (*self._run_slave, f"{name}/slave.toml")
        *program, settings = run
        host = self.folder / ("h1" if name == "router" else name)
        kind = "router" if name == "router" else "slave"
        failed_starts.delete_reason(host / "run", kind)
        variables = {keeper.HOST_VARIABLE: str(host), failed_starts.MASTER_VARIABLE: str(host / "run")}
        with (self.folder / f"{name}.log").open("ab", buffering=0) as log:
            if process is not None:  # as systemd logs it on a real host
                with suppress(OSError):  # a full disk must not prevent the restart
                    log.write(f"{Ended.of(kind, process.pid, process.returncode, time.time())}\n".encode())
            self._processes[name] = subprocess.Popen(
                (*self._python, *program, self.folder / settings),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self._environment | variables,
                start_new_session=True,  # Ctrl-C is for the process that started it
            )

    def _start_network(self) -> None:
        """Return once the relays listen. A master that found none would connect to its peers directly."""
        self.cuts.folder.mkdir(exist_ok=True)
        self.cuts.remove_all()
        routes = relay_routes([*self.hosts.values()])
        with (self.folder / f"{_NETWORK}.log").open("ab") as log:
            process = self._processes[_NETWORK] = subprocess.Popen(
                (sys.executable, "-P", "-m", "tinysns.local.network", self.folder, *routes),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=log,
                env=self._environment,
                start_new_session=True,
            )
        assert process.stdout is not None
        with process.stdout:
            if not process.stdout.readline():
                process.wait()
        self._check(_NETWORK)

    def _take_folder(self) -> None:
        """Start the keeper, which holds the lock of the folder. Raises CannotStart if another cluster uses it."""
        if self._keeper is not None:
            return
        while not isinstance(found := pidlock.claim(self.folder / "lock"), pidlock.Claim):
            if found is not None:
                os.close(found.pidfd)
                raise CannotStart(f"process {found.pid} runs a cluster in {self.folder}; end it, or use another folder")
            time.sleep(_AGAIN_SECONDS)  # that process has ended, and its keeper is about to
        keeper.kill_all(str(self.folder))  # leftovers of a cluster whose keeper was killed
        self._keeper = subprocess.Popen(
            (sys.executable, "-P", "-S", keeper.__file__, str(self.folder)),
            env=os.environ | {"PYTHONPATH": str(Path(keeper.__file__).parents[2])},
            stdin=subprocess.PIPE,
            pass_fds=(found.descriptor,),
            start_new_session=True,
        )
        found.pass_to(os.getpid())

    def delete_at_end(self, path: Path) -> None:
        """Let the keeper delete this file or folder once no process is left, even if this process is killed."""
        assert self._keeper is not None, "it starts with the cluster"
        assert self._keeper.stdin is not None
        self._keeper.stdin.write(os.fsencode(path) + b"\0")
        self._keeper.stdin.flush()

    def end(self) -> None:
        """Stop all processes in order. The keeper kills what is still there then, like masters without a slave."""
        try:
            servers = [process for name, process in self._processes.items() if name != _NETWORK]  # they still need it
            for process in servers:
                process.terminate()
            for process in servers:
                with suppress(subprocess.TimeoutExpired):
                    process.wait(_STOP_SECONDS)
        finally:
            if self._keeper is not None:
                self._keeper.communicate()
                self._keeper = None
            while self._processes:
                self._processes.popitem()[1].wait()

    def pid(self, name: str) -> int:
        """Return the pid of a host's slave, or of "router"."""
        return self._processes[name].pid

    def kill(self, name: str) -> None:
        """Send SIGKILL to the slave of a host, or to "router"."""
        process = self._processes.pop(name)
        process.kill()
        process.wait()

    def kill_host(self, name: str) -> None:
        """Kill all processes of a host, as a power failure does. Return when none is left."""
        for process in self._processes.keys() & _programs(name):
            self.kill(process)
        keeper.kill_all(str(self.folder / name), keeper.HOST_VARIABLE)

    def revive_host(self, name: str) -> None:
        """Start the processes of a host that do not run."""
        for process in _programs(name):
            self.revive(process)

    def stop_slave(self, name: str) -> int:
        """Send SIGTERM, as `systemctl stop` does, and return the exit status."""
        process = self._processes.pop(name)
        process.terminate()
        return process.wait()

    def master_pid(self, name: str) -> int:
        """Return the pid of a host's master. Raise ValueError while there is none."""
        return int((self.folder / name / "run/master.lock").read_text())

    def kill_master(self, name: str) -> None:
        os.kill(self.master_pid(name), signal.SIGKILL)

    def client(self, limits: Limits = HOWEVER_SLOW) -> Client:
        return Client(self.client_routers, ca=self.ca, limits=limits)

    def to_master(self, address: str) -> grpc.aio.Channel:
        """A channel of an operator to the master that clients know at this address."""
        host = next(host for host in self.hosts.values() if host.master == address)
        return opener(Tls(*certificate(self.folder, f"{host.name}.{OPERATOR}")), MASTER)(host.inner_master)

    async def master_status(self, name: str, seconds: float = 10.0) -> master_pb2.MasterStatus | None:
        """Return the status of a master, or None if it does not answer in time."""
        async with opener_for_clients(self.ca, MASTER)(self.client_masters[name]) as channel:
            with suppress(grpc.aio.AioRpcError):
                return await calls.master_status(channel)(master_pb2.StatusRequest(), timeout=seconds)
        return None

    async def route(self, router: str) -> router_pb2.Route | None:
        """Return the route that this router gives a new client, or None after an error."""
        ca = self.ca if router in self.client_routers else None
        async with opener_for_clients(ca, ROUTER)(router) as channel:
            with suppress(grpc.aio.AioRpcError):
                return await calls.route(channel)(router_pb2.RouteRequest(), timeout=10)
        return None

    async def leader(self) -> str:
        """The host of the leader, once all masters serve and agree. Raises CannotStart, TimeoutError."""
        leaders: list[str] = []
        order = list(self.names)

        async def agreed() -> bool:
            self.check_processes()
            found = []
            for name in order:  # not all at once: while they start, each question takes time from them
                status = await self.master_status(name)
                if status is None or not status.serving:
                    order.sort(key=lambda other: other != name)  # ask it first next time
                    return False
                found.append(status)
            leaders[:] = [status.name for status in found if status.role == master_pb2.LEADER]
            return len(leaders) == 1 == len({status.leader for status in found})

        await until(agreed, f"all masters serve under one leader; see the logs in {self.folder}")
        return leaders[0]

    async def ready(self) -> None:
        """Return once clients can use the cluster by any router. Raises CannotStart, TimeoutError."""
        await self.leader()

        async def routed() -> bool:
            self.check_processes()
            routes = await asyncio.gather(*map(self.route, self.client_routers))
            return all(route is not None and len(route.backups) == len(self.names) - 1 for route in routes)

        await until(routed, f"all routers know all masters; see the logs in {self.folder}")

    def check_processes(self) -> None:
        """Raise CannotStart if a slave, the router or the network has ended by itself."""
        for name in self._processes:
            self._check(name)

    async def watch_network(self) -> None:
        """Wait as long as the process of the network runs. Then raise CannotStart."""
        process = self._processes[_NETWORK]
        pidfd = open_process(process.pid)
        try:
            await readable(pidfd)
        finally:
            os.close(pidfd)
        raise CannotStart(f"the relay between the hosts has ended with status {process.wait()}; start again")

    def _check(self, name: str) -> None:
        if self._processes[name].poll() is not None:
            log = (self.folder / f"{name}.log").read_text(errors="replace")
            raise CannotStart(f"{name} has ended: {_last_line(log)}")


def _last_line(text: str) -> str:
    return text.strip().rpartition("\n")[2] or "its log is empty"


def _programs(host: str) -> tuple[str, ...]:
    """The processes that systemd would start on this host."""
    return ("router", host) if host == "h1" else (host,)


def _host(n: int, votes: bool, metrics: bool) -> LocalHost:
    kinds = (("master", "slave", "router") if n == 1 else ("master", "slave")) if metrics else ()
    addresses = [f"127.0.0.1:{port}" for port in free_ports(8 + len(kinds))]
    return LocalHost(f"h{n}", n, votes, dict(zip(kinds, addresses[8:], strict=True)), *addresses[:8])
