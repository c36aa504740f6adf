"""Keep only the newest posts: at least as many as the limit in the state, and typically at most twice as many.

After that many posts, a mark is set, and all posts up to the previous mark are dropped. This takes only a few numbers,
and no list of all posts.

Two log items change the limit. A post raises it if it carries a higher one (`Command.keep_posts`). Only an `Expiry`
lowers it (replication/retention_limit.py). Marks count only new posts, so the expiry also names the existing posts to
drop. Below the level ONE_LIMIT, a mark is due by the limit that the post carries, as earlier releases apply it.

At any level, each post that arrives between the plan of an expiry and its entry can let one more post stay, at most
until the second mark after that entry.

All members drop posts at the same log entry, and no query sees them from there on. Their rows are deleted later, a few
with each transaction, and SQLite uses the space again.
"""

from dataclasses import dataclass

from apsw import Connection
from msgspec import Struct

from tinysns.domain import levels
from tinysns.domain.positions import position_at
from tinysns.storage.schema import FOREVER, UNKNOWN_LIMIT, read_retention
from tinysns.storage.views import ReadView

_PARTS = 16  # each scan of the posts divides a range of positions into so many parts
_COUNT_AFTER = f"""
SELECT {", ".join(["count(*) FILTER (WHERE position > ?)"] * _PARTS)} FROM posts WHERE position > ? AND position <= ?
"""

_Key = tuple[str, int]
"""(author, position) of a post"""
_FIRST_KEY = ("", -1)
_KEY_AHEAD = "SELECT author, position FROM posts WHERE (author, position) > (?, ?) ORDER BY 1, 2 LIMIT 1 OFFSET ?"
_DELETE_REST = "DELETE FROM posts WHERE position <= ? AND (author, position) > (?, ?)"
_DELETE_RANGE = f"{_DELETE_REST} AND (author, position) <= (?, ?)"


@dataclass(frozen=True, slots=True)
class Expiry:
    """A new limit for the posts that exist. retention.proto describes the fields."""

    keep_posts: int
    gone_position: int
    mark_position: int


class Retention(Struct):
    """The retention numbers of the table meta (schema.py)."""

    gone_position: int = 0
    mark_position: int = 0
    marked_posts: int = 0
    limit_posts: int = 0

    def count(self, posts: int, last_position: int, keep_posts: int, level: int) -> None:
        """Count new posts, of which the last one has `last_position`. Drop old ones if a mark is due."""
        if self.limit_posts not in (0, UNKNOWN_LIMIT) and not 0 < keep_posts <= self.limit_posts:
            self.limit_posts = min(keep_posts, FOREVER)  # SQLite cannot store every number that the log can hold
        if level >= levels.ONE_LIMIT:
            keep_posts = self.limit_posts
        if keep_posts:
            self.marked_posts += posts
            if self.marked_posts >= keep_posts:
                self.gone_position, self.mark_position, self.marked_posts = self.mark_position, last_position, 0

    def expire(self, expiry: Expiry, entry_index: int) -> None:
        """Apply a new limit. A repeated or late expiry brings no post back.

        `marked_posts` stays. So a member that has skipped the expiry sets the same marks, and is equal after two.
        """
        newest = position_at(entry_index, 0) - 1
        self.gone_position = max(self.gone_position, min(expiry.gone_position, newest))
        self.mark_position = max(self.mark_position, self.gone_position, min(expiry.mark_position, newest))
        self.limit_posts = min(expiry.keep_posts, FOREVER)

    def needs_expiry(self, keep_posts: int) -> bool:
        """Return whether this limit is lower than the one in the state, or the state has yet to learn its limit."""
        return self.limit_posts == UNKNOWN_LIMIT or 0 < keep_posts < (self.limit_posts or FOREVER)


def plan_expiry(view: ReadView, keep_posts: int) -> Expiry:
    """Return the expiry that keeps the newest `keep_posts` posts, or 1 % more. This scans all posts several times.

    If the limit of the data is unknown, it may be this one. The expiry then drops nothing, so an upgrade loses no post.
    """
    retention = Retention(*read_retention(view.database))
    if retention.limit_posts == UNKNOWN_LIMIT:
        return Expiry(keep_posts, 0, 0)
    slack_posts = keep_posts // 100
    gone = _before_newest(view, retention.gone_position, keep_posts, slack_posts)
    # The next mark comes when `marked_posts` has reached the limit. It must keep all posts that were counted.
    mark = _before_newest(view, gone, min(retention.marked_posts, keep_posts), slack_posts)
    return Expiry(keep_posts, gone, mark)


def _before_newest(view: ReadView, low: int, posts: int, slack_posts: int) -> int:
    """Return a position from `low` on that has `posts` posts after it, or up to `slack_posts` more; else `low`.

    This narrows a range by counting. ORDER BY would write a temporary file, to a disk that may be full.
    """
    high, after_high = position_at(view.applied_index + 1, 0) - 1, 0
    if not posts:
        return high
    while high - low > 1:
        cuts = [low + (high - low) * part // _PARTS for part in range(_PARTS)]
        counts = [after_high + count for count in view.database.execute(_COUNT_AFTER, (*cuts, low, high)).get]
        best = max((part for part in range(_PARTS) if counts[part] >= posts), default=0)
        low = cuts[best]
        if counts[best] <= posts + slack_posts:
            break
        if best + 1 < _PARTS:
            high, after_high = cuts[best + 1], counts[best + 1]
    return low


class Sweeper:
    """Deletes the rows of dropped posts. Each round goes once through all posts, in the order of their keys."""

    def __init__(self, swept_position: int) -> None:
        self.swept_position = swept_position
        """all rows up to this position are deleted"""
        self._sweeping_position = 0
        self._key: _Key = _FIRST_KEY  # the last row that this round has seen

    def sweep(self, database: Connection, gone_position: int, rows: int) -> None:
        """Look at the next `rows` rows and delete the dropped ones, inside the caller's transaction."""
        if self.swept_position >= gone_position:
            return
        if self._key == _FIRST_KEY:
            self._sweeping_position = gone_position
        last = database.execute(_KEY_AHEAD, (*self._key, rows - 1)).fetchone()
        if last is None:
            database.execute(_DELETE_REST, (gone_position, *self._key))
            self._key, self.swept_position = _FIRST_KEY, self._sweeping_position
        else:
            database.execute(_DELETE_RANGE, (gone_position, *self._key, *last))
            self._key = last
