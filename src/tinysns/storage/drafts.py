"""Write a large file under another name, and remove the drafts that killed writers have left in the same folder.

    .tinysns-draft-<id>      an empty file, on which the writer holds an flock
    .tinysns-draft-<id>.db   the draft
    .tinysns-draft-<id>.d/   its writer's temporary files, if it has any

The lock needs its own file. On NFS, an flock on the draft would block SQLite's locks.
"""

import contextlib
import fcntl
import os
import shutil
import uuid
from collections.abc import Iterator
from pathlib import Path

_PREFIX = ".tinysns-draft-"  # roles/master/tasks/remove_copies.yml also knows it


@contextlib.contextmanager
def draft_in(folder: Path) -> Iterator[Path]:
    """Provide an unused name in the folder. Remove that file at the end, unless the block has renamed it."""
    for left in folder.glob(_PREFIX + "?" * 32):
        # An error means that its writer runs, or is another user.
        with contextlib.suppress(OSError), _locked(left, os.O_NOFOLLOW, fcntl.LOCK_NB):
            _remove(left)
    while True:
        lock = folder / (_PREFIX + uuid.uuid4().hex)
        with _locked(lock, os.O_CREAT | os.O_EXCL):
            if lock.exists():  # otherwise, another writer has removed it before it was locked
                try:
                    yield lock.with_name(lock.name + ".db")
                finally:
                    _remove(lock)
                return


def folder_beside(draft: Path) -> Path:
    """Create a private folder that is removed with this draft."""
    (folder := draft.with_suffix(".d")).mkdir(mode=0o700)
    return folder


@contextlib.contextmanager
def _locked(path: Path, open_flags: int, lock_flags: int = 0) -> Iterator[None]:
    descriptor = os.open(path, os.O_RDWR | open_flags, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | lock_flags)
        yield
    finally:
        os.close(descriptor)


def _remove(lock: Path) -> None:
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(lock.with_name(lock.name + ".d"))
    for suffix in (".db", ".db-journal", ""):
        lock.with_name(lock.name + suffix).unlink(missing_ok=True)
