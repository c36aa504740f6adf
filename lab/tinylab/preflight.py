"""Checks whether this machine can run the lab, before anything is changed. Each error says what to do."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
from pathlib import Path

from . import cgroups, image
from .process import LabError, succeeds
from .settings import Lab

TOOLS = {  # command: Debian and Ubuntu package
    "systemd-nspawn": "systemd-container",
    "mmdebstrap": "mmdebstrap",
    "ip": "iproute2",
    "mkfs.ext4": "e2fsprogs",
    "ssh": "openssh-client",
    "ssh-keygen": "openssh-client",
    "nsenter": "util-linux",
    "unshare": "util-linux",
    "setpriv": "util-linux",
    "fsfreeze": "util-linux",
    "losetup": "mount",
    "mount": "mount",
    "gcc": "gcc libc6-dev",
    "/usr/bin/python3": "python3",
}
OLDEST_RELEASES = {"debian": 12, "ubuntu": 23}  # their Python is 3.11, which the service needs
BRIDGE = """ip link add bridge0 type bridge && ip link add veth0 type veth peer name veth1 &&
  ip link set veth0 master bridge0"""
OVERLAY = """cd "$1" && mkdir lower upper work merged &&
  mount -t overlay probe -o lowerdir=lower,upperdir=upper,workdir=work merged && touch merged/file"""


def check_root() -> None:
    """Raise LabError unless this process runs as root."""
    if os.geteuid():
        raise LabError("root is needed, for namespaces and mounts; run it with sudo")


def check_system(lab: Lab) -> None:
    """Raise LabError unless this system has the lab's packages, and its release suits the hosts."""
    if not shutil.which("apt-get"):
        raise LabError("it needs apt-get, to build its hosts; use Debian 12 or 13")
    if lab.apt_lines:  # the hosts get the release of these sources
        return
    release = image.own_release()
    name, version = release["ID"], release.get("VERSION_ID", "")  # Debian's testing has no number
    if name not in OLDEST_RELEASES or (version and int(version.partition(".")[0]) < OLDEST_RELEASES[name]):
        raise LabError(f"it cannot build hosts with Python 3.11 from {name} {version}; use Debian 12 or 13")


def check_tools() -> None:
    """Raise LabError if programs are missing, with the command that installs them."""
    if sys.platform != "linux":
        raise LabError("the lab needs Linux: its hosts are Linux containers")
    if missing := sorted({package for tool, package in TOOLS.items() if not shutil.which(tool)}):
        raise LabError(f"packages are missing; run: apt-get install -y --no-install-recommends {' '.join(missing)}")


def check_kernel(lab: Lab) -> None:
    """Try what the hosts need from the kernel, and leave no trace. Raises LabError for the first thing that fails."""
    if not succeeds("unshare", "--mount", "--pid", "--fork", "--uts", "--ipc", "--net", "true"):
        raise LabError(
            "this kernel or container allows no new namespaces;"
            " run the lab on a real or virtual machine, or in a privileged container"
        )
    if shutil.which("ip") and not succeeds("unshare", "--net", "sh", "-c", BRIDGE):
        raise LabError("this kernel has no bridge or veth devices; load them with: modprobe -a bridge veth")
    if not succeeds("losetup", "--find"):
        raise LabError("this machine has no loop devices; load them with: modprobe loop")
    if not cgroups.can_create(lab):
        raise LabError(f"{cgroups.CGROUP_ROOT} is read-only; run the lab in a privileged container")
    _check_overlay(lab)


def _check_overlay(lab: Lab) -> None:
    nearest = next(folder for folder in (lab.state, *lab.state.parents) if folder.exists())
    with tempfile.TemporaryDirectory(prefix="probe-", dir=nearest) as probe:
        if succeeds("unshare", "--mount", "sh", "-c", OVERLAY, "sh", probe):
            return
    if "\toverlay\n" not in Path("/proc/filesystems").read_text():
        raise LabError("this kernel has no overlay file system; load it with: modprobe overlay")
    raise LabError(
        f"{lab.state} is on a file system that cannot hold the hosts (overlayfs, NFS and the like);"
        " set LAB_STATE to a folder on ext4, xfs, btrfs or tmpfs"
    )
