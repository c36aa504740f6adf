"""`sns play` chooses its ports and hosts, and leaves nothing behind. tests/test_package.py runs what it prints."""

import os
import re
import signal
import socket
from contextlib import suppress
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.play.running import Playground
from tinysns.cli.play import play
from tinysns.client import BlockingClient
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.local.ports import free_ports
from tinysns.play import kept_ports, playground, registration
from tinysns.runtime import discovery
from tinysns.runtime.process import CannotStart


@pytest.mark.cluster
def test_a_killed_playground_leaves_nothing_running() -> None:
    with Playground("--hosts", "1") as running:
        assert "1 host is running" in running.output
        assert running.left()
        running.process.kill()
        running.wait_until_nothing_is_left()


@pytest.mark.cluster
def test_the_end_of_the_relay_ends_the_playground_with_one_line(capfd: pytest.CaptureFixture[str]) -> None:
    with Playground("--hosts", "1") as running:
        relay = f"local.network\0{running.folder}\0".encode()
        for command_line in Path("/proc").glob("[0-9]*/cmdline"):
            with suppress(OSError):  # another process has ended
                if relay in command_line.read_bytes():
                    os.kill(int(command_line.parent.name), signal.SIGKILL)
        assert running.process.wait() == 2
        running.wait_until_nothing_is_left()
    (line,) = capfd.readouterr().err.splitlines()
    assert "relay" in line


@pytest.mark.cluster
def test_a_client_connects_with_the_printed_tls_address_and_ca() -> None:
    with Playground("--hosts", "1") as running:
        ((router, ca),) = re.findall(r"TLS, for tokens +(\S+) with the CA (.*)", running.output)
        with BlockingClient(router, ca=ca, limits=HOWEVER_SLOW) as client:
            client.user("cora").register("secret")
            assert client.user("cora", token="secret").post("hello")


def test_the_usual_ports_are_taken_only_if_they_are_free() -> None:
    router, master = free_ports(2)
    with socket.create_server(("127.0.0.1", master)), playground._claim((router, master)) as beside_a_server:
        assert beside_a_server is None
    with playground._claim((router, master)) as first, playground._claim((router, master)) as second:
        assert (first, second) == ((router, master), None)


def test_a_kept_cluster_keeps_its_voters_and_readers(tmp_path: Path) -> None:
    LocalCluster(tmp_path, 3, readers=2).end()
    (tmp_path / "h1/data/cluster.json").touch()
    assert playground._size(playground.Setup(None, None, "hw2", tmp_path), tmp_path) == (3, 2)
    with pytest.raises(CannotStart, match="--hosts 3 --readers 2"):
        playground._size(playground.Setup(5, 0, "hw2", tmp_path), tmp_path)


@pytest.mark.seconds
def test_a_kept_cluster_gets_all_its_ports_again_or_names_the_one_that_is_taken(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def addresses() -> list[str]:
        with playground._cluster(playground.Setup(3, 1, "hw2", tmp_path)) as cluster:
            (tmp_path / "h1/data/cluster.json").touch()
            with pytest.raises(CannotStart, match="runs a cluster in"), playground._cluster(same_folder):
                pass
            return [*cluster.client_routers, *(one for host in cluster.hosts.values() for one in host.addresses)]

    router, master = free_ports(2)
    same_folder = playground.Setup(None, None, "hw2", tmp_path)
    monkeypatch.setattr(playground, "_USUAL_PORTS", (router, master))
    first = addresses()
    assert addresses() == first
    with playground._claim((router, master)):
        second = addresses()
    assert f"Port {router} is in use" in capsys.readouterr().out
    assert addresses() == second != first
    tls_port = kept_ports.port_of(second[0])
    with socket.create_server(("127.0.0.1", tls_port)):
        assert second[0] not in addresses()
    assert f"Port {tls_port} is in use" in capsys.readouterr().out


@pytest.mark.parametrize("name", ["pki/ca.key", "router.toml", "h2.log", "ports.json"])
def test_a_new_cluster_overwrites_no_file_in_its_folder(tmp_path: Path, name: str) -> None:
    (tmp_path / "pki").mkdir()
    (tmp_path / name).write_text("mine")
    setup = playground.Setup(None, None, "hw2", tmp_path)
    with pytest.raises(CannotStart, match=f"would overwrite .*{name}"), playground._cluster(setup):
        pass
    assert (tmp_path / name).read_text() == "mine"


def test_a_number_of_hosts_that_a_deploy_refuses_is_refused() -> None:
    result = CliRunner().invoke(play, ["--hosts", "2"])
    assert (result.exit_code, "1, 3, 4, 5 or 7" in result.output) == (2, True)


def test_the_first_of_two_playgrounds_is_the_one_that_sns_finds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(discovery, "playground_link", lambda: tmp_path / "link")
    first, second = (tmp_path / name / "h1/client.toml" for name in ("first", "second"))
    for settings in (first, second):
        settings.parent.mkdir(parents=True)
        settings.touch()
    assert discovery.find_playground() is None
    assert registration.register(first)
    assert discovery.find_playground() == first
    monkeypatch.setattr(registration, "_runs", lambda settings: settings == first)
    assert registration.register(second) is None
    assert discovery.find_playground() == first
    monkeypatch.setattr(registration, "_runs", lambda settings: False)  # it was killed together with its keeper
    assert registration.register(second)
    assert discovery.find_playground() == second
