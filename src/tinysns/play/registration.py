"""Make the running playground known to `sns` and `Client()` in every terminal (runtime/discovery.py)."""

import fcntl
from contextlib import suppress
from pathlib import Path

from tinysns.runtime import discovery


def register(settings: Path) -> Path | None:
    """Link to this client.toml, and return the link. Return None if another playground has one."""
    link = discovery.playground_link()
    if (other := discovery.find_playground()) is None or not _runs(other):
        with suppress(OSError):  # there is none, or another user made it
            link.unlink()
    try:
        link.symlink_to(settings)
    except OSError:
        return None
    return link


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
