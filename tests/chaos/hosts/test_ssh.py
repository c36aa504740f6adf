"""The SSH settings of a host are those that `ssh -G` prints."""

import dataclasses
import shlex
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from chaos.errors import CannotRun
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import ProgramRemote
from chaos.hosts.ssh import connect, find_settings
from tests.chaos.fake_hosts import HOSTS

pytestmark = pytest.mark.programs

PASS_ON = """\
import socket, sys
connection = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
socket.send_fds(socket.socket(fileno=1), [b"-"], [connection.fileno()])
"""


def host(tmp_path: Path, config: str, **change: object) -> InventoryHost:
    """One that is reached as this configuration says."""
    (tmp_path / "config").write_text(config)
    arguments = ("-F", str(tmp_path / "config"))
    return dataclasses.replace(HOSTS[0], address="box", ssh_arguments=arguments, **change)  # type: ignore[arg-type]


def test_included_files_and_matches_count(tmp_path: Path) -> None:
    (tmp_path / "more").write_text("Match originalhost box\n  HostName 192.0.2.7\n  Port 2222\n  User lin\n")
    (tmp_path / "key").touch()
    way = find_settings(host(tmp_path, f"Include {tmp_path}/more\nIdentityFile {tmp_path}/key\nHostKeyAlias old-box\n"))
    assert (way.hostname, way.port, way.user, way.key_alias) == ("192.0.2.7", 2222, "lin", "old-box")
    assert way.keys == (str(tmp_path / "key"),)
    assert not way.proxy


def test_the_inventory_overrides_the_ssh_configuration(tmp_path: Path) -> None:
    way = find_settings(host(tmp_path, "Host box\n  User lin\n  Port 2222\n", user="admin", port=2200))
    assert (way.user, way.port) == ("admin", 2200)


def test_ssh_itself_connects_through_a_jump_host(tmp_path: Path) -> None:
    way = find_settings(host(tmp_path, "Host box\n  HostName 192.0.2.7\n  ProxyJump lin@first:33,second\n"))
    assert way.proxy == f"ssh -F {tmp_path}/config -J lin@first:33 -W '[192.0.2.7]:22' ssh://second"


def test_a_proxy_command_gets_host_and_port(tmp_path: Path) -> None:
    way = find_settings(host(tmp_path, "ProxyCommand nc %h %p # 100%%\n", port=2200))
    assert way.proxy == "nc box 2200 # 100%"


@pytest.mark.parametrize("passes", ["yes", "no"])
def test_a_proxy_connects(tmp_path: Path, passes: str) -> None:
    """Also one that hands a connected socket over, and ends."""
    relay = "import os; os.write(1, b'hello')"
    (tmp_path / "pass_on.py").write_text(PASS_ON if passes == "yes" else relay)
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        config = f"ProxyCommand {shlex.quote(sys.executable)} {tmp_path}/pass_on.py %p\nProxyUseFdpass {passes}\n"
        connection = connect(find_settings(host(tmp_path, config, port=port)))
        if passes == "yes":
            accepted, _ = server.accept()
            with accepted:
                accepted.sendall(b"hello")
        assert connection.recv(5) == b"hello"
        connection.close()


def test_a_proxy_that_cannot_connect_is_quoted(tmp_path: Path) -> None:
    config = "ProxyCommand echo 'the lab is not up' >&2\nProxyUseFdpass yes\n"
    with pytest.raises(OSError, match="the lab is not up"):
        connect(find_settings(host(tmp_path, config)))


def test_a_configuration_that_ssh_refuses_is_quoted(tmp_path: Path) -> None:
    with pytest.raises(CannotRun, match="Bad configuration option"):
        find_settings(host(tmp_path, "Nonsense yes\n"))


@pytest.mark.parametrize(("uid", "expected"), [(0, "done\n"), (1000, "sudo -n\n")])
def test_sudo_is_used_only_by_other_users_than_root(uid: int, expected: str, tmp_path: Path) -> None:
    for name, script in (("id", f"echo {uid}"), ("sudo", "echo sudo $1")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    command = ProgramRemote(HOSTS[0]).root_command("echo done")
    assert (
        subprocess.check_output(command, shell=True, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, text=True) == expected
    )
