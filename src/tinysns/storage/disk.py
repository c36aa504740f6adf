"""Make changes to files durable, and find out what prevents them: permissions, or the locks of other processes.

Never call `sync_file` on a database that this process has open. If a process closes any descriptor of a file, it loses
all its POSIX locks on that file. These include SQLite's locks (https://www.sqlite.org/howtocorrupt.html, 2.2).
"""

import contextlib
import errno
import os
from collections.abc import Iterator
from pathlib import Path


def check_access(*paths: Path) -> None:
    """Raise OSError, with the path, unless this process can read and change each of these files and folders.

    This opens no file, because closing it could release locks of SQLite.
    """
    for path in paths:
        if not os.access(path, os.R_OK | os.W_OK | (os.X_OK if os.path.isdir(path) else 0)):
            number = errno.EROFS if os.statvfs(path).f_flag & os.ST_RDONLY else errno.EACCES
            raise OSError(number, os.strerror(number), str(path))


def sync_file(path: Path) -> None:
    """Return once the content of the file is durable."""
    _sync(path, os.O_RDONLY)


def sync_folder(path: Path) -> None:
    """Return once all changes of names in the folder are durable: created, renamed and removed files."""
    _sync(path, os.O_RDONLY | os.O_DIRECTORY)


def replace_durably(path: Path, content: str) -> None:
    """Replace the content of a small file. After a crash, it has either the old content or the new one."""
    draft = path.with_name(path.name + ".new")
    with named_errors(draft), draft.open("w", encoding="utf-8") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    draft.rename(path)
    sync_folder(path.parent)


def _sync(path: Path, flags: int) -> None:
    descriptor = os.open(path, flags)
    try:
        with named_errors(path):
            os.fsync(descriptor)
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def named_errors(path: Path) -> Iterator[None]:
    """Add the path to errors of system calls that get only a descriptor."""
    try:
        yield
    except OSError as e:
        e.filename = e.filename or str(path)
        raise


def other_lockers(database: Path) -> str:
    """Return the other processes that hold a lock on this database, as in "sqlite3 (pid 77)"; empty if none is visible.

    They can block writes and checkpoints. In WAL mode, all connections lock bytes of the -shm file beside it
    (https://www.sqlite.org/walformat.html#the_wal_index_file_format).
    """
    files = [path for path in (database, database.with_name(database.name + "-shm")) if path.exists()]
    inodes = {path.stat().st_ino for path in files}
    pids = sorted({pid for pid, inode in _locks() if inode in inodes and pid != os.getpid()})
    return ", ".join(f"{_process_name(pid)} (pid {pid})" for pid in pids if pid > 0)


def _locks() -> Iterator[tuple[int, int]]:
    """Yield the pid and inode of each file lock on this host; see proc_locks(5)."""
    for line in Path("/proc/locks").read_text().splitlines():
        fields = line.replace("->", "").split()  # "->" marks a process that waits for a lock
        yield int(fields[4]), int(fields[5].rpartition(":")[2])


def _process_name(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:  # the process has just ended
        return "a process"
