"""How `sns` in any terminal finds the running playground: by a symbolic link to its client.toml.

The link is in the runtime folder that the system makes for a user at login, else in /tmp. Environment variables do not
matter, because terminals can differ in them.
"""

import fcntl
import os
from contextlib import suppress
from pathlib import Path


def find() -> Path | None:
    """Return the client.toml of this user's playground, or None if none runs."""
    link = _link()
    try:
        if link.lstat().st_uid != os.getuid():  # anyone can make one in /tmp
            return None
        settings = Path(os.readlink(link))
        return settings if settings.exists() else None
    except OSError:
        return None


def register(settings: Path) -> Path | None:
    """Return the link, or None if another playground has one."""
    link = _link()
    if (other := find()) is None or not _runs(other):
        with suppress(OSError):  # there is none, or another user made it
            link.unlink()
    try:
        link.symlink_to(settings)
    except OSError:
        return None
    return link


def _link() -> Path:
    user = os.getuid()
    own = Path(f"/run/user/{user}")
    return own / "tinysns-playground" if os.access(own, os.W_OK) else Path(f"/tmp/tinysns-playground-{user}")


def _runs(settings: Path) -> bool:
    """Whether a cluster uses the folder of these settings: its keeper holds the lock (local/keeper.py)."""
    try:
        with (settings.parents[1] / "lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except OSError:
        return False
    return False
