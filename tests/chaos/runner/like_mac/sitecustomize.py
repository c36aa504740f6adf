"""With this folder in PYTHONPATH, Python lacks what it lacks on a Mac: /proc, some functions, and server packages."""

import os
import signal
import sys
import time
from pathlib import Path

_ONLY_ON_LINUX = ("grpc_health", "grpc_reflection", "prometheus_client", "raftnode", "starlette", "uvicorn", "uvloop")
_exists = Path.exists


def _hide_proc(event: str, arguments: tuple[object, ...]) -> None:
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith("/proc"):
        raise FileNotFoundError(arguments[0])


sys.addaudithook(_hide_proc)
Path.exists = lambda path, **options: not path.is_relative_to("/proc") and _exists(path, **options)
sys.modules.update(dict.fromkeys(_ONLY_ON_LINUX))
for module in (os, signal, time):
    for name in dir(module):
        if name.startswith(("sched_", "pidfd_", "memfd_", "eventfd", "pipe2", "fdatasync", "CLOCK_BOOTTIME")):
            delattr(module, name)

if hasattr(os, "process_cpu_count"):  # on Linux, it calls sched_getaffinity
    os.process_cpu_count = os.cpu_count
