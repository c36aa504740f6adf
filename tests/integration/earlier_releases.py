"""The Python code of earlier releases, from the repository. Their masters use the native member of this checkout."""

import io
import subprocess
import tarfile
from pathlib import Path

import pytest

from tests import pythons

COMMITS = {
    "0.2.0": "c9334e7",
    "0.3.0": "909b368e",
    "0.4.0": "58319429",
    "0.5.0": "518d9cc1",
    "0.6.0": "80bfb6b1",
    "0.7.0": "197c15ee",
}
# An upgrade from these needs no stop: see OLDEST_NEIGHBOUR in describe_host.py.
NEIGHBOURS = ("0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0")
_FILTER = {"filter": "data"} if hasattr(tarfile, "data_filter") else {}  # from Python 3.11.4 on


def python() -> Path:
    """Return a Python for the earlier releases. Some of them cannot be imported by the newest one."""
    return pythons.environment(pythons.OLDEST) / "python"


def unpack(release: str, folder: Path) -> Path:
    """Write the release's `src` into `folder`, and return that. Skip the test if the checkout lacks its commit."""
    commit = COMMITS[release]
    archive = subprocess.run(("git", "archive", f"{commit}:src"), cwd=Path(__file__).parents[2], capture_output=True)
    if archive.returncode:
        pytest.skip(f"this checkout lacks commit {commit}")
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(folder, **_FILTER)
    return folder
