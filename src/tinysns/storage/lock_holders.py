"""Find other processes that have the state open, such as an operator's sqlite3. They can block writes and
checkpoints."""

import os
from collections.abc import Iterator
from pathlib import Path

_LOCKS = Path("/proc/locks")


def other_lockers(database: Path) -> str:
    """Return the other processes that hold a lock on this database, as in "sqlite3 (pid 77)"; empty if none is visible.

    In WAL mode, readers and writers lock bytes of the -shm file beside it
    (https://www.sqlite.org/walformat.html#the_wal_index_file_format).
    """
    files = [path for path in (database, database.with_name(database.name + "-shm")) if path.exists()]
    inodes = {path.stat().st_ino for path in files}
    pids = sorted({pid for pid, inode in _locks() if inode in inodes and pid != os.getpid()})
    return ", ".join(f"{_name(pid)} (pid {pid})" for pid in pids if pid > 0)


def _locks() -> Iterator[tuple[int, int]]:
    """Yield the pid and inode of each file lock on this host; see proc_locks(5)."""
    for line in _LOCKS.read_text().splitlines():
        fields = line.replace("->", "").split()  # "->" marks a process that waits for a lock
        yield int(fields[4]), int(fields[5].rpartition(":")[2])


def _name(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:  # the process has just ended
        return "a process"
