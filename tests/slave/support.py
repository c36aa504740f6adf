"""Real slaves on loopback, each with a folder and ports of its own; everything that was started is ended."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import grpc

from tests.waiting import until
from tinysns.local import keeper
from tinysns.local.ports import free_ports
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import slave_pb2, slave_pb2_grpc

SOURCES = Path(__file__).parents[2] / "src"
FAKE_MASTER = Path(__file__).with_name("fake_master.py")
DEADLINE_SECONDS = 60.0
SILENCE_SECONDS = 3.0  # a master speaks each 0.2 s, and a busy machine may keep it from doing so for a while


def environment(**more: str) -> dict[str, str]:
    """Return the environment for a process of the service."""
    return {**os.environ, "PYTHONPATH": str(SOURCES), **more}


def is_alive(pid: int) -> bool:
    """Zombies do not count."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


@dataclass(frozen=True)
class MasterStart:
    pid: int
    incarnation: int
    at: float  # monotonic, when it was spawned, to 10 ms


class Host:
    """One host with its slave and a fake master."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        slave, master, peer, router = free_ports(4)
        self.address, self.peer, self.router = (f"127.0.0.1:{p}" for p in (slave, peer, router))
        self.master_address = f"127.0.0.1:{master}"
        self.slave: subprocess.Popen[bytes] | None = None
        self._slaves: list[subprocess.Popen[bytes]] = []
        self.log = folder / "log"
        self.config = folder / "slave.toml"
        self.behave("serve")
        self.write_config()

    def behave(self, behaviour: str) -> None:
        """Set the behaviour of the masters that start after this call."""
        (self.folder / "behaviour").write_text(behaviour)

    def write_config(self, **settings: object) -> None:
        """`settings`: those that differ from the defaults."""
        values = {
            "name": "h1",
            "listen": self.address,
            "runtime": str(self.folder),
            "routers": [self.router],
            "master_command": [sys.executable, str(FAKE_MASTER), str(self.folder)],
            **settings,
        }
        text = "".join(f"{key} = {json.dumps(value)}\n" for key, value in values.items())
        for node, address in enumerate((self.master_address, self.peer), start=1):
            member = {"name": f"h{node}", "node": node, "address": address, "slave": self.address, "peers": address}
            text += "[[members]]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in member.items())
        self.config.write_text(text)

    def start_slave(self, **env: str) -> "subprocess.Popen[bytes]":
        with self.log.open("ab") as log:
            command = [sys.executable, "-m", "tinysns.slave", str(self.config)]
            env[keeper.VARIABLE] = str(self.folder)
            self.slave = subprocess.Popen(command, stdout=log, stderr=log, env=environment(**env))
        self._slaves.append(self.slave)
        return self.slave

    def kill_slave(self, number: signal.Signals = signal.SIGKILL) -> None:
        assert self.slave is not None
        self.slave.send_signal(number)
        self.slave.wait(DEADLINE_SECONDS)

    def command(self, mode: str, **env: str) -> "subprocess.CompletedProcess[str]":
        """One of the unit's commands, as systemd would call it."""
        command = [sys.executable, "-m", "tinysns.slave", mode, str(self.config)]
        return subprocess.run(command, env=environment(**env), capture_output=True, text=True, timeout=DEADLINE_SECONDS)

    async def status(self) -> slave_pb2.SlaveStatus | None:
        """Return None while the process does not answer."""
        async with open_channel(self.address) as channel:
            with contextlib.suppress(grpc.aio.AioRpcError):
                return await slave_pb2_grpc.SlaveStub(channel).GetStatus(slave_pb2.SlaveStatusRequest(), timeout=2.0)
        return None

    async def until(self, what: str, holds: Callable[[slave_pb2.SlaveStatus], bool]) -> slave_pb2.SlaveStatus:
        """Return the first status of the slave for which the condition holds."""
        status = None

        async def has_it() -> bool:
            nonlocal status
            status = await self.status()
            return status is not None and holds(status)

        await until(has_it, lambda: f"{what}; the status is {status}\n{self.log.read_text()}", pause_seconds=0.02)
        return status

    async def serving(self, besides: int = 0) -> slave_pb2.SlaveStatus:
        """Waits until a master serves, another one than `besides`."""
        return await self.until("serving", lambda s: s.state == "serving" and s.master_pid != besides)

    async def start(self, **settings: float) -> slave_pb2.SlaveStatus:
        """Start a slave with these settings, and wait until its master serves."""
        self.write_config(**settings)
        self.start_slave()
        return await self.serving()

    async def come_up_seconds(self) -> float:
        """Return the time from a master's first line until it serves, at the present load of this machine."""
        await self.start()
        seconds = time.monotonic() - self.starts()[-1].at
        self.kill_slave(signal.SIGTERM)
        return seconds

    def starts(self) -> list[MasterStart]:
        """All masters that ever started here."""
        file = self.folder / "starts"
        lines = file.read_text().splitlines() if file.exists() else []
        return [MasterStart(int(pid), int(n), float(at)) for pid, n, at in (line.split() for line in lines)]

    def close(self) -> None:
        for slave in self._slaves:
            slave.kill()
            slave.wait()
        keeper.kill_all(str(self.folder))  # masters outlive their slaves
