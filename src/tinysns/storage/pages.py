"""Read pages of posts and of names, inside a read transaction (views.py).

A user sees a post if they followed its author at its position (schema.py, table follows). A user's own posts are
left out.

A page of names or of one author's posts is one range of an index. A page of a timeline also needs one look-up for each
follow that overlaps it. Follows that have ended stay in the database, but cost nothing on other pages. No page costs
more because there are more posts, users or followers.

To share those look-ups between many pages, read the *keys* of their posts at once, and then the texts page by page.
"""

import re
from bisect import bisect_right
from collections.abc import Generator
from contextlib import closing
from dataclasses import dataclass
from enum import Enum
from sqlite3 import Cursor, sqlite_version
from typing import NamedTuple, Self

from tinysns.storage.schema import FOREVER, read_meta
from tinysns.storage.views import ReadView

PostRow = tuple[int, str, int, str]
"""position, author, time_unix_ns and text"""

# A page stays in memory until its client has taken it, so one with long posts ends early. It always fits a message.
PAGE_CHARACTERS = 256 * 1024

# In all queries for posts, ?1 is the user and ?4 the limit. The page lies between the positions ?2 and ?3, which are
# not part of it.
_FOLLOWS = "follows INDEXED BY followed"
_OVERLAPS = "user = ?1 AND until > ?2 AND since < ?3"
_VISIBLE = "posts.author = target AND posts.position > max(since, ?2) AND posts.position < min(until, ?3)"
# The visible post of a follow that is nearest to the cursor, or NULL.
_NEAREST = f"(SELECT position FROM posts WHERE {_VISIBLE} ORDER BY position {{order}} LIMIT 1) AS nearest"

# The positions of a timeline's page. The inner query keeps as many follows as the page has posts, and the outer one
# merges their posts. SQLite reads each follow's posts in order, and stops at the first that is not among the nearest.
_POSITIONS = f"""
SELECT author, position FROM (
  SELECT target, since, until, {_NEAREST} FROM {_FOLLOWS} WHERE {_OVERLAPS}
  ORDER BY nearest {{order}} NULLS LAST LIMIT ?4
) CROSS JOIN posts WHERE nearest IS NOT NULL AND {_VISIBLE} ORDER BY position {{order}} LIMIT ?4
"""
# Texts can be long, so they are read one by one: an outer ORDER BY would copy all of them into a sorter first. SQLite
# runs the left side of a CROSS JOIN as the outer loop, but SQL promises no order here. `_in_order` checks it.
_TIMELINE = f"SELECT position, author, time_unix_ns, text FROM ({_POSITIONS}) CROSS JOIN posts USING (author, position)"
_AUTHOR = """
SELECT position, author, time_unix_ns, text FROM posts WHERE author = ?1 AND position > ?2 AND position < ?3
ORDER BY position {order} LIMIT ?4
"""
# Follows that have ended stay for ever. These two queries take posts from the nearest ones, and return how many they
# have found, and the farthest. If these posts fill a page, the real page ends there or before, and the other follows
# need no look-up. A join reads posts only forwards, so the second query takes one post of each follow instead.
_ENDED = f"{_OVERLAPS} AND until < {FOREVER}"
_REACH_FORWARDS = f"""
SELECT count(*), max(position)
FROM (SELECT position FROM {_FOLLOWS} CROSS JOIN posts WHERE {_ENDED} AND {_VISIBLE} ORDER BY until LIMIT ?4)
"""
_REACH_BACKWARDS = f"""
SELECT count(*), min(nearest)
FROM (SELECT {_NEAREST} FROM {_FOLLOWS} WHERE {_ENDED} AND nearest IS NOT NULL ORDER BY until DESC LIMIT ?4)
"""


class _Queries(NamedTuple):
    """The queries for one direction."""

    positions: str
    timeline: str
    author: str
    reach: str


_FORWARDS, _BACKWARDS = (
    _Queries(*(query.format(order=order) for query in (_POSITIONS, _TIMELINE, _AUTHOR, reach)))
    for order, reach in (("ASC", _REACH_FORWARDS), ("DESC", _REACH_BACKWARDS))
)
_KEYS = f"SELECT count(*), group_concat(position || ',' || author || ';', '') FROM ({_FORWARDS.positions})"
_KEYS_PER_STATEMENT = 32  # a fixed number, so that SQLite prepares only one statement
_SOME_KEYS = re.compile(f"(?:[^;]*;){{1,{_KEYS_PER_STATEMENT}}}")
_POSTS_OF_KEYS = f"""
SELECT position, author, time_unix_ns, text FROM (VALUES {", ".join(["(?, ?)"] * _KEYS_PER_STATEMENT)}) CROSS JOIN posts
WHERE position = CAST(column1 AS INTEGER) AND author = column2 AND +position > ?
"""
_COUNT_FOLLOWS = f"SELECT count(*) FROM (SELECT 1 FROM {_FOLLOWS} WHERE user = ? AND until > ? LIMIT ?)"
_TOKEN = "SELECT coalesce(token_sha256, x'') FROM users LEFT JOIN accounts USING (name) WHERE name = ?"


class Names(Enum):
    """A set of names, as a query for them. No user is its own follower here."""

    USERS = "SELECT name FROM users"
    FOLLOWERS = f"SELECT user AS name FROM follows WHERE target = :user AND until = {FOREVER}"
    FOLLOWING = f"SELECT target AS name FROM {_FOLLOWS} WHERE user = :user AND until = {FOREVER}"


# Each character of a name sorts between these two.
_BELOW, _ABOVE = " ", "\x7f"
_RANGE = "name >= :first AND name < :end"


@dataclass(frozen=True, slots=True)
class Keys:
    """The positions and authors of posts, by ascending position.

    They are one text, such as "65536,ann;65537,bob;". Objects would need seven times the memory.
    """

    text: str = ""

    def __bool__(self) -> bool:
        return bool(self.text)

    @property
    def last_position(self) -> int:
        return self._position_at(len(self.text) - 1)

    def within(self, size_bytes: int) -> Self:
        """Return as many of the first keys as fit into this memory."""
        return type(self)(self.text[: self.text.rfind(";", 0, size_bytes) + 1])

    def up_to(self, position: int) -> Self:
        return type(self)(self.text[: self._offset_after(position)])

    def after(self, position: int) -> Self:
        return type(self)(self.text[self._offset_after(position) :])

    def _offset_after(self, position: int) -> int:
        return bisect_right(range(len(self.text)), position, key=self._position_at)

    def _position_at(self, offset: int) -> int:
        """Return the position of the key that has the character at this offset."""
        start = self.text.rfind(";", 0, offset) + 1
        return int(self.text[start : self.text.index(",", start)])


def token_of(view: ReadView, user: str) -> bytes | None:
    """Return the SHA-256 of the name's token. It is empty if the name is not registered, and None if no user has it."""
    found = view.database.execute(_TOKEN, (user,)).fetchone()
    return found[0] if found else None


def timeline(
    view: ReadView, user: str, cursor: int, limit: int, *, forwards: bool, characters: int = PAGE_CHARACTERS
) -> tuple[list[PostRow], bool]:
    """Return the posts that the user sees next from a cursor, nearest first, and whether there are more.

    They include posts from follows that have ended. The cursor 0 is the start in either direction.
    """
    query = (_FORWARDS if forwards else _BACKWARDS).timeline
    rows = view.database.execute(query, _parameters(view, user, cursor, limit + 1, forwards))
    page, more = _page(rows, limit, characters)
    return _in_order(page, forwards), more


def timeline_keys(view: ReadView, user: str, cursor: int, limit: int) -> tuple[Keys, bool]:
    """Return the keys of the posts that `timeline` finds forwards, and whether there can be more."""
    count, text = view.database.execute(_KEYS, _parameters(view, user, cursor, limit, True)).fetchone()
    return Keys(text or ""), count == limit


def by_keys(view: ReadView, keys: Keys, limit: int, characters: int) -> tuple[list[PostRow], bool]:
    """Return the first posts that have one of these keys, and whether there are more.

    The keys can come from an earlier view. Posts that were deleted or have expired since then are left out.
    """
    page, more = _page(_rows_of(view, keys), limit, characters)
    return _in_order(page, True), more


def count_follows(view: ReadView, user: str, cursor: int, limit: int) -> int:
    """Return how many follows of the user end after the cursor, or have not ended. Count up to `limit`."""
    return int(view.database.execute(_COUNT_FOLLOWS, (user, min(cursor, FOREVER), limit)).fetchone()[0])


def by_author(view: ReadView, author: str, cursor: int, limit: int, *, forwards: bool) -> tuple[list[PostRow], bool]:
    """Return the author's next posts from a cursor, nearest first, and whether there are more."""
    query = (_FORWARDS if forwards else _BACKWARDS).author
    return _page(view.database.execute(query, (author, *_window(view, cursor, forwards), limit + 1)), limit)


def newest(view: ReadView, user: str, limit: int) -> list[PostRow]:
    """Return the last posts of the user's timeline, newest first, however long they are."""
    rows = view.database.execute(_BACKWARDS.timeline, _parameters(view, user, 0, limit, False))
    return _in_order(rows.fetchall(), False)


def start_of_newest(view: ReadView, user: str, limit: int) -> int:
    """Return the position of the oldest post that `newest` finds; 0 if there is none."""
    query = f"SELECT coalesce(min(position), 0) FROM ({_BACKWARDS.positions})"
    return int(view.database.execute(query, _parameters(view, user, 0, limit, False)).fetchone()[0])


def names(view: ReadView, of: Names, user: str, prefix: str, cursor: str, limit: int) -> tuple[list[str], bool]:
    """Return the sorted names with this prefix that come after the cursor, and whether there are more."""
    # As one value: a row for each name would hold the GIL ten times as long.
    query = f"SELECT group_concat(name) FROM (SELECT name FROM ({of.value}) WHERE {_RANGE} ORDER BY name LIMIT :limit)"
    parameters = {"user": user, "first": max(prefix, cursor + _BELOW), "end": prefix + _ABOVE, "limit": limit + 1}
    ((joined,),) = view.database.execute(query, parameters)
    found = sorted(joined.split(",")) if joined else []
    return found[:limit], len(found) > limit


def count_names(view: ReadView, of: Names, user: str, prefix: str) -> int:
    """Return how many names have this prefix. Except for all users, this reads them, without the GIL."""
    if of is Names.USERS and not prefix:
        return read_meta(view.database, "user_count")
    query = f"SELECT count(*) FROM ({of.value}) WHERE {_RANGE}"
    return int(view.database.execute(query, {"user": user, "first": prefix, "end": prefix + _ABOVE}).fetchone()[0])


def _window(view: ReadView, cursor: int, forwards: bool) -> tuple[int, int]:
    """Return the two positions between which a page from this cursor lies."""
    cursor, gone_position = min(cursor, FOREVER), view.gone_position()
    return (max(cursor, gone_position), FOREVER) if forwards else (gone_position, cursor or FOREVER)


def _parameters(view: ReadView, user: str, cursor: int, posts: int, forwards: bool) -> tuple[str, int, int, int]:
    """Return the parameters of a query for the next `posts` posts of a timeline, with the smallest known window."""
    low, high = _window(view, cursor, forwards)
    reach = (_FORWARDS if forwards else _BACKWARDS).reach
    count, farthest = view.database.execute(reach, (user, low, high, posts)).fetchone()
    if count and count == posts:
        low, high = (low, farthest + 1) if forwards else (farthest - 1, high)
    return user, low, high, posts


def _rows_of(view: ReadView, keys: Keys) -> Generator[PostRow, None, None]:
    gone_position = view.gone_position()
    for some in _SOME_KEYS.finditer(keys.text):
        values = some[0].replace(";", ",").split(",")[:-1]
        padding = [None] * (2 * _KEYS_PER_STATEMENT - len(values))
        with closing(view.database.execute(_POSTS_OF_KEYS, (*values, *padding, gone_position))) as rows:
            yield from rows


def _in_order(rows: list[PostRow], forwards: bool) -> list[PostRow]:
    """Return the rows. Raise RuntimeError if they are not sorted, because a timeline would skip posts (G4)."""
    if rows != sorted(rows, reverse=not forwards):
        raise RuntimeError(f"SQLite {sqlite_version} has returned posts in a wrong order; please report this")
    return rows


def _page(
    rows: Cursor | Generator[PostRow, None, None], limit: int, max_characters: int = PAGE_CHARACTERS
) -> tuple[list[PostRow], bool]:
    """Return the rows that fit on a page, and whether there are more."""
    page, characters = list[PostRow](), 0
    with closing(rows):  # an unfinished query would keep the transaction open
        for row in rows:
            if len(page) == limit or characters > max_characters:
                return page, True
            page.append(row)
            characters += len(row[3])
    return page, False
