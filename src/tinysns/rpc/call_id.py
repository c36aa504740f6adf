"""Session ids."""

import itertools
import secrets
from collections.abc import Callable


def random_session() -> int:
    """Return a random 64-bit id, but never 0: commands with session 0 are rejected."""
    return secrets.randbits(64) or 1


def adjacent_sessions() -> Callable[[], int]:
    """Return a source of consecutive ids from a random start, whose rows share pages in the masters' databases."""
    return itertools.count(secrets.randbelow((1 << 64) - (1 << 48)) + 1).__next__
