"""What pip installs works outside a checkout: the client, the commands and all server processes."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with this package alone, as `pip install` builds it. Its dependencies come from this Python."""
    folder = tmp_path_factory.mktemp("site")
    pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
    options = ("--no-deps", "--no-build-isolation", "--target", str(folder))
    subprocess.run((*pip, "install", *options, str(ROOT)), check=True, timeout=1800)
    return folder


@pytest.mark.parametrize(
    "arguments",
    [
        ("-m", "tinysns.cli", "--version"),
        ("-m", "tinysns.cli", "play", "--help"),
        ("-m", "tinysns.master", "--help"),
        ("-m", "tinysns.slave", "--help"),
        ("-m", "tinysns.router", "--help"),
        ("-c", "import raftnode, chaos.cli, tinysns.client"),
    ],
    ids=" ".join,
)
def test_an_installed_package_runs_outside_a_checkout(site: Path, arguments: tuple[str, ...]) -> None:
    environment = os.environ | {"PYTHONPATH": str(site)}
    subprocess.run((sys.executable, *arguments), cwd=site, env=environment, check=True, stdout=subprocess.DEVNULL)
    where = "import raftnode, tinysns; print(raftnode.__file__, tinysns.__file__)"
    found = subprocess.run((sys.executable, "-c", where), cwd=site, env=environment, check=True, capture_output=True)
    assert all(path.startswith(str(site)) for path in found.stdout.decode().split())
