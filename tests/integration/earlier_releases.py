"""Earlier releases from the repository: their Python code, and the native member that their own sources compile to.

Each stays in build/earlier-releases for later runs.
"""

import io
import json
import os
import shutil
import subprocess
import tarfile
from contextlib import suppress
from pathlib import Path

import pytest

from releases import member
from tests import pythons
from tinysns import __version__
from tinysns.local.local_cluster import LocalCluster

COMMITS = {
    "0.2.0": "c9334e7",
    "0.3.0": "909b368e",
    "0.4.0": "58319429",
    "0.5.0": "518d9cc1",
    "0.6.0": "80bfb6b1",
    "0.7.0": "197c15ee",
    "0.8.0": "e02ef3b8",
}
# An upgrade from these needs no stop: see OLDEST_NEIGHBOUR in describe_host.py.
NEIGHBOURS = ("0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0")
_FOLDER = pythons.ROOT / "build/earlier-releases"
_FILTER = {"filter": "data"} if hasattr(tarfile, "data_filter") else {}  # from Python 3.11.4 on


def neighbours(*also_in_ci: str) -> list[object]:
    """Return NEIGHBOURS as parameters of a test. Only the previous release and these are not in the tier `long`."""
    in_ci = (NEIGHBOURS[-1], *also_in_ci)
    return [pytest.param(one, marks=() if one in in_ci else pytest.mark.tier("long")) for one in NEIGHBOURS]


def python() -> Path:
    """Return a Python for the earlier releases. Some of them cannot be imported by the newest one."""
    return pythons.environment(pythons.OLDEST) / "python"


def library(release: str) -> Path:
    """Return the release's `src`, for PYTHONPATH. Skip the test if the checkout lacks its commit."""
    commit = COMMITS[release]
    root = _FOLDER / commit
    with pythons.only_installer(root):
        if not root.exists():
            command = ("git", "archive", commit, "src", "native", ".cargo")
            archive = subprocess.run(command, cwd=pythons.ROOT, capture_output=True)
            if archive.returncode:
                pytest.skip(f"this checkout lacks commit {commit}")
            unfinished = root.with_suffix(".unfinished")
            with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
                files.extractall(unfinished, **_FILTER)
            unfinished.rename(root)
    return root / "src"


def servers(release: str) -> Path:
    """Return the release's `src` with its native member, which the first call compiles."""
    source = library(release)
    with pythons.only_installer(_FOLDER / "target"):
        if not (source / member.MEMBER.name).exists():
            _compile(source.parent, _FOLDER / "target")
    return source


async def assert_runs(service: LocalCluster, name: str, release: str) -> None:
    """Assert that the master of this host runs the Python code of the release, and has loaded no other member."""
    status = await service.master_status(name, 60)
    source = member.MEMBER.parent if release == __version__ else _FOLDER / COMMITS[release] / "src"
    assert (status.release, _loaded_members(status.pid)) == (release, {source.resolve() / member.MEMBER.name})


def _loaded_members(pid: int) -> set[Path]:
    lines = Path(f"/proc/{pid}/maps").read_text().splitlines()
    return {Path(line.split(maxsplit=5)[-1]) for line in lines if member.MEMBER.name in line}


def _compile(root: Path, target: Path) -> None:
    """Compile the member of the sources in `root` into their `src`.

    Cargo starts from a copy of this checkout's target folder, which saves the minutes that the dependencies take. In
    the folder itself, it would overwrite this checkout's libraftnode.so.
    """
    shutil.rmtree(target, ignore_errors=True)
    # Fingerprints first: if clippy runs meanwhile, no copied fingerprint vouches for a file that is still incomplete.
    for part in (".fingerprint", "build", "deps"):
        with suppress(FileNotFoundError, shutil.Error):  # cargo compiles whatever is missing
            shutil.copytree(member.NATIVE / "target/release" / part, target / "release" / part)
    command = ["cargo", "build", "--quiet", "--release", "--locked", "--package=raftnode", f"--target-dir={target}"]
    command += [f"--manifest-path={root}/native/Cargo.toml", "--message-format=json-render-diagnostics"]
    # Without optimization, our crates compile in seconds, and cargo cannot mistake the copied ones for them.
    command += [f"--config=profile.release.package.{package}.opt-level=0" for package in member.CRATES.values()]
    environment = os.environ | {"PATH": os.pathsep.join((str(member.TOOLS), *os.get_exec_path()))}
    messages = map(json.loads, subprocess.check_output(command, cwd=root, env=environment).splitlines())
    compiled = {Path(one["manifest_path"]).parent for one in messages if one.get("fresh") is False}
    assert compiled >= {root / "native" / crate for crate in member.CRATES}, "cargo has reused a crate of this checkout"
    (target / "release/libraftnode.so").replace(root / "src" / member.MEMBER.name)
    shutil.rmtree(target)
