"""Read the state from any thread. Each answer comes from one consistent view.

A user sees a post if they followed its author at its position (schema.py, table follows). A user's own posts are
left out.

A timeline is merged here from one sequence of posts for each author. Each sequence is read in pieces, by the index
(author, position), and only if its first post can be on the page. So the cost of a page depends on its length and on
the number of followed authors. It does not depend on the number of posts, or on follows that ended before the cursor. A
single join with ORDER BY and LIMIT would read and sort all posts after the cursor.
"""

import hashlib
import heapq
import time
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import islice
from sqlite3 import Connection
from typing import Any, NamedTuple

from tinysns.domain.writes import SESSION_LIFETIME_ENTRIES
from tinysns.storage.schema import FOREVER, read_retention
from tinysns.storage.views import ReadView, Source, Views

Row = tuple[Any, ...]
"""a row of a post, which begins with the position"""


class StoredPost(NamedTuple):
    """A post. It is a tuple and not a dataclass, because each page needs thousands."""

    position: int
    author: str
    time_unix_ns: int
    text: str


@dataclass(frozen=True, slots=True)
class Page:
    """Posts by ascending position. If `complete`, there are no more up to `applied_index`."""

    applied_index: int
    posts: tuple[StoredPost, ...]
    complete: bool = True


@dataclass(frozen=True, slots=True)
class Lists:
    """Sorted names. `followers` includes the user, `following` does not."""

    applied_index: int
    followers: tuple[str, ...]
    following: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Neighbours:
    """The followers and followed of one user, as sorted names. Both include the user."""

    followers: tuple[str, ...]
    following: tuple[str, ...]


# The limit of a page. A page stays in memory until its reader has taken it, so one with long posts ends early.
_PAGE_CHARACTERS = 256 * 1024
_MOST_PIECE_POSTS = 1024  # the most posts that one query reads of an author

# The posts of one author that a user sees from a position on, in order. The index skips follows that ended before that
# position, and the query reads no further than the limit.
_VISIBLE = """
SELECT {columns} FROM follows CROSS JOIN posts
WHERE user = ?1 AND target = {author} AND posts.author = {author}
  AND since >= coalesce(
    (SELECT max(since) FROM follows WHERE user = ?1 AND target = {author} AND since < {start}), 0)
  AND position >= max(since + 1, {start}) AND position < until
ORDER BY since, position LIMIT {limit}
"""
# Each author that the user followed after the cursor, with the first visible post, if there is one. For a reader who is
# up to date, this is the only query. It takes some microseconds for each author. (The plus sign makes SQLite use the
# index `followed`. The primary key is sorted by target, but would read all follows that the user ever had.)
_AUTHORS = f"""
WITH authors(name, next) AS MATERIALIZED (
  SELECT target, (SELECT min(position) FROM posts WHERE author = target AND position > ?2)
  FROM (SELECT DISTINCT +target AS target FROM follows WHERE user = ?1 AND until > ?2)
)
SELECT ({_VISIBLE.format(columns="position", author="name", start="next", limit=1)}), name
FROM authors WHERE next IS NOT NULL
"""
# Each author that the user follows now, with the last visible post, and the position after which posts are visible.
_AUTHORS_NOW = f"""
SELECT (
  SELECT position FROM posts WHERE author = target AND position > max(since, ?2) ORDER BY position DESC LIMIT 1
) AS nearest, target, max(since, ?2)
FROM follows WHERE user = ?1 AND until = {FOREVER} AND nearest IS NOT NULL
"""
# The size of what `neighbours` returns: three times the name of each user, and two names for each follow. Names are
# ASCII.
_NEIGHBOURS_BYTES = f"""
SELECT coalesce((SELECT 3 * sum(length(name)) FROM users), 0)
  + coalesce((SELECT sum(length(user) + length(target)) FROM follows WHERE until = {FOREVER}), 0)
"""
_FOLLOWERS, _FOLLOWED = (f"follows WHERE {side} = ? AND until = {FOREVER}" for side in ("target", "user"))
# A digest reads the whole state, and any client can request one. After so many rows it releases the GIL. Otherwise, the
# event loop would wait for 5 ms each time.
_POLITE_ROWS = 100
_TOKEN = "SELECT coalesce(token_sha256, x'') FROM users LEFT JOIN accounts USING (name) WHERE name = ?"
_POST = "position, author, time_unix_ns, text"
_RUN_ASCENDING = _VISIBLE.format(columns=_POST, author="?2", start="?3", limit="?4")
_RUN = "SELECT {} FROM posts WHERE author = ? AND position > ? AND position < ? ORDER BY position DESC LIMIT ?"
_RUN_DESCENDING, _POSITIONS_DESCENDING = _RUN.format(_POST), _RUN.format("position")


class Reader:
    """The queries on the state. All methods are thread-safe, block, and can raise sqlite3.Error."""

    def __init__(self, source: Source) -> None:
        self._views = Views(source)

    def close(self) -> None:
        """Close the idle connections."""
        self._views.close()

    def timeline(self, user: str, after_position: int, limit: int) -> Page:
        """Return the next posts after a cursor that the user sees, including those from follows that have ended.

        Return fewer than `limit` if the posts are long.
        """
        with self._views.view() as view:
            after_position = max(min(after_position, FOREVER), _gone_position(view))
            authors = view.database.execute(_AUTHORS, (user, after_position))
            nearest = heapq.nsmallest(limit, (found for found in authors if found[0] is not None))
            size = _piece_posts(limit, len(nearest))
            runs = [_ascending(view.database, user, author, first, size) for first, author in nearest]
            posts, characters = list[StoredPost](), 0
            for post in map(StoredPost._make, heapq.merge(*runs)):
                posts.append(post)
                characters += len(post.text)
                if len(posts) == limit or characters > _PAGE_CHARACTERS:
                    return Page(view.applied_index, tuple(posts), complete=False)
            return Page(view.applied_index, tuple(posts))

    def newest(self, user: str, limit: int) -> Page:
        """Return the newest posts of the authors that the user follows now, without those from before the follow."""
        with self._views.view() as view:
            last = list(map(StoredPost._make, _newest(view, _RUN_DESCENDING, user, limit)))
            return Page(view.applied_index, tuple(reversed(last)), complete=len(last) < limit)

    def start_of_newest(self, user: str, count: int) -> int:
        """Return the position of the oldest post that `newest` finds with the limit `count`; 0 if there is none."""
        with self._views.view() as view:
            oldest = deque(_newest(view, _POSITIONS_DESCENDING, user, count), maxlen=1)
            return oldest[0][0] if oldest else 0

    def following(self, user: str) -> tuple[int, set[str]]:
        """Return the applied index, and the authors that the user follows at that index."""
        with self._views.view() as view:
            return view.applied_index, set(_names(view.database, "target", _FOLLOWED, user))

    def token_of(self, user: str) -> tuple[int, bytes | None]:
        """Return the applied index, and the SHA-256 of the name's token at that index.

        The hash is empty if the name is not registered, and None if no user has that name.
        """
        with self._views.view() as view:
            found = view.database.execute(_TOKEN, (user,)).fetchone()
            return view.applied_index, found[0] if found else None

    def users(self, most_bytes: int) -> tuple[str, ...] | None:
        """Return all user names, sorted. Return None, without reading them, if they take more than `most_bytes`."""
        with self._views.view() as view:
            if _size_bytes(view.database, "name", "users") > most_bytes:
                return None
            return tuple(sorted(_names(view.database, "name", "users")))

    def lists(self, user: str, most_bytes: int) -> Lists | None:
        """Return the followers and followed of a user who exists.

        Return None, without reading the names, if either list takes more than `most_bytes`.
        """
        with self._views.view() as view:
            lists = ("user", _FOLLOWERS), ("target", _FOLLOWED)
            if any(_size_bytes(view.database, *names, user) > most_bytes for names in lists):
                return None
            followers, following = (_names(view.database, *names, user) for names in lists)
            return Lists(view.applied_index, tuple(sorted((*followers, user))), tuple(sorted(following)))

    def neighbours(self, most_bytes: int) -> dict[str, Neighbours] | None:
        """Return the followers and followed of all users.

        Return None, without reading the names, if they take more than `most_bytes`.
        """
        with self._views.view() as view:
            ((size,),) = view.database.execute(_NEIGHBOURS_BYTES)
            if size > most_bytes:
                return None
            users = sorted(_names(view.database, "name", "users"))
            followers = {user: [user] for user in users}
            following = {user: [user] for user in users}
            follows = view.database.execute(f"SELECT target, user FROM follows WHERE until = {FOREVER}")
            for target, user in follows:
                followers[target].append(user)
                following[user].append(target)
            return {u: Neighbours(tuple(sorted(followers[u])), tuple(sorted(following[u]))) for u in users}

    def digest(self) -> tuple[int, str]:
        """Return the applied index, and a SHA-256 (hex) of the state. It is equal for members at the same index."""
        with self._views.view() as view:
            return view.applied_index, _digest(view)


def _gone_position(view: ReadView) -> int:
    gone_position, *_ = read_retention(view.database)
    return gone_position


def _piece_posts(limit: int, authors: int) -> int:
    """Return how many posts to read of each author at first: twice an even share of the page."""
    return min(limit, 2 * limit // max(1, authors), _MOST_PIECE_POSTS)


def _ascending(database: Connection, user: str, author: str, start: int, size: int) -> Iterator[Row]:
    while True:
        rows = database.execute(_RUN_ASCENDING, (user, author, start, size)).fetchall()
        yield from rows
        if len(rows) < size:
            return
        start = rows[-1][0] + 1
        size = min(2 * size, _MOST_PIECE_POSTS)


def _newest(view: ReadView, query: str, user: str, limit: int) -> Iterator[Row]:
    """Yield posts of the authors that the user follows now, newest first."""
    nearest = heapq.nlargest(limit, view.database.execute(_AUTHORS_NOW, (user, _gone_position(view))))
    size = _piece_posts(limit, len(nearest))
    runs = [_descending(view.database, query, author, low, size) for _, author, low in nearest]
    return islice(heapq.merge(*runs, reverse=True), limit)


def _descending(database: Connection, query: str, author: str, low: int, size: int) -> Iterator[Row]:
    high = FOREVER
    while True:
        rows = database.execute(query, (author, low, high, size)).fetchall()
        yield from rows
        if len(rows) < size:
            return
        high = rows[-1][0]
        size = min(2 * size, _MOST_PIECE_POSTS)


def _size_bytes(database: Connection, column: str, source: str, *parameters: str) -> int:
    """Return the size of the names that `_names` would return."""
    ((size,),) = database.execute(f"SELECT coalesce(sum(length({column})), 0) FROM {source}", parameters)
    return int(size)


def _names(database: Connection, column: str, source: str, *parameters: str) -> list[str]:
    # As one value: a row for each name would hold the GIL ten times as long.
    ((names,),) = database.execute(f"SELECT group_concat({column}) FROM {source}", parameters)
    return names.split(",") if names else []


def _digest(view: ReadView) -> str:
    """Hash all rows except expired sessions and dropped posts, which members delete at different times."""
    first_alive = view.applied_index - SESSION_LIFETIME_ENTRIES
    tables: list[Iterable[tuple[str | int | bytes, ...]]] = [
        view.database.execute("SELECT name, since FROM users ORDER BY name"),
        view.database.execute("SELECT user, target, since, until FROM follows ORDER BY user, target, since"),
        view.database.execute(
            "SELECT author, position, time_unix_ns, text FROM posts WHERE position > ? ORDER BY author, position",
            (_gone_position(view),),
        ),
        view.database.execute(
            "SELECT session, last, used_index, answers, owner FROM sessions WHERE used_index >= ? ORDER BY session",
            (first_alive,),
        ),
        view.database.execute("SELECT name, token_sha256 FROM accounts ORDER BY name"),
    ]
    digest = hashlib.sha256()
    for rows in tables:
        digest.update(b"table\n")
        for number, row in enumerate(rows):
            if number % _POLITE_ROWS == 0:
                time.sleep(0)
            for value in row:
                data = value if isinstance(value, bytes) else str(value).encode()
                digest.update(b"%d:" % len(data))  # the length, because a text can hold any separator
                digest.update(data)
    return digest.hexdigest()
