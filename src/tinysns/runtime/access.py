"""Explain in one sentence why the operating system refuses a file, and what to do."""

import errno
import os
import pwd
import shlex
from pathlib import Path


def no_access(error: OSError) -> str:
    """Return the path, the system's reason and a remedy as one sentence.

    Return an empty string if the error names no file, or one that does not exist.
    """
    if error.filename is None or error.errno in (None, errno.ENOENT):
        return ""
    path = Path(os.fsdecode(error.filename))
    return f"cannot access {path}: {os.strerror(error.errno)}; {_remedy(error.errno, path)}"


def _remedy(number: int, path: Path) -> str:
    folder = path if os.path.isdir(path) else path.parent
    match number:
        case errno.EACCES | errno.EPERM:
            quoted = shlex.quote(str(folder))
            return f"run `chown -R {_user()}: {quoted}` and `chmod -R u+rwX {quoted}`"
        case errno.EROFS:
            return f"run `mount -o remount,rw {shlex.quote(str(_mount_point(folder)))}`, and see `dmesg` if that fails"
        case errno.ENOSPC | errno.EDQUOT:
            return "make room on that disk"
        case errno.EMFILE | errno.ENFILE:
            return "raise the limit of open files (LimitNOFILE= of the unit)"
    return "check that disk, and see `dmesg`"


def _user() -> str:
    """Return the name of the user that runs this process."""
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:  # the user has no name
        return str(os.geteuid())


def _mount_point(folder: Path) -> Path:
    return next((path for path in (folder, *folder.parents) if os.path.ismount(path)), folder)
