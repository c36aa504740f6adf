"""The SSH settings of a host are those that `ssh -G` prints."""

import dataclasses
import subprocess
from pathlib import Path

import pytest

from chaos.errors import CannotRun
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import ProgramRemote
from chaos.hosts.ssh import find_settings
from tests.chaos.fake_hosts import HOSTS

pytestmark = pytest.mark.programs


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
    assert not way.has_proxy


def test_the_inventory_overrides_the_ssh_configuration(tmp_path: Path) -> None:
    way = find_settings(host(tmp_path, "Host box\n  User lin\n  Port 2222\n", user="admin", port=2200))
    assert (way.user, way.port) == ("admin", 2200)


@pytest.mark.parametrize(
    ("config", "has_proxy"),
    [("ProxyJump lin@first:33,second", True), ("ProxyCommand nc %h %p", True), ("ProxyJump none", False)],
)
def test_both_kinds_of_proxy_are_recognized(tmp_path: Path, config: str, has_proxy: bool) -> None:
    assert find_settings(host(tmp_path, config)).has_proxy == has_proxy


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
