"""Builds and installs the checkout as a collection, as its users do."""

import os
import subprocess
from pathlib import Path

from tests.ansible.playbook import BIN, REPOSITORY


def environment() -> dict[str, str]:
    """Return the environment without the settings of Ansible."""
    return {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}


def ansible(program: str, *words: object, folder: Path) -> str:
    """Run one of Ansible's programs without the checkout's ansible.cfg, and return its output."""
    command = [BIN / program, *map(str, words)]
    done = subprocess.run(
        command, cwd=folder, env=environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def build(folder: Path) -> Path:
    ansible("ansible-galaxy", "collection", "build", REPOSITORY, folder=folder)
    (archive,) = folder.glob("tinysns-cluster-*.tar.gz")
    return archive


def install(source: object, collections: Path) -> Path:
    """Return the folder of the installed collection."""
    words = ("collection", "install", "--offline", "--force", "--collections-path", collections, source)
    ansible("ansible-galaxy", *words, folder=collections.parent)
    return collections / "ansible_collections/tinysns/cluster"
