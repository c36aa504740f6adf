"""The previous release from the repository: its Python code, and the native member that its own sources compile to.

It stays in build/previous-release for later runs.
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

VERSION, COMMIT = "0.9.0", "eb132643"
_FOLDER = pythons.ROOT / "build/previous-release"
_FILTER = {"filter": "data"} if hasattr(tarfile, "data_filter") else {}  # from Python 3.11.4 on


def python() -> Path:
    """Return a Python for the previous release, which may not support the newest one."""
    return pythons.environment(pythons.OLDEST) / "python"


def extract(folder: Path, *paths: str) -> None:
    """Write these paths of the release into the folder. Skip the test if the checkout lacks its commit."""
    archive = subprocess.run(("git", "archive", COMMIT, *paths), cwd=pythons.ROOT, capture_output=True)
    if archive.returncode:
        pytest.skip(f"this checkout lacks commit {COMMIT}")
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(folder, **_FILTER)


def library() -> Path:
    """Return the release's `src`, for PYTHONPATH."""
    root = _FOLDER / COMMIT
    with pythons.only_installer(root):
        if not root.exists():
            unfinished = root.with_suffix(".unfinished")
            extract(unfinished, "src", "native", ".cargo")
            unfinished.rename(root)
    return root / "src"


def servers() -> Path:
    """Return the release's `src` with its native member, which the first call compiles."""
    source = library()
    with pythons.only_installer(_FOLDER / "target"):
        if not (source / member.MEMBER.name).exists():
            _compile(source.parent, _FOLDER / "target")
    return source


async def assert_runs(service: LocalCluster, name: str, release: str) -> None:
    """Assert that the master of this host runs the Python code of the release, and has loaded no other member."""
    status = await service.master_status(name, 60)
    source = member.MEMBER.parent if release == __version__ else _FOLDER / COMMIT / "src"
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
