"""Write to standard error, with a priority on each line if standard error is systemd's journal.

journald reads a prefix such as `<4>` as the priority of a line, and removes it (sd-daemon(3)). The units and the
master's command make `err` the priority of lines without a prefix, because only failures bypass this module: a panic or
a fatal disk error in Rust, a crash of the interpreter, or a message of the unit's shell.

Every line that Python writes gets a prefix, also in tracebacks, so that text from a client cannot choose a priority.
"""

import functools
import re
import socket
import sys
import threading
from collections.abc import Iterator
from enum import IntEnum

# journald splits a line at 48 KiB, and looks for a prefix in each part. An escaped character takes up to six bytes.
MAX_LINE_CHARACTERS = 8000
_JOURNAL_SOCKET = re.compile(r"/systemd/journal(\.[^/]+)?/stdout$")  # with the name of a LogNamespace


class Priority(IntEnum):
    """The values of syslog(3), under the names of Python's log levels."""

    CRITICAL = 2
    ERROR = 3
    WARNING = 4
    INFO = 6
    DEBUG = 7


@functools.cache
def is_standard_error() -> bool:
    """Return whether standard error is connected to the journal.

    The variable JOURNAL_STREAM cannot tell, because systemd-cat gives the master a new stream and does not update it.
    """
    try:
        with socket.fromfd(2, socket.AF_UNIX, socket.SOCK_STREAM) as stream:
            return _JOURNAL_SOCKET.search(str(stream.getpeername())) is not None
    except OSError:  # a file, a pipe or a terminal
        return False


def write(priority: Priority, text: str) -> None:
    """Write one message. Outside the journal, it has no priority and stays as it is."""
    lines = (f"<{priority:d}>{line}" for line in _lines(text)) if is_standard_error() else (text,)
    for line in lines:
        print(f"{line}\n", end="", file=sys.stderr, flush=True)  # in one write: threads share the stream


def capture_tracebacks() -> None:
    """Replace the three hooks with which Python prints uncaught exceptions directly to standard error."""
    import traceback  # here, because each restart of the slave waits for a process that imports this module

    def report(heading: str, error: BaseException | None) -> None:
        if not isinstance(error, SystemExit):
            write(Priority.ERROR, f"{heading}:\n{''.join(traceback.format_exception(error)).rstrip()}")

    sys.excepthook = lambda _kind, error, _stack: report("Uncaught exception", error)
    sys.unraisablehook = lambda raised: report(f"Exception ignored in {raised.object!r}", raised.exc_value)
    threading.excepthook = lambda raised: report(f"Exception in {raised.thread}", raised.exc_value)


def _lines(text: str) -> Iterator[str]:
    for line in text.replace("\0", "\\0").split("\n"):  # journald also ends a line at a zero byte
        for start in range(0, len(line), MAX_LINE_CHARACTERS):
            yield line[start : start + MAX_LINE_CHARACTERS]
