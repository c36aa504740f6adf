"""Session ids."""

import itertools
import secrets
from collections.abc import Iterator


def random_session() -> int:
    """Return a random 64-bit id, but never 0: commands with session 0 are rejected."""
    return secrets.randbits(64) or 1


def adjacent_sessions() -> Iterator[int]:
    """Yield consecutive ids from a random start, whose rows share pages in the masters' databases.

    The first `next` draws the start. Call it only after connecting, or forked processes would get the same ids.
    """
    yield from itertools.count(secrets.randbelow((1 << 64) - (1 << 48)) + 1)
