"""Runs `sns` without the modules and functions that Python lacks on Windows, or that pip installs only on Linux."""

import asyncio
import importlib
import os
import signal
import sys

ABSENT = ("fcntl", "grp", "pty", "pwd", "resource", "termios", "tty")
ONLY_ON_LINUX = ("cryptography", "grpc_health", "grpc_reflection", "prometheus_client", "raftnode", "starlette")
ONLY_ON_LINUX += ("tomli_w", "uvicorn", "uvloop")
# On the real system, these load other modules, which Linux lacks.
PORTABLE = ("click", "grpc.aio", "prompt_toolkit", "rich.console", "shutil", "ssl", "subprocess", "uuid")


def _not_implemented(*_: object) -> None:
    raise NotImplementedError


if __name__ == "__main__":
    for name in PORTABLE:
        importlib.import_module(name)
    asyncio.new_event_loop().close()  # asyncio chooses its kind of loop at the first use
    sys.modules.update(dict.fromkeys(ABSENT + ONLY_ON_LINUX))
    del os.getuid, os.geteuid, os.fchmod, os.fork, os.register_at_fork, signal.SIGHUP, signal.SIGKILL, signal.SIGPIPE
    asyncio.SelectorEventLoop.add_reader = asyncio.SelectorEventLoop.add_signal_handler = _not_implemented
    sys.platform = "win32"
    importlib.import_module("tinysns.cli.__main__").main()
