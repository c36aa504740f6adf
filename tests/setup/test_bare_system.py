"""The commands of the README work from a source archive, on a system with only make, certificates and an old Python."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.downloads, pytest.mark.git, pytest.mark.timeout(3600)]

ROOT = Path(__file__).parents[2]
ALONE = ("setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
NETWORK_FILES = ("etc/hosts", "etc/resolv.conf", "etc/ssl/certs/ca-certificates.crt")
NETWORK_VARIABLES = ("PIP_", "CONDA_CHANNEL_ALIAS", "SSL_CERT_FILE", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")
ENTER = """
mount -t proc proc proc && mount --rbind /dev dev
chroot --userspec=nobody:nogroup . env HOME=/home make --directory=/home/tinysns "$1"
"""


@pytest.fixture(scope="module")
def system(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Debian 11, which has Python 3.9, with the sources of this checkout."""
    folder = tmp_path_factory.mktemp("bare") / "root"
    options = ("--variant=essential", "--include=make,ca-certificates,python3-venv", "--dpkgopt=force-unsafe-io")
    old_lists = '--aptopt=Acquire::Check-Valid-Until "false"'
    subprocess.run((*ALONE, "mmdebstrap", *options, old_lists, "bullseye", folder), check=True)
    for name in NETWORK_FILES:
        shutil.copyfile(f"/{name}", folder / name)
    (folder / "home/tinysns").mkdir()
    copy = 'git ls-files | tar -c -T - | tar -x -C "$0/tinysns" && chown -R nobody "$0"'
    subprocess.run(("sh", "-c", copy, folder / "home"), cwd=ROOT, check=True)
    yield folder
    shutil.rmtree(folder)  # it has gigabytes


@pytest.mark.parametrize(("target", "result"), [("demo", "Passed: 12 faults"), ("test", " 0 failed")])
def test_a_command_passes_for_an_ordinary_user(system: Path, target: str, result: str) -> None:
    environment = {name: value for name, value in os.environ.items() if name.upper().startswith(NETWORK_VARIABLES)}
    environment["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin"
    command = (*ALONE, "sh", "-ec", ENTER, "sh", target)
    done = subprocess.run(command, cwd=system, env=environment, capture_output=True, text=True)
    assert (done.returncode, result in done.stdout) == (0, True), done.stdout + done.stderr
