"""Kills the processes of a local cluster once the process that started them has ended, even by SIGKILL.

    python keeper.py FOLDER      kills them at the end of its standard input, which only the starting process holds open

Then it deletes the paths that it has read there, each of which ends with a zero byte.

Each process carries the folder of its cluster in its environment. Masters inherit that from their slaves, so a master
is found when its slave is dead.
"""

import contextlib
import os
import select
import shutil
import signal
import sys
from collections.abc import Iterator

from tinysns.runtime import pidfd

VARIABLE = "TINYSNS_LOCAL_CLUSTER"
HOST_VARIABLE = "TINYSNS_LOCAL_HOST"  # the folder of the process's host


def kill_all(folder: str, variable: str = VARIABLE) -> None:
    """Return when no process with this folder in this variable is left, nor any of their sockets."""
    while found := list(_processes(folder, variable)):  # a slave may have started a master in the meantime
        for descriptor in found:
            with contextlib.suppress(ProcessLookupError):
                pidfd.send_signal(descriptor, signal.SIGKILL)
        for descriptor in found:
            select.select([descriptor], [], [])
            os.close(descriptor)


def _processes(folder: str, variable: str = VARIABLE) -> Iterator[int]:
    """Return the pidfds of the processes with this folder in this variable."""
    word = f"{variable}={folder}".encode()
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # it has ended, or belongs to another user
            with open(f"/proc/{pid}/environ", "rb") as environment:
                if word not in environment.read().split(b"\0"):
                    continue
            yield pidfd.open_process(int(pid))


def _delete(path: bytes) -> None:
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path, ignore_errors=True)
    else:
        with contextlib.suppress(OSError):
            os.unlink(path)


if __name__ == "__main__":
    *unwanted, _ = sys.stdin.buffer.read().split(b"\0")
    kill_all(sys.argv[1])
    for path in unwanted:
        _delete(path)
