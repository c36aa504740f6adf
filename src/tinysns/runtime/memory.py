"""Measure and shrink the memory of this process."""

import os
from pathlib import Path


def resident_bytes() -> int:
    """Return 0 if no descriptor is free."""
    try:
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError:
        return 0


def return_freed_memory() -> None:
    """Give the system the freed pages that glibc keeps."""
    import ctypes  # slow to import, and seldom needed

    ctypes.CDLL(None).malloc_trim(0)
