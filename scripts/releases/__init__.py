"""Builds what hosts and wheels get. It needs only the standard library, because setup.py and Ansible run it.

member.py         the compiled consensus member, and the wheel that carries it to other machines
pinned_python.py  the Python for hosts that have no usable one
archive.py        the archive for hosts of one Python and machine type
release_file.py   one file with several archives, for control machines that cannot build
"""

from __future__ import annotations

import hashlib
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class BuildError(Exception):
    """Nothing was built; str() is one sentence that says what to do."""


def hash_of(paths: Iterable[Path], prefix: str = "") -> str:
    """Return a hash of the names and contents of these files, which is the same in every checkout."""
    digest = hashlib.sha256(prefix.encode())
    for path in sorted(paths):
        digest.update(f"\0{path.relative_to(ROOT)}\0{path.stat().st_size}\0".encode())
        digest.update(path.read_bytes())
    return digest.hexdigest()[:12]


def run(command: list[str], environment: Mapping[str, str] | None = None) -> str:
    """Run a command in the checkout, and return its standard output. Raises BuildError."""
    done = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        raise BuildError(f"`{' '.join(command[:8])} ...` failed with status {done.returncode}; see its output above")
    return done.stdout
