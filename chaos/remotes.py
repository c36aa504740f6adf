"""Runs commands on the hosts, each with a deadline.

paramiko keeps a connection to each host. If it cannot log in, the `ssh` program runs the commands. The hosts of a
playground are all this machine, so a shell runs theirs.
"""

import contextlib
import logging
import shlex
import subprocess
import textwrap
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Self

import paramiko

from chaos.cannot_run import CannotRun
from chaos.inventory import Inventory, InventoryHost
from chaos.ssh import log_in, ssh_command

_LOGIN_SECONDS = 60.0  # as in ansible.cfg
_SSH_OPTIONS = ("-T", "-oBatchMode=yes", "-oConnectTimeout=30", "-oServerAliveInterval=5")
_SSH_FAILED = 255  # the exit status of ssh for its own errors
# A host on which root logs in may lack sudo.
_AS_ROOT = '$(test "$(id -u)" = 0 || echo sudo -n) env SSH_CONNECTION="${SSH_CONNECTION:-}" '
_COMMAND_SECONDS = 10.0
_SILENT_SECONDS = 60.0  # the longest wait for output of a running command
_SHOWN_CHARACTERS = 100  # of a failed command, in its error
_ANSWER = "sns-chaos-answer:"

logging.getLogger("paramiko").setLevel(logging.CRITICAL)  # paramiko also raises the errors that it logs


@dataclass(eq=False)  # not frozen, because contextlib sets __traceback__
class RemoteError(Exception):
    """A command failed on a host."""

    host: str
    command: str
    exit_status: int  # -1: unknown (the connection ended, or the deadline passed)
    stderr: str

    def __str__(self) -> str:
        status = "without an exit status" if self.exit_status < 0 else f"with exit status {self.exit_status}"
        command = textwrap.shorten(self.command, _SHOWN_CHARACTERS, placeholder=" ...")
        return f"on {self.host}, `{command}` ended {status}: {self.stderr.strip() or 'no output'}"


@dataclass(frozen=True, slots=True)
class Running:
    """A running command."""

    output: Iterator[str]  # lines
    send: Callable[[str], object]  # writes to its standard input
    wait: Callable[[], int]  # returns its exit status; -1: the connection was lost
    errors: Callable[[], str]  # returns its standard error, once it has ended
    close: Callable[[], object]  # ends its standard input


class Remote(ABC):
    """One host that runs shell commands."""

    def __init__(self, host: InventoryHost) -> None:
        self.host = host

    def run(self, command: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        """Run a command, and return its output. Raises RemoteError unless it ends with status 0 in time."""
        with self._failing(command):
            status, output, errors = self._run(_command_line(command), seconds)
        output = output.partition(f"{_ANSWER}\n")[2]
        if status != 0:
            raise RemoteError(self.host.name, command, status, errors.rpartition(f"{_ANSWER}\n")[2] or output)
        return output

    def start(self, command: str, word: str) -> Running:
        """Start a command, and return once it has printed `word`. Raises RemoteError.

        The command must end when its standard input does.
        """
        with self._failing(command):
            running = self._start(_command_line(command))
            if any(line.strip() == word for line in running.output):
                return running
            errors, status = running.errors().rpartition(f"{_ANSWER}\n")[2], running.wait()
            running.close()
        raise RemoteError(self.host.name, command, status, errors)

    def as_root(self, script: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        """Run a shell script as root until a command fails, and return its output. Raises RemoteError."""
        return self.run(self.root_command(script), seconds=seconds)

    def root_command(self, script: str) -> str:
        """Return the command that runs a script as root, with SSH_CONNECTION. The playground needs no root."""
        return f"{'' if self.host.playground else _AS_ROOT}sh -euc {shlex.quote(script)}"

    @abstractmethod
    def close(self) -> None:
        """Close all connections to the host."""

    @abstractmethod
    def _run(self, line: str, seconds: float) -> tuple[int, str, str]:
        """Return the exit status, standard output and standard error of a command line."""

    @abstractmethod
    def _start(self, line: str) -> Running: ...

    @contextlib.contextmanager
    def _failing(self, command: str) -> Iterator[None]:
        try:
            yield
        except (TimeoutError, subprocess.TimeoutExpired) as e:
            raise RemoteError(self.host.name, command, -1, "timed out") from e
        except (paramiko.SSHException, OSError, EOFError, CannotRun) as e:
            raise RemoteError(self.host.name, command, -1, str(e) or type(e).__name__) from e


def _command_line(command: str) -> str:
    """Wrap a command for any login shell.

    Marks separate its output from that of login scripts. `exit` turns a signal into an exit status, because a signal
    would look like a lost connection.
    """
    return shlex.join(("sh", "-c", f"echo {_ANSWER}; echo {_ANSWER} >&2; {command}\nexit $?"))


class ParamikoRemote(Remote):
    """Runs commands over paramiko's connections."""

    def __init__(self, host: InventoryHost) -> None:
        """Log in. Raises CannotRun."""
        super().__init__(host)
        self._clients = [log_in(host)]

    def close(self) -> None:
        for client in self._clients:
            client.close()

    def _run(self, line: str, seconds: float) -> tuple[int, str, str]:
        with self._open_session() as channel:
            channel.settimeout(seconds)
            channel.exec_command(line)
            output, errors = channel.makefile().read(), channel.makefile_stderr().read()
            return channel.recv_exit_status(), output.decode(errors="replace"), errors.decode(errors="replace")

    def _start(self, line: str) -> Running:
        channel = self._open_session()
        channel.settimeout(_SILENT_SECONDS)
        channel.exec_command(line)
        return Running(
            output=channel.makefile("r"),
            send=lambda text: channel.sendall(text.encode()),
            wait=channel.recv_exit_status,
            errors=lambda: channel.makefile_stderr().read().decode(errors="replace"),
            close=channel.close,
        )

    def _open_session(self) -> paramiko.Channel:
        """Open a session. Log in again if each connection is lost or has reached sshd's MaxSessions."""
        for client in self._clients:
            with contextlib.suppress(paramiko.SSHException, OSError, EOFError):
                return _session_of(client)
        self._clients.append(client := log_in(self.host))
        return _session_of(client)


def _session_of(client: paramiko.SSHClient) -> paramiko.Channel:
    if (transport := client.get_transport()) is None:
        raise EOFError
    return transport.open_session(timeout=_COMMAND_SECONDS)


class ProgramRemote(Remote):
    """Runs each command through a child process: ssh, or a shell in the playground. Ctrl-C does not reach it."""

    def __init__(self, host: InventoryHost) -> None:
        super().__init__(host)
        self._program = ("sh", "-c") if host.playground else ssh_command(host, *_SSH_OPTIONS)

    def close(self) -> None:
        """Do nothing: each connection ends with its command."""

    def _run(self, line: str, seconds: float) -> tuple[int, str, str]:
        with self._spawn(line) as process:
            try:
                output, errors = process.communicate(timeout=seconds)
            finally:
                process.kill()
        return _exit_status(process), output, errors

    def _start(self, line: str) -> Running:
        process = self._spawn(line)
        assert process.stdout is not None
        assert process.stderr is not None

        def close() -> None:
            try:
                process.communicate(timeout=_COMMAND_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()

        return Running(
            output=process.stdout,
            send=lambda text: print(text, end="", file=process.stdin, flush=True),
            wait=lambda: _exit_status(process),
            errors=process.stderr.read,
            close=close,
        )

    def _spawn(self, line: str) -> "subprocess.Popen[str]":
        command, pipe = (*self._program, line), subprocess.PIPE
        return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, errors="replace", start_new_session=True)


def _exit_status(process: "subprocess.Popen[str]") -> int:
    return -1 if process.wait() == _SSH_FAILED else process.returncode


def open_remote(host: InventoryHost) -> Remote:
    """Log in to a host, with paramiko if possible. Raises CannotRun."""
    if host.playground:
        return ProgramRemote(host)
    with contextlib.suppress(CannotRun):  # ssh decides, and reports the reason
        return ParamikoRemote(host)
    remote = ProgramRemote(host)
    try:
        remote.run("true", seconds=_LOGIN_SECONDS)
    except RemoteError as e:
        remedy = f"check it with `ansible {host.name} -m ping`"
        raise CannotRun(f"cannot log in to {host.name} ({host.address}): {e.stderr.strip()}; {remedy}") from e
    return remote


class Remotes:
    """Connections to all hosts of the inventory, by host name. Use as a context manager."""

    def __init__(self, inventory: Inventory) -> None:
        self.inventory = inventory
        self._remotes: dict[str, Remote] = {}

    def __enter__(self) -> Self:
        """Log in to all hosts. Raises CannotRun."""
        try:
            for host in self.inventory.hosts:
                self._remotes[host.name] = open_remote(host)
        except CannotRun:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for remote in self._remotes.values():
            remote.close()

    def __getitem__(self, name: str) -> Remote:
        return self._remotes[name]
