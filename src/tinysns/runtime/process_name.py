"""The name under which `ps`, `top` and `pgrep -x` show a process. Without one, all three are called `python3`."""

import contextlib
from typing import Literal


def name_process(role: Literal["master", "slave", "router", "network"]) -> None:
    """Name this process `tinysns-ROLE`. Call it on the main thread, before the imports that take long.

    Commands that only help a process, such as `tinysns.slave stop-master`, must not take its name.
    """
    # A sandbox may refuse this. The service itself finds processes by pid, so it works without the name.
    with contextlib.suppress(OSError), open("/proc/thread-self/comm", "w") as name:
        name.write(f"tinysns-{role}")
