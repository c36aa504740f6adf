"""Commands share one login, and none waits without a limit. The SSH server is paramiko's, on loopback."""

import contextlib
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import paramiko
import pytest

from chaos.errors import CannotRun
from chaos.hosts import ssh
from chaos.hosts.channel import LOST
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import LocalRemote, ParamikoRemote, ProgramRemote, Remote, RemoteError, open_remote
from tests.chaos.fake_hosts import HOSTS

PASSWORD = "it's a $ecret\\n"
LOCAL = replace(HOSTS[0], is_local=True)
SUDO = """\
echo "$@" >> "$0.log"
test "$1" = -S || { echo 'a password is required' >&2; exit 1; }
while read -r given; do
  test "$given" != "$(cat "$0.password")" || { shift 4; exec "$@"; }
  echo Sorry >&2
done
exit 1"""
PASS_SOCKET = """\
import socket, sys
connection = socket.create_connection((sys.argv[1], int(sys.argv[2])))
socket.send_fds(socket.socket(fileno=1), [b"-"], [connection.fileno()])
"""


class Server(paramiko.ServerInterface):
    """Accepts the password, and runs each command on this machine once its input has ended."""

    def __init__(self, folder: Path) -> None:
        self.logins: list[paramiko.Transport] = []
        self.commands: list[str] = []
        self.silent_at = ""  # the first connection goes silent at this request
        self._ended, self._key = threading.Event(), paramiko.ECDSAKey.generate()
        self._socket = socket.create_server(("127.0.0.1", 0))
        (folder / "known").write_text(f"box {self._key.get_name()} {self._key.get_base64()}\n")
        config = ("HostKeyAlias box", f"UserKnownHostsFile {folder}/known", "IdentityFile none", "IdentitiesOnly yes")
        (folder / "config").write_text("\n".join(config))
        address, port = self._socket.getsockname()
        self.host = replace(
            HOSTS[0], address=address, port=port, ssh_arguments=("-F", f"{folder}/config"), password=PASSWORD
        )
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._ended.set()
        self._socket.shutdown(socket.SHUT_RDWR)
        for one in (self._socket, *self.logins):
            one.close()

    def check_auth_password(self, username: str, password: str) -> int:
        return paramiko.AUTH_SUCCESSFUL if password == PASSWORD else paramiko.AUTH_FAILED

    def check_global_request(self, kind: str, msg: object) -> bool:
        self._on_request("keepalive")
        return False

    def check_channel_request(self, kind: str, chanid: int) -> int:
        self._on_request("session")
        return paramiko.OPEN_SUCCEEDED

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        self._on_request("exec")
        self.commands.append(command.decode())
        threading.Thread(target=self._run, args=(channel, command), daemon=True).start()
        return True

    def _on_request(self, request: str) -> None:
        if request == self.silent_at and threading.current_thread() is self.logins[0]:
            self._ended.wait()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                self.logins.append(transport := paramiko.Transport(self._socket.accept()[0]))
                transport.add_server_key(self._key)
                transport.start_server(threading.Event(), self)

    def _run(self, channel: paramiko.Channel, command: bytes) -> None:
        with contextlib.suppress(OSError, EOFError), channel:
            done = subprocess.run(("sh", "-c", command), input=channel.makefile("rb").read(), capture_output=True)
            channel.sendall(done.stdout)
            channel.sendall_stderr(done.stderr)
            channel.send_exit_status(done.returncode)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with contextlib.closing(Server(tmp_path)) as server:
        yield server


@pytest.fixture
def sudo(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A stand-in for sudo that needs the password, for a user other than root."""
    for name, script in (("id", "echo 1000"), ("sudo", SUDO)):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "sudo.password").write_text(PASSWORD)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    return tmp_path / "sudo"


@pytest.mark.programs
@pytest.mark.parametrize("kind", [ParamikoRemote, ProgramRemote])
def test_commands_share_one_login_and_bypass_the_login_shell(server: Server, kind: type[Remote]) -> None:
    with contextlib.closing(kind(server.host)) as remote:
        for text in ("two\nlines", "a\\nb\\\\c\\0101", '%s "ä" $HOME!'):
            assert remote.run(f"printf %s '{text}'", seconds=60) == text
    (login,) = server.logins
    assert not set("\n\\!") & set("".join(server.commands)), "tcsh and fish read these inside quotes"
    login.join(60)
    assert not login.is_active()


def logs_in_with(host: InventoryHost) -> type[Remote]:
    with contextlib.closing(open_remote(replace(host, become_password=PASSWORD))) as remote:
        assert remote.as_root("echo in", seconds=60) == "in\n"
        return type(remote)


@pytest.mark.programs
@pytest.mark.usefixtures("sudo")
def test_paramiko_logs_in_to_a_host_without_a_proxy(server: Server, capsys: pytest.CaptureFixture[str]) -> None:
    assert logs_in_with(server.host) is ParamikoRemote
    assert [login.remote_version.startswith("SSH-2.0-paramiko") for login in server.logins] == [True]
    assert capsys.readouterr().err == ""


@pytest.mark.programs
@pytest.mark.usefixtures("sudo")
def test_only_ssh_logs_in_through_a_proxy(server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "proxy.py").write_text(PASS_SOCKET)
    with (tmp_path / "config").open("a") as config:
        config.write(f"\nProxyCommand {sys.executable} {tmp_path}/proxy.py %h %p\nProxyUseFdpass yes\n")
    assert logs_in_with(server.host) is ProgramRemote
    assert [login.remote_version.startswith("SSH-2.0-OpenSSH") for login in server.logins] == [True]
    assert capsys.readouterr().err == ""


@pytest.mark.programs
@pytest.mark.usefixtures("sudo")
def test_a_note_says_why_ssh_replaces_paramiko(
    server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    known = tmp_path / "known"
    known.write_text(known.read_text().replace("box", "b*", 1))
    assert logs_in_with(server.host) is ProgramRemote
    assert "h1 with paramiko: Server 'box' not found in known_hosts" in capsys.readouterr().err


@pytest.mark.programs
def test_a_password_does_not_make_an_unknown_host_key_trusted(server: Server, tmp_path: Path) -> None:
    (tmp_path / "known").write_text("")
    with pytest.raises(CannotRun, match="Host key verification failed"):
        open_remote(server.host)


@pytest.mark.programs
@pytest.mark.parametrize("silent_at", ["session", "exec"])
def test_only_one_command_waits_for_a_silent_connection(server: Server, silent_at: str) -> None:
    server.silent_at = silent_at
    with contextlib.closing(ParamikoRemote(server.host)) as remote:
        with contextlib.suppress(RemoteError):
            remote.run("true", seconds=0.5)
        assert not remote._clients[0].get_transport().is_active()
        assert remote.run("echo back", seconds=60) == "back\n"


@pytest.mark.programs
@pytest.mark.timeout(120)
def test_a_running_command_ends_with_a_silent_connection(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ssh, "_KEEPALIVE_SECONDS", 0.1)
    with contextlib.closing(ParamikoRemote(server.host)) as remote:
        running = remote._start_shell(60)
        monkeypatch.setattr(ssh, "_SILENT_SECONDS", 0.1)
        server.silent_at = "keepalive"
        assert running.wait() == LOST


def test_output_does_not_extend_the_deadline() -> None:
    with pytest.raises(RemoteError, match="timed out"):
        LocalRemote(LOCAL).run("while sleep 0.01; do echo more; done", seconds=0.2)


def test_only_the_input_of_sudo_has_the_password(sudo: Path) -> None:
    remote = open_remote(replace(LOCAL, become_password=PASSWORD))
    assert PASSWORD not in remote.as_root("cat; env", seconds=60)
    assert "$ecret" not in sudo.with_suffix(".log").read_text() + repr(remote.host)
    remote.start("echo held; cat", "held", root=True).close()


def test_a_password_that_sudo_does_not_need_is_not_sent(sudo: Path) -> None:
    sudo.write_text('#!/bin/sh\nshift 2; exec "$@"')
    assert open_remote(replace(LOCAL, become_password=PASSWORD)).as_root("cat", seconds=60) == ""


@pytest.mark.parametrize(("password", "sentence"), [("", "add -K"), ("wrong", "h1: Sorry; check the password")])
def test_a_missing_or_wrong_sudo_password_is_refused_at_the_login(sudo: Path, password: str, sentence: str) -> None:
    with pytest.raises(CannotRun, match=sentence):
        open_remote(replace(LOCAL, become_password=password))
    assert sudo.with_suffix(".log").read_text().count("-S -k") == bool(password), "more attempts can lock an account"
