"""Installs the Python and the Ansible of other control machines. scripts/lock_tools has their versions."""

from pathlib import Path

from tests import pythons
from tests.ansible.playbook import REPOSITORY

LOCKS = REPOSITORY / "requirements/control"
FOLDER = REPOSITORY / "build/control"


def programs_of(machine: str) -> Path:
    """Return the folder with the programs of the `refused`, `oldest` or `newest` machine. It stays for later runs."""
    return pythons.install(FOLDER / machine, LOCKS / f"{machine}-python.txt", LOCKS / f"{machine}-ansible.txt")
