"""Read all that a timeline needs to open, in one transaction and so in one trip to a thread."""

from dataclasses import dataclass

from tinysns.domain.positions import end_of
from tinysns.storage.lookups import Lookups, Page, StoredPost
from tinysns.wire.v1.sns_pb2 import TimelineRequest

FIRST_PAGE_POSTS = 64


@dataclass(frozen=True, slots=True)
class Opening:
    """The state of a user's timeline at the log index of `page`."""

    token: bytes | None  # as from Lookups.token_of
    authors: set[str]  # that the user follows; empty if they were not asked for
    backlog: tuple[StoredPost, ...]
    cursor: int  # after the backlog, or after the posts that are skipped
    page: Page  # the first posts after `cursor`


def read_opening(lookups: Lookups, request: TimelineRequest, characters: int, with_authors: bool) -> Opening:
    """`characters`: the limit of the first page."""
    user, cursor = request.user, request.after_position
    with lookups.view():
        index, token = lookups.token_of(user)
        authors = lookups.following(user)[1] if with_authors else set()
        if request.backlog and request.newest:
            backlog = tuple(post for post in lookups.newest(user, request.newest).posts if post.position > cursor)
            return Opening(token, authors, backlog, max(cursor, end_of(index)), Page(index, ()))
        if request.newest:
            first = lookups.start_of_newest(user, request.newest)
            cursor = max(cursor, first - 1 if first else end_of(index))
        return Opening(token, authors, (), cursor, lookups.timeline(user, cursor, FIRST_PAGE_POSTS, characters))
