"""Installs the Python and the Ansible of other control machines. scripts/lock_tools has their versions."""

import fcntl
import platform
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.ansible.playbook import REPOSITORY

LOCKS = REPOSITORY / "requirements/control"
FOLDER = REPOSITORY / "build/control"


def programs_of(machine: str) -> Path:
    """Return the folder with the programs of the `refused`, `oldest` or `newest` machine. It stays for later runs."""
    if platform.machine() != "x86_64":
        pytest.skip("the Pythons are locked for x86_64")
    python, ansible = (LOCKS / f"{machine}-{part}.txt" for part in ("python", "ansible"))
    folder = FOLDER / machine
    wanted, stamp = f"{folder}\n{python.read_text()}{ansible.read_text()}", folder / "complete"
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != wanted:
            shutil.rmtree(folder, ignore_errors=True)
            subprocess.run((sys.executable, REPOSITORY / "scripts/conda_forge", "install", python, folder), check=True)
            pip = (sys.executable, "-m", "uv", "--system-certs", "pip", "install", "--require-hashes", "--compile")
            subprocess.run((*pip, f"--python={folder}/bin/python", f"--requirements={ansible}"), check=True)
            stamp.write_text(wanted)
    return folder / "bin"
