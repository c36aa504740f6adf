"""The Python for hosts that have no usable one: that of the set-up, with only the parts that the service can load.

It finds its files relative to its program, so it runs from any folder. It is a part of the release, and so the
playbooks check, roll back and remove it with that.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from releases import ROOT, BuildError, run

NAME = "pinned"  # stands in the place of a version
VERSION = "3.13"  # as in scripts/lock_tools
# The names by which the modules of the standard library load them.
LIBRARIES = (
    "libbz2.so.1.0", "libcrypto.so.3", "libexpat.so.1", "libffi.so.8", "liblzma.so.5", "libmpdec.so.4",
    "libsqlite3.so.0", "libssl.so.3", "libuuid.so.1", "libz.so.1",
)  # fmt: skip
# The pinned SQLite for aarch64 loads ICU, which needs a newer C++ library than some hosts have.
ICU = ("libicudata.so.78", "libicui18n.so.78", "libicuuc.so.78", "libstdc++.so.6", "libgcc_s.so.1")
UNUSED = (
    "__pycache__", "config-*", "ensurepip", "idlelib", "pydoc_data", "site-packages", "test", "turtle*", "xx*",
    "*curses*", "*tkinter*", "readline.*.so", "_*test*.so",
)  # fmt: skip


def inputs(machine: str) -> tuple[Path, ...]:
    """Return the files that decide what `install` writes. Raises BuildError."""
    return Path(__file__).resolve(), _lock(machine)


def install(machine: str, folder: Path) -> None:
    """Download the Python for this machine type, and create `folder` with `bin/python3`. Raises BuildError."""
    with tempfile.TemporaryDirectory(dir=folder.parent) as name:
        whole, modules = Path(name, "python"), f"lib/python{VERSION}"
        run([sys.executable, "scripts/conda_forge", "unpack", str(_lock(machine)), str(whole)])
        shutil.copytree(whole / modules, folder / modules, ignore=shutil.ignore_patterns(*UNUSED))
        (folder / "bin").mkdir()
        libraries = (*LIBRARIES, *ICU) if machine == "aarch64" else LIBRARIES
        for file in ("bin/python3", *(f"lib/{library}" for library in libraries)):
            shutil.copy(whole / file, folder / file)


def _lock(machine: str) -> Path:
    lock = ROOT / "requirements" / "tools" / f"python-{machine}.txt"
    if not lock.exists():
        raise BuildError(f"no Python is pinned for {machine}; install Python 3.11 to 3.14 on the hosts of that type")
    return lock
