"""Creates control groups for the hosts if PID 1 of this machine is not systemd."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path

from .process import wait_until
from .settings import Host, Lab

CGROUP_ROOT = Path("/sys/fs/cgroup")
SYSTEMD = Path("/run/systemd/system").is_dir()  # if so, the host's transient unit has its group
UNIFIED = (CGROUP_ROOT / "cgroup.controllers").exists()  # cgroup v2
REMOVE_SECONDS = 5.0


def can_create(lab: Lab) -> bool:
    return all(os.access(group.parent, os.W_OK) for group in _of(lab, lab.hosts[0]))


def create(lab: Lab, host: Host) -> list[Path]:
    """Create the host's group in every hierarchy, and return the groups that the host must enter.

    Without them, all hosts would share one group. With systemd, return none.
    """
    groups = _of(lab, host)
    for group in groups:
        group.mkdir(exist_ok=True)
        if group.parent.name == "cpuset":  # v1: a new group allows no processors
            for name in ("cpuset.cpus", "cpuset.mems"):
                (group / name).write_text((group.parent / name).read_text())
    return groups


def remove(lab: Lab, host: Host) -> None:
    """Remove the host's groups, with all that its systemd has created in them. Groups in use stay for the next call."""
    for group in _of(lab, host):
        for folder, _, _ in os.walk(group, topdown=False):
            wait_until(partial(_removed, folder), REMOVE_SECONDS)


def _of(lab: Lab, host: Host) -> list[Path]:
    if SYSTEMD:
        return []
    if UNIFIED:
        return [CGROUP_ROOT / lab.machine(host)]
    return [
        tree / lab.machine(host)
        for tree in sorted(CGROUP_ROOT.iterdir())
        if not tree.is_symlink() and (tree / "cgroup.procs").exists()
    ]


def _removed(folder: str) -> bool:
    try:
        os.rmdir(folder)
    except FileNotFoundError:
        return True
    except OSError:  # busy: its last process has not ended yet
        return False
    return True
