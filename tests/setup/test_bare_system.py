"""The commands of the README work from a source archive, on a system with only make, certificates and an old Python.

The user is that of `docker run --user`: it has no entry in /etc/passwd, and its home is the root folder.
"""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.pythons import SUPPORTED
from tests.setup import systems

pytestmark = [pytest.mark.lab, pytest.mark.downloads, pytest.mark.git, pytest.mark.timeout(3600)]

USER_ID = 54321
ENTER = f"""
mount -t proc proc proc && mount --rbind /dev dev
chroot --userspec={USER_ID}:0 . env HOME=/ make --directory=/tinysns "$1"
"""


@pytest.fixture(scope="module")
def system(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    packages = ("make", "ca-certificates", "python3-venv")
    with systems.debian(SUPPORTED["debians"][0], packages, tmp_path_factory.mktemp("bare") / "root") as folder:
        assert (folder / "usr/bin/python3").readlink().name == f"python{SUPPORTED['bootstrap_python'][0]}"
        systems.unpack_sources(folder / "tinysns", USER_ID)
        yield folder


@pytest.mark.parametrize(("target", "result"), [("demo", "Passed: 12 faults"), ("test", " 0 failed")])
def test_a_command_passes_for_an_ordinary_user(system: Path, target: str, result: str) -> None:
    environment = systems.network_variables() | {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    command = (*systems.ALONE, "sh", "-ec", ENTER, "sh", target)
    done = subprocess.run(command, cwd=system, env=environment, capture_output=True, text=True)
    assert (done.returncode, result in done.stdout) == (0, True), done.stdout + done.stderr
