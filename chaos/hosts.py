"""Runs commands on the hosts over SSH, with one connection for each host and a deadline for each command.

The hosts of a playground are all this machine. Their commands are child processes of the runner.
"""

import logging
import shlex
import subprocess
import textwrap
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from types import TracebackType
from typing import Protocol, Self

import paramiko

from chaos.errors import CannotRun
from chaos.inventory import Host, Inventory
from chaos.ssh import connect, find_way

_CONNECT_SECONDS = 5.0
_COMMAND_SECONDS = 10.0
_SILENT_SECONDS = 60.0  # the longest wait for output of a running command
_SHOWN_CHARACTERS = 100  # of a failed command, in its error
_ANSWER = "sns-chaos-answer:"

logging.getLogger("paramiko").setLevel(logging.CRITICAL)  # paramiko also raises the errors that it logs


@dataclass(frozen=True, slots=True)
class RemoteError(Exception):
    """A command failed on a host."""

    host: str
    command: str
    exit_status: int  # -1: unknown (the connection ended, or the deadline passed)
    stderr: str

    def __str__(self) -> str:
        status = "without an exit status" if self.exit_status < 0 else f"with exit status {self.exit_status}"
        command = textwrap.shorten(self.command, _SHOWN_CHARACTERS, placeholder=" ...")
        return f"on {self.host}, `{command}` ended {status}: {self.stderr.strip() or 'it said nothing'}"


class Deadline(Exception):
    """A condition was not met in time. str() says what was missing."""


def wait_until(
    condition: Callable[[], str],
    seconds: float,
    *,
    every_seconds: float = 0.1,
    clock: Callable[[], float] = time.monotonic,
) -> None:
    """Poll `condition` until it returns "". Until then, it returns what is missing. Raises Deadline.

    Use this only if no event reports the change. `clock` measures the seconds.
    """
    end = clock() + seconds
    while missing := condition():
        if clock() + every_seconds > end:
            raise Deadline(f"after {seconds:g} s: {missing}")
        time.sleep(every_seconds)


class Held(Protocol):
    """A command that holds something, for example a lock, until it ends."""

    def wait(self) -> bool:
        """Wait for its end. Return False if only the connection was lost."""

    def close(self) -> None:
        """End the command's standard input, and therefore the command."""


@dataclass(frozen=True, slots=True)
class Running:
    """A running command, and its output."""

    channel: paramiko.Channel
    output: paramiko.ChannelFile

    def tell(self, line: str) -> None:
        self.channel.sendall(f"{line}\n".encode())

    def wait(self) -> bool:
        """Wait for the end of the command. Return False if only the connection was lost."""
        self.channel.recv_exit_status()
        return self.channel.get_transport().is_active()

    def close(self) -> None:
        """Close the connection, which also ends the command's standard input."""
        self.channel.close()


@dataclass(frozen=True, slots=True)
class RunningHere:
    """A running command on this machine."""

    process: "subprocess.Popen[str]"

    def wait(self) -> bool:
        self.process.wait()
        return True

    def close(self) -> None:
        self.process.communicate()


class Remote:
    """One host and its SSH connection, which is opened again after a loss."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self._client = paramiko.SSHClient()

    def connect(self) -> None:
        """Connect to the host. Raises CannotRun."""
        way = find_way(self.host)
        client = paramiko.SSHClient()  # rejects unknown host keys
        if way.trusts_new_keys:
            client.set_missing_host_key_policy(paramiko.WarningPolicy())
        try:
            for file in way.known_hosts:
                client.load_host_keys(file)
            client.connect(
                way.key_alias or way.hostname,
                port=22 if way.key_alias else way.port,  # only selects the host key: the socket is connected
                username=way.user or None,
                key_filename=list(way.keys) or None,  # type: ignore[arg-type]  # the stubs lack the list
                allow_agent=not way.only_these_keys,
                look_for_keys=False,  # `ssh -G` has listed them
                timeout=_CONNECT_SECONDS,
                banner_timeout=_CONNECT_SECONDS,
                auth_timeout=_CONNECT_SECONDS,
                sock=connect(way),
            )
        except (paramiko.SSHException, OSError, EOFError, subprocess.TimeoutExpired) as e:
            client.close()
            raise CannotRun(
                f"{self.host.name} ({self.host.address}) cannot be reached by SSH: {e or type(e).__name__};"
                f" `ansible {self.host.name} -m ping` must work"
            ) from e
        if transport := client.get_transport():
            transport.set_keepalive(2)
        self._client = client

    def run(self, command: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        """Run a command, and return its output. Raises RemoteError unless it ends with status 0 in time."""
        # Marks the beginning of the output, because a login script may print something first.
        marked = shlex.join(("sh", "-c", f"echo {_ANSWER}; {command}"))
        try:
            if not self._connected:
                self.connect()
            _, out, err = self._client.exec_command(marked, timeout=seconds)
            text = out.read().decode(errors="replace").partition(f"{_ANSWER}\n")[2]
            status, complaint = out.channel.recv_exit_status(), err.read().decode(errors="replace")
        except (paramiko.SSHException, OSError, EOFError, CannotRun) as e:  # OSError: TimeoutError too
            raise RemoteError(self.host.name, command, -1, str(e) or type(e).__name__) from e
        if status != 0:
            raise RemoteError(self.host.name, command, status, complaint or text)
        return text

    def as_root(self, script: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        """Run a shell script as root until a command fails, and return its output. Raises RemoteError."""
        return self.run(f"sudo -n sh -c {shlex.quote('set -eu' + chr(10) + script)}", seconds=seconds)

    def start_as_root(self, script: str, word: str) -> Held:
        """Start a shell script as root, and return once it has printed `word`. Raises RemoteError.

        The script must end when its standard input does.
        """
        return self.start(f"sudo -n sh -euc {shlex.quote(script)}", word)

    def start(self, command: str, word: str) -> "Running":
        """Start a command, and return once it has printed `word`. Raises RemoteError.

        The command must end when its standard input does.
        """
        try:
            if not self._connected:
                self.connect()
            transport = self._client.get_transport()
            assert transport is not None  # it is connected
            channel = transport.open_session(timeout=_COMMAND_SECONDS)
            channel.settimeout(_SILENT_SECONDS)
            channel.exec_command(command)
            running = Running(channel, channel.makefile("r"))
            for line in running.output:  # a login script may print something first
                if line.strip() == word:
                    return running
            complaint = channel.makefile_stderr("r").read().decode(errors="replace")
            raise RemoteError(self.host.name, command, channel.recv_exit_status(), complaint)
        except (paramiko.SSHException, OSError, EOFError, CannotRun) as e:
            raise RemoteError(self.host.name, command, -1, str(e) or type(e).__name__) from e

    def close(self) -> None:
        self._client.close()

    @property
    def _connected(self) -> bool:
        transport = self._client.get_transport()
        return transport is not None and transport.is_active()


class LocalRemote(Remote):
    """A host of the playground. Its processes belong to the runner's user, so nothing needs root."""

    def connect(self) -> None:
        """Do nothing: the host is this machine."""

    def run(self, command: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        try:
            done = subprocess.run(
                ("sh", "-c", command),
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                errors="replace",
                timeout=seconds,
                start_new_session=True,  # Ctrl-C is for the runner
            )
        except (OSError, subprocess.TimeoutExpired) as e:
            raise RemoteError(self.host.name, command, -1, str(e)) from e
        if done.returncode != 0:
            raise RemoteError(self.host.name, command, done.returncode, done.stderr or done.stdout)
        return done.stdout

    def as_root(self, script: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        return self.run(f"set -eu\n{script}", seconds=seconds)

    def start_as_root(self, script: str, word: str) -> Held:
        pipe = subprocess.PIPE
        process = subprocess.Popen(
            ("sh", "-euc", script), stdin=pipe, stdout=pipe, stderr=pipe, text=True, start_new_session=True
        )
        assert process.stdout is not None
        if process.stdout.readline().strip() == word:
            return RunningHere(process)
        _, complaint = process.communicate()
        raise RemoteError(self.host.name, script, process.returncode, complaint)


class Remotes:
    """Connections to all hosts of the inventory, by host name. Use as a context manager."""

    def __init__(self, inventory: Inventory) -> None:
        self.inventory = inventory
        self._remotes = {host.name: LocalRemote(host) if host.playground else Remote(host) for host in inventory.hosts}

    def __enter__(self) -> Self:
        """Connect to all hosts. Raises CannotRun if one cannot be reached."""
        try:
            for remote in self._remotes.values():
                remote.connect()
        except CannotRun:
            self._close()
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._close()

    def __getitem__(self, name: str) -> Remote:
        return self._remotes[name]

    def _close(self) -> None:
        for remote in self._remotes.values():
            remote.close()


def first_line(text: str) -> str:
    """Return the first line without the blanks around it; empty if there is none."""
    lines: Sequence[str] = text.strip().splitlines()
    return lines[0].strip() if lines else ""
