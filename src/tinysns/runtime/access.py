"""Find out why the operating system refuses a file or an address."""

import errno
import os
import pwd
import shlex
import socket
from pathlib import Path

from tinysns.domain.problems import Code, Problem, problem

_CODES = {
    errno.EACCES: Code.PERMISSION_DENIED,
    errno.EPERM: Code.PERMISSION_DENIED,
    errno.EROFS: Code.DISK_READ_ONLY,
    errno.ENOSPC: Code.DISK_FULL,
    errno.EDQUOT: Code.DISK_FULL,
    errno.EMFILE: Code.FILE_LIMIT,
    errno.ENFILE: Code.FILE_LIMIT,
}


def no_access(error: OSError) -> Problem | None:
    """Return None if the error names no file, or one that does not exist."""
    if error.filename is None or error.errno is None or error.errno == errno.ENOENT:
        return None
    path = Path(os.fsdecode(error.filename))
    sentence = f"cannot access {path}: {os.strerror(error.errno)}"
    return of_folder(_CODES.get(error.errno, Code.DISK_ERROR), sentence, path if os.path.isdir(path) else path.parent)


def of_folder(code: Code, sentence: str, folder: Path) -> Problem:
    """Return a problem with the fields for commands on this folder and its disk."""
    real = Path(os.path.realpath(folder))  # `chown -R` follows no link, and the disk is that of the target
    mount = next((path for path in (real, *real.parents) if os.path.ismount(path)), real)
    return problem(code, sentence, folder=shlex.quote(str(real)), mount=shlex.quote(str(mount)), user=user_name())


def no_port(address: str) -> Problem:
    """Return why a server has failed to listen on "IP:port"."""
    ip, _, port = address.rpartition(":")
    why = no_address(ip) or problem(Code.PORT_TAKEN, "another process uses that port", port=port)
    return why.told_as(f"cannot listen on {address}: {why.sentence}")


def no_address(ip: str) -> Problem | None:
    """Return a problem if this host lacks the IP address."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_DGRAM) as trial:
            trial.bind((ip.strip("[]"), 0))
    except OSError as e:
        if e.errno in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT):
            return problem(Code.ADDRESS_MISSING, f"this host lacks the address {ip}")
    return None


def user_name() -> str:
    """Return the name of the user that runs this process, or the number of a user without a name."""
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        return str(os.geteuid())
