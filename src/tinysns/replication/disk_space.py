"""Measure the free space on the data disk, and decide when it is too little.

    free space                   the master
    below reserve + 96 MiB       is tight: it keeps the write-ahead log empty and the log short
    below the reserve            is short, unless free pages of the database make up the difference. It does not lead
    below half of the reserve    is short in any case, and the native member does not campaign
    below 12 MiB                 ends, and waits for space (master/member_data.py)

If so many voters are short that the others are no quorum, all masters refuse posts (survey.py).
"""

import os
from dataclasses import dataclass

from tinysns.runtime.settings import MIN_RESERVE_MB, MasterSettings
from tinysns.storage.state import WAL_LIMIT_BYTES, StateMachine

_TIGHT_BYTES = WAL_LIMIT_BYTES * 3 // 2


@dataclass(frozen=True, slots=True)
class DiskSpace:
    """One measurement. `reusable_bytes`: the free pages of the database."""

    free_bytes: int
    reusable_bytes: int
    reserve_bytes: int

    @property
    def is_tight(self) -> bool:
        return self.free_bytes < self.reserve_bytes + _TIGHT_BYTES

    @property
    def is_short(self) -> bool:
        return self.free_bytes + min(self.reusable_bytes, self.reserve_bytes // 2) < self.reserve_bytes


def reserve_bytes(settings: MasterSettings) -> int:
    return max(settings.reserve_mb, MIN_RESERVE_MB) << 20


def measure(settings: MasterSettings, state: StateMachine) -> DiskSpace:
    """Ask the file system and the database, which blocks."""
    found = os.statvfs(settings.data)
    return DiskSpace(found.f_bavail * found.f_frsize, state.reusable_bytes(), reserve_bytes(settings))
