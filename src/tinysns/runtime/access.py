"""Explain in one sentence why the operating system refuses a file or an address, and what to do."""

import errno
import os
import pwd
import shlex
import socket
from pathlib import Path


def no_access(error: OSError) -> str:
    """Return the path, the system's reason and a remedy as one sentence.

    Return an empty string if the error names no file, or one that does not exist.
    """
    if error.filename is None or error.errno in (None, errno.ENOENT):
        return ""
    path = Path(os.fsdecode(error.filename))
    return f"cannot access {path}: {os.strerror(error.errno)}; {_remedy(error.errno, path)}"


def no_port(address: str) -> str:
    """Return why a server has failed to listen on "IP:port", and a remedy, as one sentence."""
    ip, _, port = address.rpartition(":")
    why = no_address(ip) or f"another process uses that port; end what `sudo ss -ltnp sport = :{port}` lists"
    return f"cannot listen on {address}: {why}"


def no_address(ip: str) -> str:
    """Return a sentence with a remedy if this host lacks the IP address, or else an empty string."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((ip.strip("[]"), 0))
    except OSError as e:
        if e.errno in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT):
            return f"this host lacks the address {ip}; see `ip -brief address`, and add it or change service_ip"
    return ""


def _remedy(number: int, path: Path) -> str:
    folder = path if os.path.isdir(path) else path.parent
    match number:
        case errno.EACCES | errno.EPERM:
            quoted = shlex.quote(str(folder))
            return f"run `chown -R {user_name()}: {quoted}` and `chmod -R u+rwX {quoted}`"
        case errno.EROFS:
            return f"run `mount -o remount,rw {shlex.quote(str(_mount_point(folder)))}`, and see `dmesg` if that fails"
        case errno.ENOSPC | errno.EDQUOT:
            return "make room on that disk"
        case errno.EMFILE | errno.ENFILE:
            return "raise the limit of open files (LimitNOFILE= of the unit)"
    return "check that disk, and see `dmesg`"


def user_name() -> str:
    """Return the name of the user that runs this process, or the number of a user without a name."""
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        return str(os.geteuid())


def _mount_point(folder: Path) -> Path:
    return next((path for path in (folder, *folder.parents) if os.path.ismount(path)), folder)
