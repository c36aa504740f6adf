"""Reads and sets the clock of a host. Runs there as root, with Python 3.9 or newer and the service's environment:

    PYTHON -c SOURCE FILE save | show | set SECONDS | drift

FILE holds the time of the boot before the fault. The right time is that plus the uptime, which cannot be set.

The lab's hosts are containers, which share the clock of their machine. There, the service uses a simulated clock,
which adds the number of seconds in the file LAB_CLOCK.
"""

import itertools
import os
import sys
import time

_DRIFT_STEP_SECONDS = 30
_DRIFT_EVERY_SECONDS = 0.5


def main(file: str, action: str, seconds: str = "0") -> None:
    if action == "save":
        if not os.path.exists(file):  # else an earlier fault is still active, and the clock is wrong
            with open(f"{file}.new", "w") as new:
                new.write(str(boot_ns()))
            os.rename(new.name, file)
        return
    with open(file) as saved:
        right_boot_ns = int(saved.read())
    if action == "show":
        print(round((boot_ns() - right_boot_ns) / 1e9))
    elif action == "set":
        put_ahead(right_boot_ns, int(seconds))
    else:
        for step in itertools.count(1):
            put_ahead(right_boot_ns, step * _DRIFT_STEP_SECONDS)
            time.sleep(_DRIFT_EVERY_SECONDS)


def boot_ns() -> int:
    """Return the time of the boot by the present clock. An interruption can only lower a reading."""
    return max(time.time_ns() - time.clock_gettime_ns(time.CLOCK_BOOTTIME) for _ in range(3))


def put_ahead(right_boot_ns: int, seconds: int) -> None:
    if "LAB_CLOCK" in os.environ:
        with open(os.environ["LAB_CLOCK"], "r+b") as simulated:
            simulated.write(seconds.to_bytes(8, "little", signed=True))
    else:
        right_ns = right_boot_ns + time.clock_gettime_ns(time.CLOCK_BOOTTIME)
        time.clock_settime_ns(time.CLOCK_REALTIME, right_ns + seconds * 10**9)


if __name__ == "__main__":
    main(*sys.argv[1:])
