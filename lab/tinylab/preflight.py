"""Checks whether this machine can run the lab, before anything is changed. Each error says what to do."""

from __future__ import annotations

import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

from . import cgroups, image
from .process import LabError, run, succeeds
from .settings import Lab

TOOLS = {  # command: its package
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
# Debian 12 has this version. Older systems also have an mmdebstrap and a keyring from before that release.
OLDEST_SYSTEMD = 252
SUITABLE_SYSTEMS = "use Debian 12, Ubuntu 24.04, or a later release"
BRIDGE = """ip link add bridge0 type bridge && ip link add veth0 type veth peer name veth1 &&
  ip link set veth0 master bridge0"""
OVERLAY = """cd "$1" && mkdir lower upper work merged &&
  mount -t overlay probe -o lowerdir=lower,upperdir=upper,workdir=work merged && touch merged/file"""


def check_root() -> None:
    """Raise LabError unless this process runs as root."""
    if os.geteuid():
        raise LabError("root is needed, for namespaces and mounts; run it with sudo")


def check_system(lab: Lab) -> None:
    """Raise LabError unless this system can install the lab's packages, in versions that are new enough."""
    if not shutil.which("apt-get"):
        raise LabError(f"it needs apt-get, to build its hosts; {SUITABLE_SYSTEMS}")
    if lab.apt_lines:  # the user has chosen the hosts' release, and the key that verifies it
        return
    # apt itself needs this library. It has the version of systemd-nspawn, and is known without package lists.
    version = run("dpkg-query", "--show", "--showformat=${Version} ", "libsystemd0", check=False).stdout
    found = re.match(r"(?:\d+:)?(\d+)", version)
    if not found or int(found[1]) < OLDEST_SYSTEMD:
        own = found[1] if found else "none"
        raise LabError(f"it needs systemd-nspawn {OLDEST_SYSTEMD}, and this system has {own}; {SUITABLE_SYSTEMS}")


def check_tools() -> None:
    """Raise LabError if programs are missing, with the command that installs them."""
    if sys.platform != "linux":
        raise LabError("the lab needs Linux: its hosts are Linux containers")
    missing = {package for tool, package in TOOLS.items() if not shutil.which(tool)}
    if not image.KEYRING.exists():
        missing.add("debian-archive-keyring")
    if missing:
        names = " ".join(sorted(missing))
        raise LabError(f"packages are missing; run: apt-get install -y --no-install-recommends {names}")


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
