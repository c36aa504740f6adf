"""Runs a master whose Python stops for two seconds on SIGUSR2.

    python -P THIS_FILE -m tinysns.master CONFIG

Its native threads continue. No release has such a hook, so the slaves of a benchmark start this file as their master.
"""

import runpy
import signal
import sys

FREEZE_SECONDS = 2


def stand_still(*_: object) -> None:
    """Hold the interpreter lock for FREEZE_SECONDS."""
    import ctypes  # imported here, so that a measured master does not load it

    ctypes.PyDLL(None).sleep(FREEZE_SECONDS)  # calls through PyDLL keep the lock


if __name__ == "__main__":
    signal.signal(signal.SIGUSR2, stand_still)
    sys.argv[:3] = ["tinysns.master"]
    runpy.run_module("tinysns.master", run_name="__main__", alter_sys=True)
