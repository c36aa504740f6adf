"""The audience of each author: the followers who have a timeline open on this master.

All timelines of a user share one set of followed authors. An index finds the audience of an author. It changes when a
user's first timeline opens, and when the last one closes. Each change takes a few microseconds for each followed
author.

For users who follow thousands of authors, this would block the event loop for too long. They are not indexed. Instead,
each post checks whether their sets contain its author. These sets are built in the thread that reads them from SQLite.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field

from tinysns.domain.writes import Effect, Follow, Unfollow

MAX_INDEXED = 2_000
"""Users who follow more authors are not indexed, but checked at each post."""


@dataclass(slots=True, eq=False)
class Following:
    """The authors that one user follows. `authors` is complete and up to date once `known` is true."""

    user: str
    min_read_index: int  # `apply_follow` gets all later follows, so `authors` must not be read at an older index
    known: bool = False
    authors: set[str] = field(default_factory=set)
    index: int = 0  # log index at which `authors` was read
    early: list[Effect] = field(default_factory=list)  # follows and unfollows received before `known`


class Audience:
    """The followed authors of all users with open timelines."""

    def __init__(self) -> None:
        self._by_author: dict[str, set[Following]] = {}
        self._not_indexed: set[Following] = set()

    def of(self, author: str) -> Iterator[Following]:
        """Yield the followers who get a post by this author."""
        yield from self._by_author.get(author, ())
        yield from (following for following in self._not_indexed if author in following.authors)

    def learn(self, following: Following, index: int, authors: set[str]) -> None:
        """Set the followed authors, as read at log index `index`. It must not be before `min_read_index`.

        The audience changes the set `authors` afterwards: do not use it again.
        """
        following.known, following.index, following.authors = True, index, authors
        if len(authors) > MAX_INDEXED:
            self._not_indexed.add(following)
        else:
            for author in authors:
                self._by_author.setdefault(author, set()).add(following)
        early, following.early = following.early, []
        for effect in early:
            self.apply_follow(following, effect)

    def forget(self, following: Following) -> None:
        """Remove a user whose last timeline has closed."""
        if following in self._not_indexed:
            self._not_indexed.remove(following)
        else:
            self._leave_index(following)

    def apply_follow(self, following: Following, effect: Effect) -> None:
        """Apply a follow or unfollow of this user."""
        if not following.known:
            following.early.append(effect)
            return
        match effect.command.write:
            # Users cannot follow themselves, so authors never get their own posts.
            case Follow(_, author):
                following.authors.add(author)
                if following not in self._not_indexed:
                    self._by_author.setdefault(author, set()).add(following)
                    if len(following.authors) > MAX_INDEXED:
                        self._leave_index(following)
                        self._not_indexed.add(following)
            case Unfollow(_, author):
                following.authors.discard(author)
                self._discard(author, following)

    def _leave_index(self, following: Following) -> None:
        for author in following.authors:
            self._discard(author, following)

    def _discard(self, author: str, following: Following) -> None:
        if followers := self._by_author.get(author):
            followers.discard(following)
            if not followers:
                del self._by_author[author]
