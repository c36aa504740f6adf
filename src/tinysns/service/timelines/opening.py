"""Read the opening of a timeline, and its further pages. Each takes one transaction."""

from collections.abc import Sequence
from dataclasses import dataclass

from tinysns.domain.positions import end_of, entry_of
from tinysns.service.timelines.audience import Follows
from tinysns.service.timelines.batches import Deleted, size_of
from tinysns.service.timelines.progress import Progress, wants_deletions
from tinysns.storage.lookups import Lookups, StoredDeletion, StoredPost
from tinysns.wire.v1.sns_pb2 import TimelineRequest

FIRST_PAGE_POSTS = 64
_MAX_PAGE_DELETIONS = 512
_USUAL_CHARACTER_BYTES = 4  # of memory; tiny posts and wide characters need more
_CUT_SHARE = 0.95  # a long page is cut to this share of its limit, so that one cut is usually enough


@dataclass(frozen=True, slots=True)
class TimelinePage:
    """The next stored items of a timeline: all up to the entry `whole_index`, and perhaps some of the next entry."""

    whole_index: int
    posts: Sequence[StoredPost] = ()
    deletions: Sequence[StoredDeletion] = ()


@dataclass(frozen=True, slots=True)
class Opening:
    """The state of a user's timeline at the log index `index`."""

    index: int
    token: bytes | None  # as from Lookups.token_of
    follows: Follows | None  # None if they were not asked for
    backlog: Sequence[StoredPost]
    progress: Progress  # after the backlog, or after the posts that are skipped
    page: TimelinePage  # the first items after `progress`


def read_opening(
    lookups: Lookups, request: TimelineRequest, progress: Progress | None, max_bytes: int, with_follows: bool
) -> Opening:
    """`progress`: where to continue; None: where the request starts. `max_bytes`: the limit of the first page."""
    with lookups.view():
        index, token = lookups.token_of(request.user)
        follows = _read_follows(lookups, request) if with_follows else None
        backlog: Sequence[StoredPost] = ()
        if progress is None:
            progress, backlog = _read_start(lookups, request, index)
        if progress.has_passed(index):
            page = TimelinePage(index)
        else:
            page = read_page(lookups, request.user, progress, FIRST_PAGE_POSTS, max_bytes)
        return Opening(index, token, follows, backlog, progress, page)


def read_page(lookups: Lookups, user: str, progress: Progress, max_posts: int, max_bytes: int) -> TimelinePage:
    """Return the items after `progress`. They need `max_bytes` of memory, plus one post, at most."""
    if progress.deletion_place is None:
        return _read_posts(lookups, user, progress.position, max_posts, max_bytes)
    half_bytes = max_bytes // 2
    max_deletions = min(half_bytes // Deleted.memory_bytes, _MAX_PAGE_DELETIONS)
    with lookups.view():
        page = _read_posts(lookups, user, progress.position, max_posts, half_bytes)
        deletions = lookups.deletions(user, progress.deletion_place, page.whole_index, max_deletions + 1)
    if len(deletions) <= max_deletions:
        return TimelinePage(page.whole_index, page.posts, deletions)
    # No post may overtake the deletion that does not fit.
    whole_index = deletions.pop().entry_index - 1
    return TimelinePage(whole_index, [post for post in page.posts if post.position <= end_of(whole_index)], deletions)


def _read_posts(lookups: Lookups, user: str, after_position: int, max_posts: int, max_bytes: int) -> TimelinePage:
    found = lookups.timeline(user, after_position, max_posts, max_bytes // _USUAL_CHARACTER_BYTES)
    posts = found.posts
    while len(posts) > 1 and (size_bytes := size_of(posts).memory_bytes) > max_bytes:
        posts = posts[: max(1, int(len(posts) * _CUT_SHARE * max_bytes / size_bytes))]
    if found.complete and len(posts) == len(found.posts):
        return TimelinePage(found.applied_index, posts)
    return TimelinePage(entry_of(posts[-1].position) - 1, posts)


def _read_start(lookups: Lookups, request: TimelineRequest, index: int) -> tuple[Progress, Sequence[StoredPost]]:
    """Return where the pages of a new timeline begin, and its backlog."""
    progress = Progress.of_request(request, index)
    backlog = list[StoredPost]()
    if request.newest and request.backlog:
        newest = lookups.newest(request.user, request.newest).posts
        backlog = [post for post in newest if post.position > progress.position]
        progress.position = max(progress.position, end_of(index))
    elif request.newest:
        first = lookups.start_of_newest(request.user, request.newest)
        progress.position = max(progress.position, first - 1 if first else end_of(index))
    return progress, backlog


def _read_follows(lookups: Lookups, request: TimelineRequest) -> Follows:
    if wants_deletions(request):
        spans = lookups.follow_spans(request.user)
        return Follows(set(spans), spans)
    return Follows(lookups.following(request.user)[1])
