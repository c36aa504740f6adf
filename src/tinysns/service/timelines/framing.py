"""Turn the pages of a timeline into messages, with the fields that its request asks for (`Posts` in sns.proto)."""

from collections import deque
from collections.abc import Sequence
from dataclasses import replace

from tinysns.domain.positions import end_of
from tinysns.domain.posts import StoredPost
from tinysns.service.timelines.batches import Batch, Deleted, Item, split
from tinysns.service.timelines.news import Delivery, joined, take_message, whole_index_before
from tinysns.service.timelines.opening import TimelinePage
from tinysns.service.timelines.progress import Progress
from tinysns.wire.v1.sns_pb2 import TimelineRequest


def of_page(page: TimelinePage, progress: Progress, max_bytes: int) -> list[Delivery]:
    """Move `progress` over the page, and return its messages. Deletions come first: their posts are on no page."""
    items: list[Item] = [*map(Deleted, page.deletions), *split(page.posts, max_bytes)]
    rest = deque(map(Delivery.of, items))
    messages = []
    while rest:
        taken = joined(take_message(rest, max_bytes))
        if message := progress.deliver(taken, min(whole_index_before(rest), page.whole_index)):
            messages.append(message)
    progress.pass_entries(page.whole_index)
    return messages


def with_backlog(messages: list[Delivery], backlog: Sequence[StoredPost], cursor: int) -> list[Delivery]:
    """Put the backlog before the messages of the first page. It takes their deletions, which its cursor would pass."""
    first = Delivery(
        batches=[Batch(backlog)] if backlog else (),
        cursor=cursor,
        deleted=[deleted for message in messages for deleted in message.deleted],
        deletions_cursor=max((message.deletions_cursor for message in messages), default=0),
    )
    others = (replace(message, deleted=(), deletions_cursor=0) for message in messages)
    return [first, *(message for message in others if not message.is_empty)]


def with_start(
    messages: list[Delivery], request: TimelineRequest, cursor: int, deletions_cursor: int
) -> list[Delivery]:
    """Mark the first message of a timeline that wants deletions. `cursor`: the position before its first post."""
    first, *others = messages or [Delivery()]
    if not first.deletions_cursor:
        first = replace(first, deletions_cursor=deletions_cursor)
    if request.newest and not first.batches and not first.cursor:  # clients take their start from the first message
        first = replace(first, cursor=cursor)
    return [first, *others]


def with_end_position(messages: list[Delivery], last_index: int) -> list[Delivery]:
    """Mark the messages of a request with `until_now`, if further pages follow."""
    return [replace(message, end_position=end_of(last_index)) for message in messages]


def with_cursors(messages: list[Delivery], progress: Progress) -> list[Delivery]:
    """Give the last message both cursors, so that its client does not resume from its last post, which can be old."""
    *others, last = messages or [Delivery()]
    return [*others, replace(last, cursor=progress.position, deletions_cursor=progress.deletions_cursor)]


def with_caught_up(messages: list[Delivery], request: TimelineRequest, cursor: int) -> list[Delivery]:
    """Mark the message that ends the posts from before the opening."""
    *others, last = messages or [Delivery()]
    last = replace(last, caught_up=request.quiet)
    # With `newest`, a client needs the cursor even if it has no post. Otherwise, it would ask the next master for the
    # newest posts again, and miss those in between (G4).
    if request.newest and not request.backlog:
        last = replace(last, cursor=cursor)
    return others if last.is_empty else [*others, last]
