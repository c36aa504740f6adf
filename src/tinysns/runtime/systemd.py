"""Notify systemd of the state of a Type=notify unit (sd_notify(3)). Without systemd, do nothing."""

import logging
import os
import socket

log = logging.getLogger(__name__)


def notify(state: str) -> None:
    """Send a state to systemd, such as "READY=1", "WATCHDOG=1" or "STATUS=...". Log a failure, and do not raise it."""
    path = os.environ.get("NOTIFY_SOCKET")
    if not path:
        return
    address = "\0" + path[1:] if path.startswith("@") else path
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as s:
        try:
            s.sendto(state.encode(), address)
        except OSError as e:  # the process must go on while systemd restarts
            log.warning("cannot send %s to systemd: %s", state, e.strerror)


def watchdog_interval_seconds() -> float | None:
    """Return the interval for WATCHDOG=1, which is half of WatchdogSec. None if the unit has no WatchdogSec."""
    usec = os.environ.get("WATCHDOG_USEC")
    return int(usec) / 2e6 if usec else None
