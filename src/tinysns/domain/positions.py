"""Positions: the order of all posts.

A position is `entry index << 16 | number within the entry`. It is unique, grows with the log, and is the same on every
master. Posts are ordered by position only, never by a clock.
"""

_NUMBER_BITS = 16
# A log entry takes no more posts. Further writes in it are rejected, and can be repeated (storage/ledger.py).
MAX_NUMBER = (1 << _NUMBER_BITS) - 1
MAX_EXACT_INDEX = (1 << (53 - _NUMBER_BITS)) - 1  # the positions up to this entry are exact as JSON numbers
# A day at 11,500 entries a second, which is more than a cluster can commit. A hundred such gaps leave 37 billion
# entries below MAX_EXACT_INDEX.
RESTORE_GAP_ENTRIES = 1_000_000_000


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


def index_after_restore(*known_indexes: int) -> int:
    """Return the log index at which a restored cluster begins, given those of the backup and of any old hosts.

    Clients hold positions that the lost cluster made after these indexes. If a new post got one of them, a cursor would
    skip that post, and a link or a deletion would hit it.
    """
    return max(known_indexes) + RESTORE_GAP_ENTRIES
