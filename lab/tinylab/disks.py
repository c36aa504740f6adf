"""Creates and mounts a host's disks: its root, an overlay on a shared file system, and its data disk, an ext4 image.

Each host has its own mount namespace for its disks, which ends with the host. If the disks were mounted on the machine,
hosts that start later would inherit the mounts (nspawn keeps them, hidden). The disks would then still be in use after
a power cut.

A power cut affects only the data disk. Data that was written to the image is kept, which includes all that was fsynced.
Data that was only in memory is lost.
"""

from __future__ import annotations

import fcntl
import os
import re
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from .process import LabError, run, succeeds, wait_until
from .settings import Host, Lab

EXT4_IOC_SHUTDOWN = 0x8004587D  # _IOR('X', 125, __u32), fs/ext4/ext4.h
NO_LOG_FLUSH = (2).to_bytes(4, "little")  # EXT4_GOING_FLAGS_NOLOGFLUSH: nothing more reaches the disk
INODES = "16384"  # enough for the service, and few enough for a chaos run to use up
RELEASE_SECONDS = 60.0

MOUNT_AND_BECOME = """
mount -t overlay "$1" -o "$2" "$3" && mount -o loop "$4" "$5" || exit
shift 5
exec "$@"
"""


def base(lab: Lab, host: Host) -> Path:
    """Return the link to the shared root file system of the host. It stays the same as long as the host exists."""
    return lab.home(host) / "base"


def root(lab: Lab, host: Host) -> Path:
    """Return where the host's root is mounted, in its namespace."""
    return lab.home(host) / "root"


def data(lab: Lab, host: Host) -> Path:
    """Return where the host's data disk is mounted, in its namespace. The host sees it as /srv/data."""
    return lab.home(host) / "data"


def changes(lab: Lab, host: Host) -> Path:
    """Return the upper layer of the overlay: the host's own files. It is readable even while the host is off."""
    return lab.home(host) / "upper"


def create(lab: Lab, host: Host) -> None:
    """Create missing disks, and keep existing ones."""
    home = lab.home(host)
    for folder in (changes(lab, host), home / "work", root(lab, host), data(lab, host)):
        folder.mkdir(parents=True, exist_ok=True)
    image = _image(lab, host)
    if not image.exists():
        new = home / "data.new"
        with open(new, "wb") as file:
            file.truncate(lab.data_mb << 20)
        extended = "lazy_itable_init=1,lazy_journal_init=1,root_owner=0:0"
        run("mkfs.ext4", "-q", "-m", "0", "-N", INODES, "-E", extended, new)
        new.rename(image)  # only a complete image has this name


def mounted(lab: Lab, host: Host, command: list[str]) -> list[str]:
    """Return a command that mounts both disks in a new namespace, and becomes `command` with the same process id."""
    layers = f"lowerdir={base(lab, host).resolve()},upperdir={changes(lab, host)},workdir={lab.home(host)}/work"
    mounts = [lab.machine(host), layers, str(root(lab, host)), str(_image(lab, host)), str(data(lab, host))]
    return ["unshare", "--mount", "--propagation", "private", "sh", "-c", MOUNT_AND_BECOME, "sh", *mounts, *command]


def labs_running_on(base: Path) -> set[str]:
    """Return the prefix of each lab that has a running host with this root file system."""
    overlay = re.compile(rf"^(\S+)-h\d+ \S+ overlay \S*lowerdir={re.escape(str(base))},", re.MULTILINE)
    found: set[str] = set()
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError):  # the process has ended
            found.update(overlay.findall(Path(f"/proc/{pid}/mounts").read_text(errors="replace")))
    return found


def thaw(lab: Lab, host: Host, pid: int) -> None:
    """Undo an fsfreeze, because a process that waits for a frozen disk cannot be killed.

    `pid`: the process that runs the command of `mounted`.
    """
    succeeds("fsfreeze", "--unfreeze", _seen_by(pid, data(lab, host)))


def cut(lab: Lab, pids: Mapping[Host, int]) -> None:
    """Stop all writes to these data disks at once, including dirty pages and the open transaction of each file system.

    The next mount replays the journal, as after a real power cut. `pids`: the process of each host that runs the
    command of `mounted`. Raises LabError if the kernel does not support this.
    """
    try:
        with ExitStack() as opened:
            descriptors = []
            for host, pid in pids.items():  # all first, so that only microseconds lie between the cuts
                descriptors.append(os.open(_seen_by(pid, data(lab, host)), os.O_RDONLY | os.O_DIRECTORY))
                opened.callback(os.close, descriptors[-1])
            for descriptor in descriptors:
                fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH)
    except OSError as error:
        names = ", ".join(host.name for host in pids)
        raise LabError(f"cannot cut the power of the data disk of {names} ({error}); this needs Linux 4.11") from error


def wait_released(lab: Lab, host: Host) -> None:
    """Wait until the kernel has unmounted the disks of an ended host. Raises LabError if another program uses them."""
    image = _image(lab, host)
    if image.exists() and not wait_until(partial(_is_unused, image), RELEASE_SECONDS):
        raise LabError(f"{image} is still in use; end the program that has it mounted (`losetup --associated {image}`)")


def _image(lab: Lab, host: Host) -> Path:
    return lab.home(host) / "data.img"


def _seen_by(pid: int, path: Path) -> Path:
    return Path(f"/proc/{pid}/root{path}")


def _is_unused(image: Path) -> bool:
    return not run("losetup", "--associated", image).stdout
