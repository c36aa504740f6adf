"""Read the opening of a timeline, and its further pages. Each takes one transaction.

To find the next items of a timeline, SQLite looks up each follow. If each page did that, catching up would cost follows
times posts. So with many follows, one search finds a *stretch*: the next items without their texts, a few for each
follow. Pages then take their items from the stretch until it is used up. Openings and users with few follows search
for one page at a time, because reading keys and texts apart costs a quarter more.

A stretch stays true between transactions, and after a snapshot: later entries add no item before its end. They can only
delete its posts or let them expire, and a page leaves those out.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from tinysns.domain.positions import end_of, entry_of
from tinysns.domain.posts import StoredPost
from tinysns.service.timelines import gaps
from tinysns.service.timelines.audience import Follows
from tinysns.service.timelines.batches import Deleted, size_of
from tinysns.service.timelines.progress import Progress, wants_deletions
from tinysns.storage import pages
from tinysns.storage.lookups import Lookups, StoredDeletion
from tinysns.storage.views import ReadView
from tinysns.wire.v1.sns_pb2 import TimelineRequest

FIRST_PAGE_POSTS = 64
_MAX_PAGE_DELETIONS = 512
# Of all users, for one search. It reads those of each author that the user has ever followed, also outside the follow.
_MAX_SEARCHED_DELETIONS = 50_000
_USUAL_CHARACTER_BYTES = 4  # of memory; tiny posts and wide characters need more
_CUT_SHARE = 0.95  # a long page is cut to this share of its limit, so that one cut is usually enough
_MANY_FOLLOWS = 256  # their look-ups cost about a quarter of a full page
_POSTS_PER_FOLLOW = 4  # in a stretch; its look-ups then cost a small part of sending its posts
_USUAL_KEY_BYTES = 20  # long names need more
_DELETION_BYTES = 280  # of memory in a stretch, with the longest name
_STRETCH_BYTES = 300  # its own objects


@dataclass(frozen=True, slots=True)
class Stretch:
    """The next stored items of a timeline, as in a TimelinePage, but with the keys of the posts."""

    whole_index: int
    keys: pages.Keys
    deletions: Sequence[StoredDeletion]

    @property
    def memory_bytes(self) -> int:
        return _STRETCH_BYTES + len(self.keys.text) + _DELETION_BYTES * len(self.deletions)

    def after(self, posts: Sequence[StoredPost], deletions: Sequence[StoredDeletion]) -> "Stretch":
        """Return the items that follow these first ones."""
        keys = self.keys.after(posts[-1].position) if posts else self.keys
        return Stretch(self.whole_index, keys, self.deletions[len(deletions) :])


@dataclass(frozen=True, slots=True)
class TimelinePage:
    """The next stored items of a timeline: all up to the entry `whole_index`, and perhaps some of the next entry."""

    whole_index: int
    posts: Sequence[StoredPost] = ()
    deletions: Sequence[StoredDeletion] = ()
    rest: Stretch | None = None  # the part of its stretch that follows

    @property
    def memory_bytes(self) -> int:
        return (size_of(self.posts).memory_bytes if self.posts else 0) + Deleted.memory_bytes * len(self.deletions)


class Limits(NamedTuple):
    """The limits for one call of `read_page`."""

    posts: int
    page_bytes: int  # of memory; a page can exceed it by one post
    stretch_bytes: int = 0  # of memory, for a new stretch


@dataclass(frozen=True, slots=True)
class Opening:
    """The state of a user's timeline at the log index `index`."""

    index: int
    token: bytes | None  # as from Lookups.token_of
    follows: Follows | None  # None if they were not asked for
    backlog: Sequence[StoredPost]
    progress: Progress  # after the backlog, or after the posts that are skipped
    page: TimelinePage  # the first items after `progress`
    has_forgotten_deletions: bool = False  # before `progress`; always false if the client wants none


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
            page = read_page(lookups, request.user, progress, None, Limits(FIRST_PAGE_POSTS, max_bytes))
        has_forgotten_deletions = wants_deletions(request) and lookups.forgotten_deletions_index() > 0
        return Opening(index, token, follows, backlog, progress, page, has_forgotten_deletions)


def read_page(lookups: Lookups, user: str, progress: Progress, rest: Stretch | None, limits: Limits) -> TimelinePage:
    """Return the items after `progress`. `rest`: that of the page before. Raise CallFailed (gaps.py)."""
    place = progress.deletion_place
    max_bytes = limits.page_bytes if place is None else limits.page_bytes // 2  # for each kind of item
    max_characters = max_bytes // _USUAL_CHARACTER_BYTES
    max_deletions = min(max_bytes // Deleted.memory_bytes, _MAX_PAGE_DELETIONS)
    with lookups.view() as view:
        stretch = rest or _find_stretch(lookups, view, user, progress, limits.stretch_bytes)
        if stretch:
            found = lookups.by_keys(stretch.keys, limits.posts, max_characters)
        else:
            found = lookups.timeline(user, progress.position, limits.posts, max_characters)
        posts = _fitting(found.posts, max_bytes)
        is_cut = not found.complete or len(posts) < len(found.posts)
        end_index = stretch.whole_index if stretch else view.applied_index
        whole_index = entry_of(posts[-1].position) - 1 if is_cut else end_index
        if stretch:
            first = stretch.deletions[: max_deletions + 1]
            deletions = [deletion for deletion in first if not is_cut or deletion.entry_index <= whole_index]
            deletions_index = deletions.pop().entry_index - 1 if len(deletions) > max_deletions else whole_index
        else:
            deletions, deletions_index = _find_deletions(lookups, user, place, whole_index, max_deletions)
    if deletions_index < whole_index:  # no post may overtake the deletion that does not fit
        is_cut = True
        whole_index = deletions_index
        posts = [post for post in posts if post.position <= end_of(whole_index)]
    return TimelinePage(whole_index, posts, deletions, stretch.after(posts, deletions) if stretch and is_cut else None)


def _find_stretch(lookups: Lookups, view: ReadView, user: str, progress: Progress, max_bytes: int) -> Stretch | None:
    """Return the items after `progress`. Return None if the user has few follows, or if `max_bytes` is too little."""
    place = progress.deletion_place
    room_bytes = (max_bytes - _STRETCH_BYTES) // (1 if place is None else 2)  # for each kind of item
    max_follows = room_bytes // (_USUAL_KEY_BYTES * _POSTS_PER_FOLLOW)
    if max_follows < _MANY_FOLLOWS:
        return None
    # Deletions also need a look-up for the follows that have ended before the progress.
    follows = pages.count_follows(view, user, progress.position if place is None else 0, max_follows)
    if follows < _MANY_FOLLOWS:
        return None

    found, more = pages.timeline_keys(view, user, progress.position, follows * _POSTS_PER_FOLLOW)
    keys = found.within(room_bytes)
    whole_index = entry_of(keys.last_position) - 1 if more or keys != found else view.applied_index
    deletions, deletions_index = _find_deletions(lookups, user, place, whole_index, room_bytes // _DELETION_BYTES)
    if deletions_index < whole_index:
        keys = keys.up_to(end_of(deletions_index))
    return Stretch(deletions_index, keys, deletions)


def _find_deletions(
    lookups: Lookups, user: str, place: tuple[int, int] | None, last_index: int, limit: int
) -> tuple[list[StoredDeletion], int]:
    """Return the next deletions up to the entry `last_index`, and the entry up to which they are complete."""
    if place is None:
        return [], last_index
    gaps.check_not_forgotten(lookups, user, place[0])
    last_index = min(last_index, lookups.end_of_deletions(place[0], _MAX_SEARCHED_DELETIONS))
    deletions = lookups.deletions(user, place, last_index, limit + 1)
    if len(deletions) > limit:
        last_index = deletions.pop().entry_index - 1
    return deletions, last_index


def _fitting(posts: Sequence[StoredPost], max_bytes: int) -> Sequence[StoredPost]:
    """Return the first posts that fit into this memory, but at least one."""
    while len(posts) > 1 and (size_bytes := size_of(posts).memory_bytes) > max_bytes:
        posts = posts[: max(1, int(len(posts) * _CUT_SHARE * max_bytes / size_bytes))]
    return posts


def _read_start(lookups: Lookups, request: TimelineRequest, index: int) -> tuple[Progress, Sequence[StoredPost]]:
    """Return where the pages of a new timeline begin, and its backlog."""
    if wants_deletions(request):
        gaps.check_not_lost(lookups, request)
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
