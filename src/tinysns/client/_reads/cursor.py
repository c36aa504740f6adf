"""The rules for the place of a timeline among its posts. No IO.

A timeline sends a *request* to one master after the other, and gets *messages* (`Posts` in sns.proto). A *backlog* is
a first message with the newest posts. A *history* is a timeline that ends after the existing posts.

Invariant: `request` asks for exactly what no message has brought yet. So a master may fail after any message.
"""

from tinysns.domain.positions import entry_of
from tinysns.wire.v1.sns_pb2 import Posts, TimelineRequest


def position_after(message: Posts) -> int:
    """Return a position up to which no post or deletion follows this message; 0 if the message names none."""
    return message.cursor if message.deletions_cursor >= max(1, entry_of(message.cursor)) else 0


class Cursor:
    """Keeps `request` up to date.

    `skips_backlog`: use the backlog only to find the end of the existing posts.
    `skips_to`: leave out the posts up to this position.
    """

    def __init__(self, request: TimelineRequest, *, skips_backlog: bool = False, skips_to: int = 0) -> None:
        if skips_to > request.after_position and not (request.deletions and request.after_position):
            request.after_position = skips_to  # otherwise, that would pass unread deletions
        self.request = request
        """What to ask of the next master."""
        self.start_position: int | None = None
        """All posts of the timeline come after it. None before the first message."""
        self._skips_backlog = skips_backlog
        self._skips_to = skips_to
        self._end_position: int | None = None  # of a history

    @property
    def is_at_end(self) -> bool:
        """Whether a history has all its posts, so that it needs no further master."""
        return self._end_position is not None and self.request.after_position >= self._end_position

    def advance(self, message: Posts) -> int | None:
        """Move past a message. Return the position after which its posts are new.

        Return None if the consumer needs nothing of it, as with a message that only has `caught_up`.
        """
        request = self.request
        posts = message.posts
        last_position = posts[-1].position if posts else 0
        new_after = max(request.after_position, self._skips_to)
        if self._skips_backlog and request.backlog:
            new_after = max(new_after, last_position)
        has_new_posts = last_position > new_after

        if self.start_position is None:
            self.start_position = self._start_of(message, new_after)
        if has_new_posts or message.cursor:
            request.after_position = message.cursor or last_position
            request.newest = 0  # the next master would skip the posts that come during a failover
            request.backlog = False
        if message.deletions_cursor:
            request.deletions_cursor = message.deletions_cursor
        if self._end_position is None and message.end_position:  # each later opening reports a later end
            self._end_position = message.end_position

        is_empty_batch = not posts and not message.caught_up  # such as the backlog of an empty timeline
        return new_after if has_new_posts or message.deleted or is_empty_batch or position_after(message) else None

    def _start_of(self, first: Posts, new_after: int) -> int:
        if not self.request.newest:
            return self.request.after_position
        if self.request.deletions and self.request.after_position:  # a later start would pass unread deletions
            return self.request.after_position
        for post in first.posts:
            if post.position > new_after:
                return post.position - 1
        return first.cursor or new_after
