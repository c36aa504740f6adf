"""The commands of docs/start.md build the playground's image with Podman, and a program outside uses its container.

The base image comes from mmdebstrap, so the test needs no registry of images. Podman keeps images and containers in
the test's folder, and publishes the ports in a network namespace of the test.
"""

import os
import pty
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, blocks
from tests.pythons import SUPPORTED
from tests.setup import systems

pytestmark = [pytest.mark.root, pytest.mark.downloads, pytest.mark.minutes, pytest.mark.timeout(3600)]

(_COMMANDS,) = (block for block in blocks("docs/start.md") if block.startswith("docker build"))
BUILD, RUN = (shlex.split(line)[1:] for line in _COMMANDS.splitlines())
BASE = "localhost/base"
# With these, Podman needs neither systemd nor a firewall, and creates no cgroup.
_SETTINGS = """
[containers]
cgroups = "disabled"
default_ulimits = []
netns = "slirp4netns"

[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "crun"
"""
# The mount hides cgroup v1, because crun refuses a machine with both versions.
_HOLD_NAMESPACES = "mount -t cgroup2 none /sys/fs/cgroup && ip link set lo up && echo ready && exec sleep infinity"
_GET = "import sys, urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open(sys.argv[1]).read().decode())"


@pytest.fixture
def podman(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[str, ...]]:
    """The words that start a command of Podman."""
    subprocess.run((ROOT / "scripts/setup", "podman"), check=True)
    folder = tmp_path_factory.mktemp("podman")  # the name of a test is too long for the paths of sockets
    (folder / "containers.conf").write_text(_SETTINGS)
    monkeypatch.setenv("CONTAINERS_CONF", str(folder / "containers.conf"))
    monkeypatch.setenv("TMPDIR", str(folder))  # a build that is killed leaves its files there
    # Podman refuses a runroot of over 50 characters. The path of a pytest folder can be longer.
    with tempfile.TemporaryDirectory(prefix="tinysns-podman-", dir="/run", ignore_cleanup_errors=True) as runroot:
        yield ("podman", f"--root={folder}/root", f"--runroot={runroot}", f"--tmpdir={folder}/tmp")
    shutil.rmtree(folder, ignore_errors=True)  # it has gigabytes


def import_base(podman: tuple[str, ...], folder: Path) -> None:
    """Create BASE. Like Debian's slim image, it lacks the package ca-certificates."""
    with systems.debian(SUPPORTED["debians"][-1], ("apt", "passwd"), folder / "base") as base:
        (trusted := base / "usr/local/share/ca-certificates").mkdir(parents=True)
        shutil.copyfile(base / systems.CERTIFICATES, trusted / "machine.crt")  # the build renews the bundle from here
        variables = systems.network_variables() | {"PATH": "/usr/sbin:/usr/bin"}
        changes = [f"--change=ENV {name}={value}" for name, value in variables.items()]
        with subprocess.Popen(("tar", "--create", "--directory", base, "."), stdout=subprocess.PIPE) as tar:
            subprocess.run((*systems.ALONE, *podman, "import", *changes, "-", BASE), stdin=tar.stdout, check=True)
        assert tar.returncode == 0


@contextmanager
def own_machine() -> Iterator[tuple[str, ...]]:
    """Yield the words that run a command in a set of new namespaces. Their processes end with the block."""
    command = (*systems.ALONE, "--net", "sh", "-c", _HOLD_NAMESPACES)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as holder:
        try:
            assert holder.stdout.readline() == "ready\n"
            yield (
                "nsenter",
                f"--target={holder.pid}",
                "--mount",
                "--net",
                f"--pid=/proc/{holder.pid}/ns/pid_for_children",
            )
        finally:
            holder.kill()


def output_of(*command: str) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_image_builds_and_its_playground_survives_a_kill(
    podman: tuple[str, ...], tmp_path: Path, step: Callable[[str], None]
) -> None:
    step("create the base image")
    import_base(podman, tmp_path)

    step("build the image")
    build = (*podman, *BUILD[:-1], "--isolation=chroot", f"--build-arg=BASE={BASE}", BUILD[-1])
    subprocess.run((*systems.ALONE, *build), cwd=ROOT, check=True)

    step("run it, and post before and after a kill")
    keyboard, terminal = pty.openpty()
    with own_machine() as machine, open(keyboard, errors="replace") as screen:
        container = subprocess.Popen((*machine, *podman, *RUN), stdin=terminal, stdout=terminal, stderr=terminal)
        os.close(terminal)
        printed = ""
        while "Ctrl-C" not in printed:
            printed += (line := screen.readline())
            print(line, end="")  # pytest shows it if the container ends
        (page,) = re.findall(r"http://\S+", printed)
        assert "<title>" in output_of(*machine, sys.executable, "-c", _GET, page)
        (routers,), (kill,) = re.findall(r"SNS_ROUTERS=\S+", printed), re.findall(r"kill -9 .*", printed)
        outside = (*machine, "env", routers, sys.executable, "-m", "tinysns.cli")
        inside = (*machine, *podman, "exec", "tinysns", "bash", "-c")
        output_of(*outside, "post", "ann", "before")
        output_of(*inside, kill)
        output_of(*outside, "post", "ann", "after")
        for timeline in (output_of(*outside, "timeline", "bob"), output_of(*inside, "sns timeline bob")):
            assert re.findall(r"ann: (.*)", timeline) == ["before", "after"]

        step("end it with Ctrl-C")
        os.write(keyboard, b"\x03")
        assert container.wait() == 0
        assert output_of(*machine, *podman, "ps", "--all", "--quiet") == ""
