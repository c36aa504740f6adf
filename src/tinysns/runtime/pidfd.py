"""Descriptors of processes, which refer to one process even if its pid is used again.

A Python that was built with old kernel headers, as conda's is, lacks `os.pidfd_open` and `signal.pidfd_send_signal`.
This module then makes the system calls itself. They need Linux 5.3.
"""

import os
import signal

_SEND_SIGNAL, _OPEN = 424, 434  # the numbers of the system calls, equal on x86-64 and ARM


def open_process(pid: int) -> int:
    """Return a descriptor that becomes readable when the process ends. Raise ProcessLookupError."""
    return os.pidfd_open(pid) if hasattr(os, "pidfd_open") else _call(_OPEN, pid, 0)


def send_signal(descriptor: int, number: int) -> None:
    """Send a signal to the process of this descriptor. Raise ProcessLookupError if it has ended."""
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(descriptor, number)
    else:
        _call(_SEND_SIGNAL, descriptor, number, 0, 0)


def _call(*numbers: int) -> int:
    import ctypes  # slow to import, and most Pythons do not need it

    result: int = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, numbers))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
