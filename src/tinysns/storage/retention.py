"""Keep only the newest posts: at least as many as the settings say, and at most twice as many.

Each post carries the number of posts that its master wants to keep (`Command.keep_posts`). After that many posts, a
mark is set, and all posts up to the previous mark are dropped. This takes only three numbers, and no list of all posts.

All members drop posts at the same log entry, and no reader sees them from there on. Their rows are deleted later, a few
with each transaction, and SQLite uses the space again.
"""

from sqlite3 import Connection

from msgspec import Struct

# Each transaction deletes up to _ROWS_PER_STEP rows, and as many again for every _POSTS_PER_STEP posts that it writes.
# This keeps up with new posts, and adds little to any transaction.
_POSTS_PER_STEP = 4
_ROWS_PER_STEP = 16

_NEXT_AUTHOR = "SELECT author FROM posts WHERE author > ? ORDER BY author LIMIT 1"
_REMOVE = f"""
DELETE FROM posts WHERE author = ?1 AND position IN
  (SELECT position FROM posts WHERE author = ?1 AND position <= ?2 ORDER BY position LIMIT {_ROWS_PER_STEP})
"""


class Retention(Struct):
    """The retention numbers of the table meta (schema.py)."""

    gone_position: int = 0
    mark_position: int = 0
    marked_posts: int = 0

    def count(self, posts: int, last_position: int, keep_posts: int) -> None:
        """Count new posts, of which the last one has `last_position`. Drop old ones if a mark is due."""
        self.marked_posts += posts
        if self.marked_posts >= keep_posts:
            self.gone_position, self.mark_position, self.marked_posts = self.mark_position, last_position, 0


class Sweeper:
    """Deletes the rows of dropped posts, one author after the other, in rounds."""

    def __init__(self) -> None:
        self._swept_position = 0  # all rows up to here are deleted
        self._sweeping_position = 0
        self._author = ""  # the last author who is finished in this round

    def sweep(self, database: Connection, gone_position: int, written_posts: int) -> None:
        """Delete some rows, inside the caller's transaction."""
        for _ in range(1 + written_posts // _POSTS_PER_STEP):
            if self._swept_position == gone_position:
                return
            self._step(database, gone_position)

    def _step(self, database: Connection, gone_position: int) -> None:
        if not self._author:
            self._sweeping_position = gone_position
        found = database.execute(_NEXT_AUTHOR, (self._author,)).fetchone()
        if found is None:
            self._author, self._swept_position = "", self._sweeping_position
        elif database.execute(_REMOVE, (*found, gone_position)).rowcount < _ROWS_PER_STEP:
            (self._author,) = found
