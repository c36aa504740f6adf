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
_HOMES = (Path("/home"), Path("/root"), Path("/run/user"))  # the unit's sandbox closes them, whatever their mode is


def no_access(error: OSError) -> Problem | None:
    """Return None if the error names no file, or one that does not exist."""
    if error.filename is None or error.errno is None or error.errno == errno.ENOENT:
        return None
    path = Path(os.fsdecode(error.filename))
    sentence = f"cannot access {path}: {os.strerror(error.errno)}"
    folder = path if os.path.isdir(path) else path.parent
    found = of_folder(_CODES.get(error.errno, Code.DISK_ERROR), sentence, folder)
    return with_closed_folder(found, folder) if error.errno == errno.EACCES else found


def closed_above(folder: Path) -> Path | None:
    """Return the first folder on the way to this one that this process cannot enter."""
    above = reversed(Path(os.path.realpath(folder)).parents)  # realpath follows each link that it can read
    closed = next((path for path in above if os.path.isdir(path) and not os.access(path, os.X_OK)), None)
    return None if closed in _HOMES else closed


def with_closed_folder(found: Problem, folder: Path) -> Problem:
    """Return the problem, and add the folder above this one that causes it, if there is one."""
    if (closed := closed_above(folder)) is None:
        return found
    sentence = f"{found.sentence}, because the user {user_name()} cannot enter {closed}"
    return found.told_as(sentence, closed=shlex.quote(str(closed)))


def no_data(code: Code, sentence: str, folder: Path) -> Problem:
    """Return a problem for a missing or empty data folder. Only root can see whether a mounted disk hides the data."""
    mount = _mount_of(Path(os.path.realpath(folder)))
    return problem(code, sentence) if mount == Path("/") else problem(code, sentence, cover=shlex.quote(str(mount)))


def of_folder(code: Code, sentence: str, folder: Path) -> Problem:
    """Return a problem with the fields for commands on this folder and its disk."""
    real = Path(os.path.realpath(folder))  # `chown -R` follows no link, and the disk is that of the target
    mount = _mount_of(real)
    return problem(code, sentence, folder=shlex.quote(str(real)), mount=shlex.quote(str(mount)), user=user_name())


def _mount_of(real: Path) -> Path:
    return next((path for path in (real, *real.parents) if os.path.ismount(path)), real)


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
