"""The one definition of a stored post. Its SQL columns, their comparison and its encoder derive from these fields."""

from typing import Any, NamedTuple


class StoredPost(NamedTuple):
    """A post. It is a tuple and not a dataclass, because each page needs thousands.

    Each field has the name of a field of `TimelinePost` in sns.proto. Posts sort by position, so that comes first. Add
    a field at the end, with the value that older posts get as its default.
    """

    position: int
    author: str
    time_unix_ns: int
    text: str


PostRow = tuple[Any, ...]
"""The values of a StoredPost in any tuple, such as a row from SQLite, which is cheaper to create."""
