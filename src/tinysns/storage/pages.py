"""Read pages of posts and of names, inside a read transaction (views.py).

A user sees a post if they followed its author at its position (schema.py, table follows). A user's own posts are
left out.

A page of names or of one author's posts is one range of an index. A page of a timeline also needs one look-up for each
follow that overlaps it. Follows that have ended stay in the database, but cost nothing on other pages. Look-ups read
the index `post_keys`, so the texts of other posts cost nothing. More posts, users or followers only make trees deeper.

To share those look-ups between many pages, read the *keys* of their posts at once, and then the texts page by page.
"""

import re
from bisect import bisect_right
from collections.abc import Generator
from contextlib import closing
from dataclasses import dataclass
from enum import Enum
from typing import Self, TypedDict

from apsw import Cursor, sqlite_lib_version

from tinysns.domain.posts import PostRow, StoredPost
from tinysns.storage.schema import FOREVER, POST_COLUMNS, read_meta
from tinysns.storage.views import ReadView

# A page stays in memory until its client has taken it, so one with long posts ends early. It always fits a message.
PAGE_CHARACTERS = 256 * 1024
_TEXT = StoredPost._fields.index("text")

# In all queries for posts, the page lies between the positions :low and :high, which are not part of it. A query with
# {order} runs with ASC for a page forwards, and with DESC for a page backwards.

# The positions of a timeline's page. The inner query finds the nearest post of each follow, and keeps as many follows
# as the page has posts. The outer one merges their posts. SQLite reads each follow's posts in order, and stops at the
# first that is not among the nearest.
_POSITIONS = """
SELECT author, position
FROM (
  SELECT target, since, until, (
    SELECT position FROM posts
    WHERE author = follows.target AND position > max(follows.since, :low) AND position < min(follows.until, :high)
    ORDER BY position {order} LIMIT 1
  ) AS nearest
  FROM follows INDEXED BY followed
  WHERE user = :user AND until > :low AND since < :high
  ORDER BY nearest {order} NULLS LAST LIMIT :limit
) AS near CROSS JOIN posts
WHERE near.nearest IS NOT NULL
  AND author = near.target AND position > max(near.since, :low) AND position < min(near.until, :high)
ORDER BY position {order} LIMIT :limit
"""
_NEXT_POSITIONS = _POSITIONS.format(order="ASC")
_PREVIOUS_POSITIONS = _POSITIONS.format(order="DESC")

# Texts can be long, so they are read one by one: an outer ORDER BY would copy all of them into a sorter first. SQLite
# runs the left side of a CROSS JOIN as the outer loop, but SQL defines no order here. `_in_order` checks it.
_TIMELINE = f"SELECT {POST_COLUMNS} FROM ({{positions}}) CROSS JOIN posts USING (author, position)"
_NEXT_POSTS = _TIMELINE.format(positions=_NEXT_POSITIONS)
_PREVIOUS_POSTS = _TIMELINE.format(positions=_PREVIOUS_POSITIONS)
_NEXT_KEYS = f"SELECT count(*), group_concat(position || ',' || author || ';', '') FROM ({_NEXT_POSITIONS})"
_OLDEST_POSITION = f"SELECT coalesce(min(position), 0) FROM ({_PREVIOUS_POSITIONS})"

# These two queries narrow :low and :high, so that most ended follows need no look-up. They take some posts of the ended
# follows near the cursor, and return their number and the farthest position. If these posts fill a page, the real page
# ends there or before. A join reads posts only forwards, so the second query takes one post of each follow instead.
_FARTHEST_FORWARDS = f"""
SELECT count(*), max(position)
FROM (
  SELECT posts.position FROM follows INDEXED BY followed CROSS JOIN posts
  WHERE follows.user = :user AND follows.until > :low AND follows.since < :high AND follows.until < {FOREVER}
    AND posts.author = follows.target
    AND posts.position > max(follows.since, :low) AND posts.position < min(follows.until, :high)
  ORDER BY follows.until LIMIT :limit
)
"""
_FARTHEST_BACKWARDS = f"""
SELECT count(*), min(nearest)
FROM (
  SELECT (
    SELECT position FROM posts
    WHERE author = follows.target AND position > max(follows.since, :low) AND position < min(follows.until, :high)
    ORDER BY position DESC LIMIT 1
  ) AS nearest
  FROM follows INDEXED BY followed
  WHERE user = :user AND until > :low AND since < :high AND until < {FOREVER} AND nearest IS NOT NULL
  ORDER BY until DESC LIMIT :limit
)
"""

_POSTS_OF_AUTHOR = f"""
SELECT {POST_COLUMNS} FROM posts
WHERE author = :user AND position > :low AND position < :high
ORDER BY position {{order}} LIMIT :limit
"""
_KEYS_PER_STATEMENT = 32  # a fixed number, so that SQLite prepares only one statement
_SOME_KEYS = re.compile(f"(?:[^;]*;){{1,{_KEYS_PER_STATEMENT}}}")
# SQLite calls the columns of VALUES column1 and column2. The plus keeps it from reading a range of positions.
_POSTS_OF_KEYS = f"""
SELECT {POST_COLUMNS} FROM (VALUES {", ".join(["(?, ?)"] * _KEYS_PER_STATEMENT)}) CROSS JOIN posts
WHERE position = CAST(column1 AS INTEGER) AND author = column2 AND +position > ?
"""
_COUNT_FOLLOWS = "SELECT count(*) FROM (SELECT 1 FROM follows INDEXED BY followed WHERE user = ? AND until > ? LIMIT ?)"
_TOKEN = "SELECT coalesce(accounts.token_sha256, x'') FROM users LEFT JOIN accounts USING (name) WHERE name = ?"


class _Parameters(TypedDict):
    """The values for a query for posts."""

    user: str
    low: int
    high: int
    limit: int


class Names(Enum):
    """A set of names, as a query for them. No user is its own follower here."""

    USERS = "SELECT name FROM users"
    FOLLOWERS = f"SELECT user AS name FROM follows WHERE target = :user AND until = {FOREVER}"
    FOLLOWING = f"SELECT target AS name FROM follows INDEXED BY followed WHERE user = :user AND until = {FOREVER}"


# Each character of a name sorts between these two.
_BELOW, _ABOVE = " ", "\x7f"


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
    query = _NEXT_POSTS if forwards else _PREVIOUS_POSTS
    rows = view.database.execute(query, _narrowed(view, user, cursor, limit + 1, forwards))
    page, more = _page(rows, limit, characters)
    return _in_order(page, forwards), more


def timeline_keys(view: ReadView, user: str, cursor: int, limit: int) -> tuple[Keys, bool]:
    """Return the keys of the posts that `timeline` finds forwards, and whether there can be more."""
    count, text = view.database.execute(_NEXT_KEYS, _narrowed(view, user, cursor, limit, True)).get
    return Keys(text or ""), count == limit


def by_keys(view: ReadView, keys: Keys, limit: int, characters: int) -> tuple[list[PostRow], bool]:
    """Return the first posts that have one of these keys, and whether there are more.

    The keys can come from an earlier view. Posts that were deleted or have expired since then are left out.
    """
    page, more = _page(_rows_of(view, keys), limit, characters)
    return _in_order(page, True), more


def count_follows(view: ReadView, user: str, cursor: int, limit: int) -> int:
    """Return how many follows of the user end after the cursor, or have not ended. Count up to `limit`."""
    return int(view.database.execute(_COUNT_FOLLOWS, (user, min(cursor, FOREVER), limit)).get)


def by_author(view: ReadView, author: str, cursor: int, limit: int, *, forwards: bool) -> tuple[list[PostRow], bool]:
    """Return the author's next posts from a cursor, nearest first, and whether there are more."""
    query = _POSTS_OF_AUTHOR.format(order="ASC" if forwards else "DESC")
    return _page(view.database.execute(query, _all_from(view, author, cursor, limit + 1, forwards)), limit)


def newest(view: ReadView, user: str, limit: int) -> list[PostRow]:
    """Return the last posts of the user's timeline, newest first, however long they are."""
    rows = view.database.execute(_PREVIOUS_POSTS, _narrowed(view, user, 0, limit, False))
    return _in_order(rows.fetchall(), False)


def start_of_newest(view: ReadView, user: str, limit: int) -> int:
    """Return the position of the oldest post that `newest` finds; 0 if there is none."""
    return int(view.database.execute(_OLDEST_POSITION, _narrowed(view, user, 0, limit, False)).get)


def names(view: ReadView, of: Names, user: str, prefix: str, cursor: str, limit: int) -> tuple[list[str], bool]:
    """Return the sorted names with this prefix that come after the cursor, and whether there are more."""
    # As one value: a row for each name would hold the GIL ten times as long.
    query = f"""
    SELECT group_concat(name)
    FROM (SELECT name FROM ({of.value}) WHERE name >= :first AND name < :end ORDER BY name LIMIT :limit)
    """
    parameters = {"user": user, "first": max(prefix, cursor + _BELOW), "end": prefix + _ABOVE, "limit": limit + 1}
    ((joined,),) = view.database.execute(query, parameters)
    found = sorted(joined.split(",")) if joined else []
    return found[:limit], len(found) > limit


def count_names(view: ReadView, of: Names, user: str, prefix: str) -> int:
    """Return how many names have this prefix. Except for all users, this reads them, without the GIL."""
    if of is Names.USERS and not prefix:
        return read_meta(view.database, "user_count")
    query = f"SELECT count(*) FROM ({of.value}) WHERE name >= :first AND name < :end"
    return int(view.database.execute(query, {"user": user, "first": prefix, "end": prefix + _ABOVE}).get)


def _all_from(view: ReadView, user: str, cursor: int, limit: int, forwards: bool) -> _Parameters:
    """Return parameters that cover all posts from the cursor on, except those that have expired."""
    cursor, gone_position = min(cursor, FOREVER), view.gone_position()
    low, high = (max(cursor, gone_position), FOREVER) if forwards else (gone_position, cursor or FOREVER)
    return {"user": user, "low": low, "high": high, "limit": limit}


def _narrowed(view: ReadView, user: str, cursor: int, limit: int, forwards: bool) -> _Parameters:
    """Return the parameters for the next `limit` posts of a timeline, with the smallest known range of positions."""
    parameters = _all_from(view, user, cursor, limit, forwards)
    count, farthest = view.database.execute(_FARTHEST_FORWARDS if forwards else _FARTHEST_BACKWARDS, parameters).get
    if count and count == limit:
        if forwards:
            parameters["high"] = farthest + 1
        else:
            parameters["low"] = farthest - 1
    return parameters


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
        raise RuntimeError(f"SQLite {sqlite_lib_version()} has returned posts in a wrong order; please report this")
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
            characters += len(row[_TEXT])
    return page, False
