"""Read the state from any thread. Each answer comes from one consistent view. pages.py has the queries for posts."""

import hashlib
import time
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import NamedTuple

from apsw import Connection

from tinysns.domain.paging import MAX_PAGE_USERS
from tinysns.domain.posts import StoredPost
from tinysns.storage import pages
from tinysns.storage.schema import FOREVER
from tinysns.storage.session_rows import ALL_SESSIONS, EXPIRED_INDEX
from tinysns.storage.views import ReadView, Source, Views


class StoredDeletion(NamedTuple):
    """The log entry that has deleted a post, and that post. Timelines send deletions in the order of these tuples."""

    entry_index: int
    position: int
    author: str


@dataclass(frozen=True, slots=True)
class Page:
    """Posts by ascending position. If `complete`, the query has no more up to `applied_index`."""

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


# The size of what `neighbours` returns: three times the name of each user, and two names for each follow. Names are
# ASCII.
_NEIGHBOURS_BYTES = f"""
SELECT coalesce((SELECT 3 * sum(length(name)) FROM users), 0)
  + coalesce((SELECT sum(length(user) + length(target)) FROM follows WHERE until = {FOREVER}), 0)
"""
_FOLLOWERS, _FOLLOWED = (f"follows WHERE {side} = ? AND until = {FOREVER}" for side in ("target", "user"))
_ANY_DELETION = "SELECT 1 FROM deletions WHERE entry >= :entry AND entry <= :last LIMIT 1"
# One look-up for each author that the user has ever followed. The deletions of other authors cost nothing.
_DELETIONS = """
SELECT entry, position, author
FROM (SELECT DISTINCT target AS followed FROM follows WHERE user = :user) AS ever
CROSS JOIN deletions INDEXED BY deleted_by_author
WHERE author = ever.followed AND (entry, position) > (:entry, :position) AND entry <= :last AND position < (
  SELECT until FROM follows WHERE user = :user AND target = deletions.author AND since < deletions.position
  ORDER BY since DESC LIMIT 1
) ORDER BY entry, position LIMIT :limit
"""
_LATER_DELETION = """
SELECT entry FROM deletions WHERE number >= :count + (
  SELECT number FROM deletions INDEXED BY deleted_by_entry WHERE entry >= :entry ORDER BY entry, number LIMIT 1
) ORDER BY number LIMIT 1
"""
# Pruned rows can be from the entry of the oldest row. After a salvage, a cursor at its last entry is unsafe as well.
_FORGOTTEN_DELETIONS = """
SELECT max(
  coalesce((SELECT entry FROM deletions WHERE number = (SELECT min(number) FROM deletions) AND number > 1), 0),
  coalesce((SELECT max(last_entry) + 1 FROM lost_entries WHERE first_entry = 0), 0)
)
"""
_IS_LOST = "SELECT 1 FROM lost_entries WHERE last_entry >= :entry AND first_entry BETWEEN 1 AND :entry LIMIT 1"
_SPANS = f"""
SELECT target, since, until FROM follows WHERE user = ? AND (
  until = {FOREVER} OR EXISTS (
    SELECT 1 FROM posts WHERE author = follows.target AND position > follows.since AND position < follows.until
  )
) ORDER BY target, since
"""
# A digest reads the whole state, and any client can request one. After so many rows it releases the GIL. Otherwise, the
# event loop would wait for 5 ms each time.
_POLITE_ROWS = 100


class Lookups:
    """The queries on the state. All methods are thread-safe, block, and can raise apsw.Error.

    Views describes `on_bad_disk`.
    """

    def __init__(self, source: Source, on_bad_disk: Callable[[Exception], None] = lambda _: None) -> None:
        self._views = Views(source, on_bad_disk)

    def close(self) -> None:
        """Close the idle connections."""
        self._views.close()

    def view(self) -> AbstractContextManager[ReadView]:
        """Open a read transaction, for several queries here or in pages.py that must see the same state."""
        return self._views.view(shared=True)

    def timeline(self, user: str, after_position: int, limit: int, characters: int = pages.PAGE_CHARACTERS) -> Page:
        """Return the next posts after a cursor that the user sees, including those from follows that have ended.

        Return fewer than `limit` once their texts have more than `characters`.
        """
        with self._views.view() as view:
            rows, more = pages.timeline(view, user, after_position, limit, forwards=True, characters=characters)
            return Page(view.applied_index, tuple(map(StoredPost._make, rows)), complete=not more)

    def by_keys(self, keys: pages.Keys, limit: int, characters: int) -> Page:
        """Return the first posts of `keys` that still exist, with the limits of `timeline`."""
        with self._views.view() as view:
            rows, more = pages.by_keys(view, keys, limit, characters)
            return Page(view.applied_index, tuple(map(StoredPost._make, rows)), complete=not more)

    def newest(self, user: str, limit: int) -> Page:
        """Return the last `limit` posts of the user's timeline."""
        with self._views.view() as view:
            rows = pages.newest(view, user, limit)
            return Page(view.applied_index, tuple(map(StoredPost._make, reversed(rows))), complete=len(rows) < limit)

    def start_of_newest(self, user: str, count: int) -> int:
        """Return the position of the oldest post that `newest` finds with the limit `count`; 0 if there is none."""
        with self._views.view() as view:
            return pages.start_of_newest(view, user, count)

    def deletions(self, user: str, after: tuple[int, int], last_index: int, limit: int) -> list[StoredDeletion]:
        """Return the next deletions from the user's timeline, up to the log entry `last_index`.

        `after`: the entry index and the position of the previous deletion.
        """
        parameters = {"user": user, "entry": after[0], "position": after[1], "last": last_index, "limit": limit}
        with self._views.view() as view:
            if not view.database.execute(_ANY_DELETION, parameters).fetchall():
                return []
            return list(map(StoredDeletion._make, view.database.execute(_DELETIONS, parameters)))

    def end_of_deletions(self, first_index: int, count: int) -> int:
        """Return the log entry by which more than `count` deletions of all users have followed; FOREVER if none."""
        with self._views.view() as view:
            found = view.database.execute(_LATER_DELETION, {"entry": first_index, "count": count}).get
            return FOREVER if found is None else int(found)

    def forgotten_deletions_index(self) -> int:
        """Return the last log entry whose deletions may be incomplete; 0 if all are stored."""
        with self._views.view() as view:
            return int(view.database.execute(_FORGOTTEN_DELETIONS).get)

    def is_lost(self, index: int) -> bool:
        """Return whether a restore has skipped this log entry."""
        with self._views.view() as view:
            return bool(view.database.execute(_IS_LOST, {"entry": index}).fetchall())

    def follow_spans(self, user: str) -> dict[str, list[int]]:
        """Return the ascending positions at which the user has followed and unfollowed each author.

        Leave out follows that have ended and have no post, because no deletion can concern them.
        """
        spans: dict[str, list[int]] = {}
        with self._views.view() as view:
            for author, since, until in view.database.execute(_SPANS, (user,)):
                spans.setdefault(author, []).extend((since,) if until == FOREVER else (since, until))
        return spans

    def following(self, user: str) -> tuple[int, set[str]]:
        """Return the applied index, and the authors that the user follows at that index."""
        with self._views.view() as view:
            return view.applied_index, set(_names(view.database, "target", _FOLLOWED, user))

    def token_of(self, user: str) -> tuple[int, bytes | None]:
        """Return the applied index, and the SHA-256 of the name's token at that index.

        The hash is empty if the name is not registered, and None if no user has that name.
        """
        with self._views.view() as view:
            return view.applied_index, pages.token_of(view, user)

    def users(self, max_bytes: int) -> tuple[str, ...] | None:
        """Return all user names, sorted. Return None, without reading them, if they take more than `max_bytes`."""
        with self._views.view() as view:
            if _size_bytes(view.database, "name", "users") > max_bytes:
                return None
            return tuple(sorted(_names(view.database, "name", "users")))

    def lists(self, user: str, max_bytes: int) -> Lists | None:
        """Return the followers and followed of a user who exists.

        Return None, without reading the names, if either list takes more than `max_bytes`.
        """
        with self._views.view() as view:
            lists = ("user", _FOLLOWERS), ("target", _FOLLOWED)
            if any(_size_bytes(view.database, *names, user) > max_bytes for names in lists):
                return None
            followers, following = (_names(view.database, *names, user) for names in lists)
            return Lists(view.applied_index, tuple(sorted((*followers, user))), tuple(sorted(following)))

    def first_names(self, of: pages.Names, user: str, max_bytes: int) -> list[str]:
        """Return sorted names from the first on, until they take more than `max_bytes` or there are no more."""
        found, size_bytes, more = list[str](), 0, True
        with self._views.view() as view:
            while more and size_bytes <= max_bytes:
                names, more = pages.names(view, of, user, "", found[-1] if found else "", MAX_PAGE_USERS)
                found += names
                size_bytes += sum(map(len, names))
        return found

    def neighbours(self, max_bytes: int) -> dict[str, Neighbours] | None:
        """Return the followers and followed of all users.

        Return None, without reading the names, if they take more than `max_bytes`.
        """
        with self._views.view() as view:
            ((size,),) = view.database.execute(_NEIGHBOURS_BYTES)
            if size > max_bytes:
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


def _size_bytes(database: Connection, column: str, source: str, *parameters: str) -> int:
    """Return the size of the names that `_names` would return."""
    ((size,),) = database.execute(f"SELECT coalesce(sum(length({column})), 0) FROM {source}", parameters)
    return int(size)


def _names(database: Connection, column: str, source: str, *parameters: str) -> list[str]:
    # As one value: a row for each name would hold the GIL ten times as long.
    ((names,),) = database.execute(f"SELECT group_concat({column}) FROM {source}", parameters)
    return names.split(",") if names else []


def _digest(view: ReadView) -> str:
    """Hash all rows except expired sessions and dropped posts, which members delete at different times.

    Never add a table or a column, because releases must agree. The masters' own comparison covers all (parts.py).
    """
    tables: list[Iterable[tuple[str | int | bytes, ...]]] = [
        view.database.execute("SELECT name, since FROM users ORDER BY name"),
        view.database.execute("SELECT user, target, since, until FROM follows ORDER BY user, target, since"),
        view.database.execute(
            "SELECT author, position, time_unix_ns, text FROM posts WHERE position > ? ORDER BY author, position",
            (view.gone_position(),),
        ),
        view.database.execute(
            f"SELECT session, last, used_index, answers, owner FROM {ALL_SESSIONS}"
            f" WHERE used_index > {EXPIRED_INDEX} ORDER BY session"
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
