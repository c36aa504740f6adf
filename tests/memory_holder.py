"""Finds the second process of a master (native/node/src/memory_holder.rs)."""

import time
from pathlib import Path


def memory_holder_of(master: int) -> int:
    """Return its pid, once it has set its name."""
    (child,) = Path(f"/proc/{master}/task/{master}/children").read_text().split()
    end = time.monotonic() + 60
    while Path(f"/proc/{child}/comm").read_text() != "tinysns-memory\n":
        assert time.monotonic() < end, f"the child {child} of the master is not its memory holder"
        time.sleep(0.01)  # no event reports it
    return int(child)
