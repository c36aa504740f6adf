"""Prepares a host before its first boot: its name, addresses, machine id, SSH keys and clock."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from . import disks
from .process import run
from .settings import Host, Lab

CLOCK = Path(__file__).with_name("clock.c")


def is_ready(lab: Lab, host: Host) -> bool:
    """Check whether the host is complete, and may boot."""
    return _mark(lab, host).exists()


def mark_incomplete(lab: Lab, host: Host) -> None:
    """Mark the host as incomplete before its removal. If that is interrupted, the next `up` creates it again."""
    if is_ready(lab, host):
        _mark(lab, host).unlink()


def host_key(lab: Lab, host: Host) -> Path:
    """Return the path of the host's public key."""
    return disks.changes(lab, host) / "etc/ssh/ssh_host_ed25519_key.pub"


def provision(lab: Lab, host: Host) -> None:
    """Write the host's settings into its root, which must not be mounted."""
    etc, ssh = _folder(lab, host, "etc"), _folder(lab, host, "etc/ssh")
    (etc / "hostname").write_text(f"{host.name}\n")
    names = (f"{other.service_ip} {other.name}\n{other.management_ip} {other.name}-mgmt\n" for other in lab.hosts)
    (etc / "hosts").write_text("127.0.0.1 localhost\n" + "".join(names))
    (etc / "machine-id").write_text(f"{os.urandom(16).hex()}\n")
    addresses = zip(lab.networks, (host.management_ip, host.service_ip), strict=True)
    (etc / "lab-net.batch").write_text(
        "".join(
            f"address add {address}/{network.subnet.prefixlen} dev {network.interface}\n"
            f"link set {network.interface} up\n"
            for network, address in addresses
        )
    )
    key = ssh / "ssh_host_ed25519_key"
    key.unlink(missing_ok=True)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", host.name, "-f", key)
    authorized = _folder(lab, host, "home/lab/.ssh") / "authorized_keys"
    shutil.copyfile(lab.private_key.with_suffix(".pub"), authorized)
    authorized.chmod(0o600)
    user = authorized.parent.stat()
    os.chown(authorized, user.st_uid, user.st_gid)
    _install_clock(lab, host)
    _mark(lab, host).touch()  # last, so that an interrupted call is repeated


def _install_clock(lab: Lab, host: Host) -> None:
    """Install a clock for the service that chaos runs can change (clock.c). The rest of the host does not use it."""
    library = _folder(lab, host, "usr/local/lib") / "lab-clock.so"
    run("gcc", "-O2", "-shared", "-fPIC", "-nostdlib", "-o", library, CLOCK)  # the host's glibc may be older than ours
    (_folder(lab, host, "var/lib") / "lab-clock").write_bytes(bytes(8))
    units = _folder(lab, host, "etc/systemd/system") / "tinysns-.service.d"  # for all units with this prefix
    units.mkdir(exist_ok=True)
    variables = "LD_PRELOAD=/usr/local/lib/lab-clock.so LAB_CLOCK=/var/lib/lab-clock"
    (units / "clock.conf").write_text(f"[Service]\nEnvironment={variables}\n")


def _folder(lab: Lab, host: Host, path: str) -> Path:
    """Create a folder in the host's own layer, with the owners and modes of the shared root file system."""
    folder = disks.changes(lab, host)
    for part in Path(path).parts:
        folder /= part
        below = (disks.base(lab, host) / folder.relative_to(disks.changes(lab, host))).stat()
        folder.mkdir(exist_ok=True)
        os.chown(folder, below.st_uid, below.st_gid)
        folder.chmod(below.st_mode & 0o7777)
    return folder


def _mark(lab: Lab, host: Host) -> Path:
    return lab.home(host) / "ready"
