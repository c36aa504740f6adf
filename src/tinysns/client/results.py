"""Convert replies of the service to the client's types."""

from dataclasses import dataclass, field, fields
from itertools import starmap
from operator import attrgetter

from tinysns.domain.writes import Answer, Outcome
from tinysns.wire.v1 import sns_pb2


@dataclass(frozen=True, slots=True)
class TimelinePost:
    """A post in a timeline. To continue after it, use `position` as the cursor. The time is only for display."""

    position: int
    author: str
    text: str
    time_unix_ns: int

    @property
    def deleted(self) -> bool:
        """Whether this reports the deletion of the post at `position`, in a timeline with `deletions`."""
        return isinstance(self, DeletedPost)


@dataclass(frozen=True, slots=True)
class DeletedPost(TimelinePost):
    """The deletion of a post. It has no text and no time. Its position is that of the post, so it is no cursor."""


@dataclass(frozen=True, slots=True)
class Listing:
    """All users, the followers of one user (itself included), and the users that it follows (itself not included)."""

    users: tuple[str, ...]
    followers: tuple[str, ...]
    following: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class PostPage:
    """Posts in the direction of the call. Pass `cursor` to get the next page, which has posts if `more` is set.

    `timeline_cursor`: the `after_position` for a timeline with all posts and deletions after this page was read.
    """

    posts: tuple[TimelinePost, ...]
    cursor: int
    more: bool
    timeline_cursor: int = field(default=0, compare=False)


@dataclass(frozen=True, slots=True)
class UserPage:
    """Sorted names. Pass `cursor` to get the next page, which has names if `more` is set.

    `total`: the number of names on all pages; None unless the call asked for it.
    """

    users: tuple[str, ...]
    cursor: str
    more: bool
    total: int | None = None


_post_values = attrgetter(*(one.name for one in fields(TimelinePost)))  # sns.proto has the same names


def decode_answer(answer: sns_pb2.Answer) -> Answer | None:
    """Return None for an outcome that this version does not know."""
    try:
        return Answer(Outcome(answer.outcome), answer.position, answer.expected)
    except ValueError:
        return None


def decode_batch(message: sns_pb2.Posts, after_position: int) -> list[TimelinePost]:
    """Return the deletions, and then the posts after this position. A cursor must not pass an unread deletion."""
    posts = [TimelinePost(*_post_values(p)) for p in message.posts if p.position > after_position]
    if message.deleted:
        return [*(DeletedPost(p.position, p.author, "", 0) for p in message.deleted), *posts]
    return posts


def decode_post_page(reply: sns_pb2.PostPage, request: sns_pb2.PostsRequest) -> PostPage:
    posts = tuple(starmap(TimelinePost, map(_post_values, reply.posts)))
    timeline_cursor = reply.timeline_cursor or max((post.position for post in posts), default=0)  # 0.9.0 sends none
    return PostPage(posts, posts[-1].position if posts else request.cursor, reply.more, timeline_cursor)


def decode_user_page(reply: sns_pb2.UserPage, request: sns_pb2.UsersRequest) -> UserPage:
    users = tuple(reply.users)
    return UserPage(users, users[-1] if users else request.cursor, reply.more, reply.total if request.count else None)


def decode_listing(reply: sns_pb2.ListReply) -> Listing:
    return Listing(tuple(reply.users), tuple(reply.followers), tuple(reply.following))
