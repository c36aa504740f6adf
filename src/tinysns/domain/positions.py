"""Positions: the order of all posts.

A position is `entry index << 16 | number within the entry`. It is unique, grows with the log, and is the same on every
master. Posts are ordered by position only, never by a clock.
"""

_NUMBER_BITS = 16
# A log entry takes no more posts. Further writes in it are rejected, and can be repeated (storage/ledger.py).
MAX_NUMBER = (1 << _NUMBER_BITS) - 1


def position_at(entry_index: int, number: int) -> int:
    """Return the position of a post, or another write, from its number within its log entry."""
    if not 0 <= number <= MAX_NUMBER:
        raise ValueError(f"an entry has room for {MAX_NUMBER + 1} posts, not for number {number}")
    return entry_index << _NUMBER_BITS | number


def entry_of(position: int) -> int:
    """Return the index of the log entry that holds this position."""
    return position >> _NUMBER_BITS


def end_of(entry_index: int) -> int:
    """Return the greatest position of an entry. A cursor at this position has passed all posts of the entry."""
    return entry_index << _NUMBER_BITS | MAX_NUMBER
