"""Session ids."""

import secrets


def random_session() -> int:
    """Return a random 64-bit id, but never 0: commands with session 0 are rejected."""
    return secrets.randbits(64) or 1
