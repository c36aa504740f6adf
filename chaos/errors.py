"""The errors that end a command with a message for its user.

*Trouble* is a failure of the runner itself: it cannot write a file, or one of its processes has failed. Trouble shows
nothing about the service. The run undoes its fault and ends, without an outcome for that fault.
"""

import errno
from pathlib import Path

RUNNER_FAILED = "the runner failed"  # begins each message and record of a trouble
_DISK_FULL = (errno.ENOSPC, errno.EDQUOT)


class CannotRun(Exception):
    """The command cannot start or finish. str() is a sentence that says what to do."""


class Trouble(CannotRun):
    """The records of the run are incomplete from here on."""


class CannotWrite(Trouble):
    """A disk of the runner takes no more data, so a report would fail as well."""


def is_disk_full(error: BaseException) -> bool:
    return isinstance(error, OSError) and error.errno in _DISK_FULL


def cannot_write(what: Path | str, error: BaseException) -> CannotWrite:
    if is_disk_full(error):
        return CannotWrite(f"cannot write {what}: its disk is full; free some space there")
    return CannotWrite(f"cannot write {what}: {error}; check its disk and its permissions")
