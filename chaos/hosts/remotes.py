"""Runs commands on the hosts, each with a deadline.

The commands of a host share one login, which is paramiko's for a direct connection and that of the `ssh` program for
one through a proxy. If the host is this machine, a shell runs its commands.
"""

import contextlib
import logging
import shlex
import sys
import tempfile
import textwrap
from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import paramiko

from chaos.errors import CannotRun
from chaos.hosts.channel import LOST, InProcess, OnChannel, Running, time_limit
from chaos.hosts.inventory import Inventory, InventoryHost
from chaos.hosts.passwords import write_printer
from chaos.hosts.ssh import find_settings, log_in, ssh_command

_LOGIN_SECONDS = 60.0  # as in ansible.cfg
_SSH_OPTIONS = ("-T", "-oConnectTimeout=30", "-oServerAliveInterval=5", "-oNumberOfPasswordPrompts=1")
_SHARED_LOGIN = ("-oControlMaster=auto", "-oControlPersist=10m")  # it ends by itself after a crash of the runner
_COMMAND_SECONDS = 10.0
_START_SECONDS = 60.0  # for all output of a command that keeps running
_SHOWN_CHARACTERS = 100  # of a failed command, in its error
_ANSWER = "sns-chaos-answer:"  # separates the output of a command from that of login scripts
# Login shells differ in their quoting, so they see only this line. The command is the first line of standard input.
# `exit` turns a signal into an exit status, because a signal would look like a lost connection.
_LINE = f"""sh -c 'echo {_ANSWER}; echo {_ANSWER} >&2; read -r line && eval "$(printf %b "$line")"; exit $?'"""
_SUDO = '$(test "$(id -u)" = 0 || echo sudo -n -k)'  # a host on which root logs in may lack sudo
_SUDO_WITH_PASSWORD = "sudo -S -k -p ''"  # with -k, sudo always reads the password, so it never reaches the command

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


class Remote(ABC):
    """One host that runs shell commands."""

    def __init__(self, host: InventoryHost) -> None:
        self.host = host
        self._sudo_needs_password = False

    def run(self, command: str, *, seconds: float = _COMMAND_SECONDS, root: bool = False) -> str:
        """Run a command, and return its output. Raises RemoteError unless it ends with status 0 in time."""
        with self._failing(command), contextlib.closing(self._send(command, seconds, root)) as running:
            running.end_input()
            output = "".join(running.output).partition(f"{_ANSWER}\n")[2]
            if running.wait(running.seconds_left) != 0:
                raise self._error(command, running, output)
            return output

    def as_root(self, script: str, *, seconds: float = _COMMAND_SECONDS) -> str:
        """Run a shell script as root until a command fails, and return its output. Raises RemoteError."""
        return self.run(script, seconds=seconds, root=True)

    def start(self, command: str, word: str, *, root: bool = False) -> Running:
        """Start a command, and return once it has printed `word`. Raises RemoteError.

        The command must end when its standard input does.
        """
        with self._failing(command), contextlib.ExitStack() as on_failure:
            running = self._send(command, _START_SECONDS, root)
            on_failure.callback(running.close)
            if not any(line.strip() == word for line in running.output):
                raise self._error(command, running)
            on_failure.pop_all()
            return running

    def check_root(self) -> None:
        """Find out whether sudo needs the password. Raises CannotRun, after one attempt with a wrong one."""
        try:
            self.as_root("true", seconds=_LOGIN_SECONDS)
        except RemoteError as e:
            host, why = self.host, " ".join(e.stderr.split())
            if e.exit_status == LOST:
                remedy = f"add -k if SSH needs a password, or check it with `ansible {host.name} -m ping`"
                raise CannotRun(f"cannot log in to {host.name} ({host.address}): {why}; {remedy}") from e
            if self._sudo_needs_password or not host.become_password:
                remedy = "check the password, and sudo there" if host.become_password else "add -K for sudo's password"
                raise CannotRun(f"cannot become root on {host.name}: {why}; {remedy}") from e
            self._sudo_needs_password = True
            self.check_root()

    def root_command(self, script: str) -> str:
        """Return the command that runs a script as root, with SSH_CONNECTION. The playground needs no root."""
        shell = shlex.join(("sh", "-euc", f"PATH=$PATH:/usr/sbin:/sbin\n{script}"))
        sudo = _SUDO_WITH_PASSWORD if self._sudo_needs_password else _SUDO
        return shell if self.host.playground else f'{sudo} env SSH_CONNECTION="${{SSH_CONNECTION:-}}" {shell}'

    @abstractmethod
    def close(self) -> None:
        """Close all connections to the host."""

    @abstractmethod
    def _start_shell(self, seconds: float) -> Running:
        """Start `_LINE` on the host."""

    def _send(self, command: str, seconds: float, root: bool) -> Running:
        line = (self.root_command(command) if root else command).replace("\\", "\\\\").replace("\n", "\\n")
        running = self._start_shell(seconds)
        running.send(f"{line}\n{self.host.become_password}\n" if root and self._sudo_needs_password else f"{line}\n")
        return running

    def _error(self, command: str, running: Running, output: str = "") -> RemoteError:
        errors = "".join(running.errors).rpartition(f"{_ANSWER}\n")[2]
        return RemoteError(self.host.name, command, running.wait(running.seconds_left), errors or output)

    @contextlib.contextmanager
    def _failing(self, command: str) -> Iterator[None]:
        try:
            yield
        except TimeoutError as e:
            raise RemoteError(self.host.name, command, LOST, "timed out") from e
        except (paramiko.SSHException, OSError, EOFError, CannotRun) as e:
            raise RemoteError(self.host.name, command, LOST, str(e) or type(e).__name__) from e


class ParamikoRemote(Remote):
    """Runs commands over paramiko's connections."""

    def __init__(self, host: InventoryHost) -> None:
        """Log in. Raises CannotRun."""
        super().__init__(host)
        self._clients = [log_in(host)]

    def close(self) -> None:
        for client in self._clients:
            client.close()

    def _start_shell(self, seconds: float) -> Running:
        return OnChannel(self._open_session(seconds), _LINE, seconds)

    def _open_session(self, seconds: float) -> paramiko.Channel:
        """Open a session. Log in again if each connection is lost, is silent, or has reached sshd's MaxSessions."""
        for client in self._clients:
            with contextlib.suppress(paramiko.SSHException, OSError, EOFError):
                return _session_of(client, min(seconds, _COMMAND_SECONDS))
        self._clients.append(client := log_in(self.host))
        return _session_of(client, seconds)


def _session_of(client: paramiko.SSHClient, seconds: float) -> paramiko.Channel:
    if (transport := client.get_transport()) is None:
        raise EOFError
    with time_limit(seconds, transport.close):
        return transport.open_session()


class ProgramRemote(Remote):
    """Runs each command through the program ssh."""

    def __init__(self, host: InventoryHost) -> None:
        super().__init__(host)
        self._folder = tempfile.TemporaryDirectory(prefix="sns-chaos-", dir="/tmp")  # a socket needs a short path
        self._socket = Path(self._folder.name, "login")
        self._variables: dict[str, str] = {}
        if host.password:
            printer = Path(self._folder.name, "connection")
            self._variables = write_printer(printer, host.password)
            # OpenSSH before 8.4 needs a DISPLAY in place of SSH_ASKPASS_REQUIRE.
            self._variables |= {"SSH_ASKPASS": str(printer), "SSH_ASKPASS_REQUIRE": "force", "DISPLAY": "none"}

    def close(self) -> None:
        if self._socket.exists():
            InProcess(self._ssh("-O", "exit"), {}, _COMMAND_SECONDS).close()
        self._folder.cleanup()

    def _start_shell(self, seconds: float) -> Running:
        batch_mode = f"-oBatchMode={'no' if self.host.password else 'yes'}"
        return InProcess((*self._ssh(*_SSH_OPTIONS, batch_mode), _LINE), self._variables, seconds)

    def _ssh(self, *options: str) -> tuple[str, ...]:
        program, *words = ssh_command(self.host, *options, "-S", str(self._socket))
        return (program, *_SHARED_LOGIN, *words)  # ssh uses the first value of each -o, and the last -S


class LocalRemote(Remote):
    """Runs commands on this machine."""

    def close(self) -> None:
        """Do nothing: there is no connection."""

    def _start_shell(self, seconds: float) -> Running:
        return InProcess(shlex.split(_LINE), {}, seconds)


def open_remote(host: InventoryHost) -> Remote:
    """Log in to a host, and check that commands can run as root. Raises CannotRun."""
    if host.playground or host.is_local:
        return _checked(LocalRemote(host))
    if find_settings(host).has_proxy:
        return _checked(ProgramRemote(host))
    try:
        direct = ParamikoRemote(host)
    except CannotRun as e:  # paramiko lacks host certificates, patterns in known_hosts, IdentityAgent and more
        remote = _checked(ProgramRemote(host))  # if ssh fails too, its reason is the one that users can check
        print(f"note: {e}; using ssh for this host", file=sys.stderr)
        return remote
    return _checked(direct)


def _checked(remote: Remote) -> Remote:
    with contextlib.ExitStack() as on_failure:
        on_failure.callback(remote.close)
        remote.check_root()
        on_failure.pop_all()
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
        except (CannotRun, KeyboardInterrupt):
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for remote in self._remotes.values():
            remote.close()

    def __getitem__(self, name: str) -> Remote:
        return self._remotes[name]
