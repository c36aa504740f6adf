"""Finds the inventory that sns-chaos uses without -i: the one that ansible-playbook would use.

In a checkout, a command without -i may be meant for the lab. It must not inject its faults into the other hosts that
ansible.cfg names, so `require_consent` stops it.
"""

import os
import shlex
from pathlib import Path

from chaos.errors import CannotRun
from chaos.hosts.ansible_cli import read_settings
from chaos.hosts.inventory import ANY

LAB_INVENTORY = Path("inventory/lab.yml")


def default_inventory() -> Path:
    """Return the inventory of Ansible's configuration, or the lab's if that names none. Raises CannotRun."""
    setting = read_settings()["DEFAULT_HOST_LIST"]
    if setting.value in ([], [os.getcwd()]):  # an empty value; Ansible would run each executable in this directory
        return LAB_INVENTORY
    if setting.origin == "default" and LAB_INVENTORY.exists():  # Ansible ignores a world-writable directory's file
        return LAB_INVENTORY
    sources = [Path(source.removeprefix(os.getcwd() + "/")) for source in setting.value]
    if len(sources) != 1:
        named = f"{setting.origin} names {len(sources)} inventories ({', '.join(map(str, sources))})"
        raise CannotRun(f"{named}, but sns-chaos reads one file or directory: choose it with -i")
    return sources[0]


def require_consent(inventory: Path, allowed_cluster: str) -> None:
    """Raise CannotRun if the command could be meant for the lab. One that names the id of a cluster cannot."""
    if LAB_INVENTORY.exists() and inventory.resolve() != LAB_INVENTORY.resolve() and allowed_cluster in ("", ANY):
        raise CannotRun(
            f"no fault was injected, because this command does not say which hosts it is for: add"
            f" `-i {shlex.quote(str(inventory))}` for those of ansible.cfg, or `-i {LAB_INVENTORY}` for the lab"
        )
