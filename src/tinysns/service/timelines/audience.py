"""The audience of each author: the followers who have a timeline open on this master.

The timelines of a user share one set of followed authors. An index finds the audience of an author. It changes when a
user's first timeline opens, and when the last one closes. Each change takes a few microseconds for each followed
author.

A deletion concerns the users who followed the author at the position of the post, even if they have unfollowed since.
So timelines that want deletions share a set of their own. It keeps past authors, and the *spans* of each author: the
positions of the user's follows and unfollows, in turns.

For users who follow thousands of authors, this would block the event loop for too long. They are not indexed. Instead,
each post checks whether their sets contain its author. These sets are built in the thread that reads them from SQLite.
"""

from bisect import bisect
from dataclasses import dataclass, field
from typing import NamedTuple
from weakref import WeakValueDictionary

from tinysns.domain.writes import Effect, Follow, Unfollow

MAX_INDEXED = 2_000
"""Users who follow more authors are not indexed, but checked at each post."""


class Follower(NamedTuple):
    """The key of the timelines that share a Following."""

    user: str
    wants_deletions: bool


class Follows(NamedTuple):
    """The fields of a Following, as read from SQLite."""

    authors: set[str]
    spans: dict[str, list[int]] | None = None


@dataclass(slots=True, eq=False)
class Following:
    """The authors that concern one follower. They are complete and up to date once `known` is true."""

    follower: Follower
    known: bool = False
    authors: set[str] = field(default_factory=set)
    spans: dict[str, list[int]] | None = None  # for each of `authors`; None if the follower wants no deletions
    index: int = 0  # log index at which they were read

    def has_followed(self, author: str, position: int) -> bool:
        """Return whether the last change before this position is a follow. Later changes do not alter the result."""
        assert self.spans is not None
        return bisect(self.spans[author], position) % 2 == 1


class Followings(list[Following]):
    """The audience of an author at one moment. Do not change it. Unlike a list, it can have weak references."""


class Audience:
    """The followed authors of all users with open timelines."""

    def __init__(self) -> None:
        self._by_author: dict[str, dict[Following, None]] = {}
        self._not_indexed: dict[Following, None] = {}
        self._in_use = WeakValueDictionary[str, Followings]()  # results of `of`, until any audience changes

    def of(self, author: str) -> Followings | None:
        """Return the author's audience, including past followers with spans. Return None if it is empty.

        While you keep the result, each call returns the same object, until a follow or a follower comes or goes.
        """
        indexed = self._by_author.get(author, ())
        not_indexed = [following for following in self._not_indexed if author in following.authors]
        if not indexed and not not_indexed:
            return None
        if (audience := self._in_use.get(author)) is None:
            audience = self._in_use[author] = Followings([*indexed, *not_indexed])
        return audience

    def learn(self, following: Following, index: int, follows: Follows) -> None:
        """Set the follows, as read at log index `index`. The audience changes them: do not use them again."""
        self._in_use.clear()
        following.known = True
        following.index = index
        following.authors = authors = follows.authors
        following.spans = follows.spans
        if len(authors) > MAX_INDEXED:
            self._not_indexed[following] = None
        else:
            for author in authors:
                self._by_author.setdefault(author, {})[following] = None

    def forget(self, following: Following) -> None:
        """Remove a user whose last timeline has closed."""
        self._in_use.clear()
        if following in self._not_indexed:
            del self._not_indexed[following]
        else:
            self._leave_index(following)

    def apply_follow(self, following: Following, effect: Effect) -> None:
        """Apply a follow or unfollow of this user, unless it is among those that are read from SQLite."""
        self._in_use.clear()  # also for a change that was read: posts with one audience must lie in one span
        if not following.known or effect.entry_index <= following.index:
            return
        match effect.command.write:
            # Users cannot follow themselves, so authors never get their own posts.
            case Follow(_, author):
                following.authors.add(author)
                if following.spans is not None:
                    following.spans.setdefault(author, []).append(effect.answer.position)
                if following not in self._not_indexed:
                    self._by_author.setdefault(author, {})[following] = None
                    if len(following.authors) > MAX_INDEXED:
                        self._leave_index(following)
                        self._not_indexed[following] = None
            case Unfollow(_, author) if following.spans is not None:
                following.spans[author].append(effect.answer.position)
            case Unfollow(_, author):
                following.authors.discard(author)
                self._discard(author, following)

    def _leave_index(self, following: Following) -> None:
        for author in following.authors:
            self._discard(author, following)

    def _discard(self, author: str, following: Following) -> None:
        if followers := self._by_author.get(author):
            followers.pop(following, None)
            if not followers:
                del self._by_author[author]
