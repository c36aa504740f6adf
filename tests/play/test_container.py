"""`sns play --in-container` serves programs outside, and the files for containers agree with it.

tests/setup/test_image.py builds the image.
"""

import json
import re
import shlex
import subprocess
import sys
from itertools import pairwise
from pathlib import Path

import pytest

from tests.docs.pages import PAGES, ROOT, blocks
from tests.namespaces import unshare
from tests.play.running import as_user
from tinysns.cli.play import play
from tinysns.local import published
from tinysns.local.local_cluster import LocalCluster
from tinysns.play.playground import CONTAINER_PAGE_PORT

PORTS = f"{CONTAINER_PAGE_PORT}-{published.PORTS[-1]}"
ON_LOOPBACK = f"127.0.0.1:{PORTS}:{PORTS}"
CONTAINERFILE = (ROOT / "Containerfile").read_text()


def alone(*command: str) -> "subprocess.CompletedProcess[str]":
    """Run a command in a network of its own, where the fixed ports are free, and closed to other machines."""
    network = (*unshare("--net"), "sh", "-c", 'ip link set lo up && exec "$@"', "sh")
    return subprocess.run((*network, *as_user(*command)), cwd=ROOT, capture_output=True, text=True)


def seen(*options: str) -> dict[str, object]:
    done = alone(sys.executable, "-m", "tests.play.contained", *options)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def published_by(arguments: list[str]) -> list[str]:
    assert not [word for word in arguments if word.startswith(("-P", "--publish", "--net", "--user", "--privileged"))]
    return [value for option, value in pairwise(arguments) if option == "-p"]


@pytest.mark.root
def test_programs_outside_use_only_published_ports_and_survive_the_loss_of_h1() -> None:
    assert seen("--in-container", "--hosts", "3") == {
        "open": [*range(3009, 3019)],
        "named": [f"127.0.0.1:{port}" for port in range(3010, 3019)],
        "texts": ["before", "after"],
        "status": 0,
    }


@pytest.mark.root
def test_without_the_option_no_port_is_open_on_all_addresses() -> None:
    assert seen("--hosts", "1") == {"open": [], "status": 0}


@pytest.mark.root
def test_a_published_port_that_is_in_use_ends_the_start() -> None:
    program = "import socket, tinysns.cli.play as cli; s = socket.create_server(('127.0.0.1', 3014)); cli.play()"
    done = alone(sys.executable, "-c", program, "--in-container")
    assert (done.returncode, "port 3014" in done.stderr) == (2, True)


def test_the_largest_playground_has_a_published_port_for_each_process(tmp_path: Path) -> None:
    voters, readers = (option.type.max for option in play.params if option.name in ("hosts", "readers"))
    with LocalCluster(tmp_path, voters, readers=readers, published=True) as cluster:
        addresses = [address for host in cluster.hosts.values() for address in (host.router, host.master, host.slave)]
    assert addresses == [f"127.0.0.1:{port}" for port in published.PORTS]


def test_the_documented_commands_publish_all_ports_and_only_on_loopback() -> None:
    lines = [line for page in PAGES for block in blocks(page) for line in block.splitlines()]
    commands = [shlex.split(line) for line in lines if re.match("(docker|podman) run ", line)]
    assert {tuple(published_by(command)) for command in commands} == {(ON_LOOPBACK,)}
    (option,) = (option for option in play.params if option.name == "in_container")
    assert re.findall(r"\d+", option.help) == [str(CONTAINER_PAGE_PORT), str(published.PORTS[0]), PORTS[-4:]]


def test_the_image_starts_the_playground_below_an_init_and_without_root() -> None:
    last_stage = dict(re.findall(r"(?m)^([A-Z]+) (.*)", CONTAINERFILE.rpartition("\nFROM ")[2]))
    assert json.loads(last_stage["ENTRYPOINT"]) == ["tini", "--"]
    assert json.loads(last_stage["CMD"]) == ["sns", "play", "--in-container"]
    assert last_stage["USER"] == "1000:1000"
    assert "EXPOSE" not in CONTAINERFILE  # with it, `docker run -P` would publish on all addresses


def test_the_development_container_has_the_same_file_ports_and_user() -> None:
    folder = ROOT / ".devcontainer"
    settings = json.loads((folder / "devcontainer.json").read_text())
    assert (folder / settings["build"]["dockerfile"]).read_text() == CONTAINERFILE
    assert f" AS {settings['build']['target']}\n" in CONTAINERFILE
    assert published_by(settings["runArgs"]) == [ON_LOOPBACK]
    assert re.search(rf"useradd .*--uid 1000 .* {settings['containerUser']}\n", CONTAINERFILE)
    assert (settings["containerEnv"], settings["init"]) == ({"PLAY": "--in-container"}, True)


def test_the_build_gets_only_listed_sources_and_all_of_them_exist() -> None:
    patterns = [line for line in (ROOT / ".dockerignore").read_text().splitlines() if not line.startswith("#")]
    assert patterns[0] == "*"
    assert [pattern for pattern in patterns if pattern[0] == "!" and not (ROOT / pattern[1:]).exists()] == []
