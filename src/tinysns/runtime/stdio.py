"""Handle standard streams that were closed from the start, or later by a program like `head` or a pager."""

import os
import sys


def reopen_closed() -> None:
    """Open /dev/null for each closed standard stream. Otherwise, the next opened file would get its descriptor."""
    for place, name in enumerate(("stdin", "stdout", "stderr")):
        if getattr(sys, name) is None:
            setattr(sys, name, os.fdopen(os.open(os.devnull, os.O_RDWR), "w" if place else "r"))


def discard_output() -> None:
    """Discard all further output. Without this, Python would print an error when it exits."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, sys.stdout.fileno())
    os.close(nowhere)
