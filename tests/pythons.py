"""Reads the supported versions, and installs their Pythons into build/. Each stays there for later runs.

`python -m tests.pythons 3.14` prints the folder with the programs of that version's environment, for scripts/run_tests.
"""

import fcntl
import os
import platform
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
SUPPORTED = {
    name: versions.split()
    for name, versions in re.findall(r'(?m)^(\w+)="(.*?)"', (ROOT / "requirements/supported.sh").read_text())
}
OLDEST, *_, NEWEST = SUPPORTED["pythons"]
_FOLDER = Path("build/pythons")


@contextmanager
def only_installer(folder: Path) -> Iterator[None]:
    folder.parent.mkdir(parents=True, exist_ok=True)
    with folder.with_name(f"{folder.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def install(folder: Path, python: Path, packages: Path | None = None) -> Path:
    """Install the locks of a Python and of its packages, unless the folder has them. Return its programs' folder."""
    if platform.machine() != "x86_64":
        pytest.skip("the Pythons are locked for x86_64")
    wanted, stamp = f"{folder}\n{python.read_text()}{packages.read_text() if packages else ''}", folder / "complete"
    with only_installer(folder):
        if not stamp.exists() or stamp.read_text() != wanted:
            shutil.rmtree(folder, ignore_errors=True)
            subprocess.run((sys.executable, ROOT / "scripts/conda_forge", "install", python, folder), check=True)
            if packages:
                pip = (sys.executable, "-m", "uv", "--system-certs", "pip", "install", "--require-hashes", "--compile")
                subprocess.run((*pip, f"--python={folder}/bin/python", f"--requirements={packages}"), check=True)
            stamp.write_text(wanted)
    return folder / "bin"


def interpreter(version: str) -> Path:
    """Return a Python without packages. It runs from any copy of its folder."""
    return install(ROOT / _FOLDER / version, ROOT / f"requirements/pythons/{version}.txt") / "python3"


def environment(version: str) -> Path:
    """Return the programs' folder of an environment with the packages of the tests. It is .venv, if that fits.

    The newest Python always gets its own, because users run .venv, and a warning must not end their servers.
    """
    if version != NEWEST and (ROOT / f".venv/lib/python{version}").exists():
        return ROOT / ".venv/bin"
    folder = _FOLDER / f"{version}-tests"
    variables = os.environ | {"PYTHON": str(interpreter(version))}
    with only_installer(ROOT / folder):
        subprocess.run((ROOT / "scripts/setup", "python", folder), env=variables, stdout=sys.stderr, check=True)
        (ROOT / folder / f"lib/python{version}/site-packages/warnings.pth").write_text(_warning_filters())
    return ROOT / folder / "bin"


def _warning_filters() -> str:
    """Return pytest's filters as the lines of a .pth file, so that they also hold in the servers that tests start."""
    filters = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["pytest"]["ini_options"]["filterwarnings"]
    return "".join(
        f"import warnings; warnings.filterwarnings({action!r}, {message!r}, {category}, {module!r})\n"
        for action, message, category, module in (one.split(":") for one in filters)
    )


if __name__ == "__main__":
    try:
        print(environment(sys.argv[1]))
    except pytest.skip.Exception as reason:
        print(f"==> {reason}, so this part uses the Python of .venv", file=sys.stderr)
        print(ROOT / ".venv/bin")
    except subprocess.CalledProcessError as error:
        sys.exit(f"cannot install Python {sys.argv[1]}: {error}")
