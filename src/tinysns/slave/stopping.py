"""Stop the master when the slave's unit is stopped, but not when the slave crashes.

The master outlives its slave (KillMode=process), so clients do not notice a crash of the slave. But after a real stop
the master must end, even if the slave was killed before it could stop it. systemd runs ExecStopPost in both cases, but
ExecStop only before a real stop or restart. So the unit contains:

    ExecStop=... -m tinysns.slave announce-stop CONFIG        leaves a mark
    ExecStopPost=... -m tinysns.slave stop-master CONFIG      with the mark: stops the master if it still runs

The next slave removes the mark. This module imports little, because it runs at each restart of the slave, before the
new one.
"""

import contextlib
import os
import select
import signal
import time
import tomllib
from pathlib import Path

from tinysns.domain.back_off import OPERATOR_BACK_OFF_SECONDS, USAGE_STATUS
from tinysns.runtime import journal
from tinysns.runtime.journal import Priority
from tinysns.runtime.pidfd import send_signal
from tinysns.runtime.pidlock import Claim, HolderUnknown, claim_or_find

MARK_NAME = "stopping"
LOCK_NAME = "master.lock"  # a master holds it as long as it runs
FIND_SECONDS = 5.0  # a holder that has not written its pid by then is suspended, or not a master
_KILL_SECONDS = 1.0
_DEFAULT_STOP_SECONDS = 8.0


def _load(config: Path) -> tuple[Path, float]:
    """Read `runtime` and `stop_seconds`, without the full check, which takes a tenth of a second.

    Use defaults if the file cannot be read: a stop must work anyway, and the slave reports the error.
    """
    try:
        table = tomllib.loads(config.read_text())
        return Path(table["runtime"]), float(table.get("stop_seconds", _DEFAULT_STOP_SECONDS))
    except (OSError, ValueError, KeyError):
        return Path(os.environ.get("RUNTIME_DIRECTORY", "/nonexistent")), _DEFAULT_STOP_SECONDS


def announce_stop(config: Path) -> int:
    """Mark a real stop, for ExecStop. Return the exit status."""
    # Without MAINPID, the slave has ended by itself: that is not a real stop.
    if os.environ.get("MAINPID"):
        runtime, _ = _load(config)
        (runtime / MARK_NAME).touch()
    return 0


def stop_master(config: Path) -> int:
    """Stop the master after a real stop, for ExecStopPost. Return the exit status."""
    runtime, stop_seconds = _load(config)
    with contextlib.suppress(ImportError):  # the slave reports that the release does not fit this Python
        _log_slave_exit(runtime)
    if (runtime / MARK_NAME).exists() or _slave_died_of_a_stop():
        return _end(runtime, stop_seconds)
    return 0


def pause_beside_master() -> None:
    """After a failed start, pause in this process and not in systemd, if a master runs.

    For a stop during its own pause, systemd runs no command. The master would survive that stop.
    """
    from tinysns.runtime import failed_starts

    signal.signal(signal.SIGTERM, signal.SIG_DFL)  # uvloop leaves its handler, which would ignore the stop
    folder = os.environ.get(failed_starts.UNIT_VARIABLE)
    if not folder or failed_starts.restarts_quickly(Path(folder)):
        return
    with contextlib.suppress(OSError, HolderUnknown):  # a stop could not find the master either
        if not isinstance(claim_or_find(Path(folder, LOCK_NAME), FIND_SECONDS), Claim):
            time.sleep(OPERATOR_BACK_OFF_SECONDS[-1])
            failed_starts.allow_quick_restarts(Path(folder), 1)


def _log_slave_exit(runtime: Path) -> None:
    """Log how the slave ended, according to systemd, for `sns why`."""
    code, status = os.environ.get("EXIT_CODE", ""), os.environ.get("EXIT_STATUS", "")
    if not code or (code, status) == ("exited", "0"):
        return
    from tinysns.domain.events import Ended  # here, because an orderly stop does not need these
    from tinysns.runtime import failed_starts, recent_log

    exited = code == "exited"
    ended = Ended(
        kind="slave",
        pid=int(os.environ.get("MAINPID") or 0),
        status=int(status) if exited else None,
        signal="" if exited else f"SIG{status}",
        why=failed_starts.reason(runtime, "slave").text if status == str(USAGE_STATUS) else "",
    )
    journal.write(Priority.WARNING, f"WARNING slave {__name__}: {ended}")  # the journal keeps it after a reboot
    with contextlib.suppress(OSError):  # no runtime folder: there is no recent log
        recent_log.write(runtime, recent_log.Entry(time.time(), "slave", os.getpid(), "WARNING", str(ended)))


def _slave_died_of_a_stop() -> bool:
    """Return whether a stop killed the slave while it was starting. systemd does not run ExecStop in this case."""
    return os.environ.get("EXIT_CODE") == "killed" and os.environ.get("EXIT_STATUS") in ("TERM", "INT")


def _end(runtime: Path, stop_seconds: float) -> int:
    try:
        holder = claim_or_find(runtime / LOCK_NAME, FIND_SECONDS)
    except HolderUnknown as e:
        journal.write(Priority.ERROR, str(e))
        return 0
    if isinstance(holder, Claim):  # no master runs
        return 0
    journal.write(Priority.INFO, f"the slave is gone; stopping its master, pid {holder.pid}")
    for number, seconds in ((signal.SIGTERM, stop_seconds), (signal.SIGKILL, _KILL_SECONDS)):
        try:
            send_signal(holder.pidfd, number)
        except ProcessLookupError:
            return 0
        if select.select([holder.pidfd], [], [], seconds)[0]:
            return 0
    cause = "it waits for its disk or for a processor, and exits when it can run"
    journal.write(Priority.ERROR, f"the master, pid {holder.pid}, survived SIGKILL: {cause}")
    return 1
