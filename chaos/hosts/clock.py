"""Converts a time on the wall clock of a host to the monotonic clock of the runner.

Read a host's clock just before each use. Then neither a wrong clock nor an earlier fault of the clock matters.
"""

import time
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, tzinfo
from decimal import Decimal
from pathlib import Path

from chaos.hosts.remotes import Remote, RemoteError

_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")  # containers share it, and the wall clock, with their machine
_SCRIPT = f"echo ready; echo $(date +%z; cat {_BOOT_ID}); while read -r line; do date +%s%N; done"
_ROUND_TRIPS = 8


@dataclass(frozen=True, slots=True)
class HostClock:
    ahead_ns: int  # of the runner's monotonic clock
    error_ns: int = 0  # the most by which that is wrong
    zone: tzinfo | None = None  # None: that of this machine

    def time_of_day(self, at_ns: int) -> str:
        """Return what this clock shows at a time of the runner, in ISO 8601 with the host's zone."""
        utc = datetime.fromtimestamp(0, UTC) + timedelta(microseconds=(at_ns + self.ahead_ns) // 1000)
        return utc.astimezone(self.zone).isoformat(timespec="milliseconds")

    def instant(self, seconds: str, asked_ns: int, done_ns: int) -> tuple[int, int]:
        """Return the runner's time of a host's `seconds` since 1970, and its error.

        The host has read its clock between `asked_ns` and `done_ns`. If the clock has jumped, only this is known.
        """
        at_ns = int(Decimal(seconds) * 10**9) - self.ahead_ns
        if asked_ns - self.error_ns <= at_ns <= done_ns + self.error_ns:
            return at_ns, self.error_ns
        return asked_ns, done_ns - asked_ns


def _own_clock() -> HostClock:
    """Return the wall clock of this machine."""
    readings = ((time.monotonic_ns(), time.time_ns(), time.monotonic_ns()) for _ in range(3))
    before_ns, wall_ns, _ = min(readings, key=lambda reading: reading[2] - reading[0])  # one without an interruption
    return HostClock(wall_ns - before_ns)


def read_clock(remote: Remote) -> HostClock:
    """Measure the clock of a host, to half of the shortest round trip. Raises RemoteError."""
    if remote.host.playground:
        return _own_clock()
    running = remote.start(_SCRIPT, "ready")
    try:
        offset, _, boot_id = next(running.output).strip().partition(" ")
        zone = datetime.strptime(offset, "%z").tzinfo
        if _BOOT_ID.exists() and boot_id == _BOOT_ID.read_text().strip():
            return replace(_own_clock(), zone=zone)
        trips = []
        for _ in range(_ROUND_TRIPS):
            asked_ns = time.monotonic_ns()
            running.send("\n")
            host_ns = int(next(running.output))
            half_ns = (time.monotonic_ns() - asked_ns) // 2 + 1
            trips.append(HostClock(host_ns - asked_ns - half_ns, half_ns, zone))
    except (StopIteration, ValueError, OSError) as e:
        raise RemoteError(remote.host.name, _SCRIPT, -1, str(e) or "the connection was lost") from e
    finally:
        running.close()
    return min(trips, key=lambda trip: trip.error_ns)
