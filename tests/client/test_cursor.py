"""After each message, the request of a timeline asks for exactly the rest."""

import pytest

from tinysns.client._reads.cursor import Cursor
from tinysns.client.results import decode_batch
from tinysns.wire.v1.sns_pb2 import Posts, TimelinePost, TimelineRequest


def at(*positions: int) -> list[TimelinePost]:
    return [TimelinePost(position=position) for position in positions]


def batch(cursor: Cursor, message: Posts) -> list[int] | None:
    """Return the positions that the consumer gets, with a minus for deletions."""
    if (new_after := cursor.advance(message)) is None:
        return None
    return [-post.position if post.deleted else post.position for post in decode_batch(message, new_after)]


def test_repeated_posts_are_left_out_and_do_not_move_the_cursor_back() -> None:
    cursor = Cursor(TimelineRequest(after_position=2))
    assert cursor.start_position is None
    assert batch(cursor, Posts(posts=at(1, 2, 3, 4))) == [3, 4]
    assert batch(cursor, Posts(posts=at(3))) is None
    assert (cursor.start_position, cursor.request) == (2, TimelineRequest(after_position=4))


@pytest.mark.parametrize(
    ("first", "positions", "start", "after"),
    [(Posts(posts=at(5, 7)), [5, 7], 4, 7), (Posts(cursor=9, caught_up=True), None, 9, 9)],
)
def test_the_newest_posts_are_requested_once(first: Posts, positions: list[int] | None, start: int, after: int) -> None:
    cursor = Cursor(TimelineRequest(newest=2))
    assert batch(cursor, first) == positions
    assert (cursor.start_position, cursor.request) == (start, TimelineRequest(after_position=after))


@pytest.mark.parametrize("positions", [[], [5, 7]])
def test_a_backlog_is_a_batch_even_if_it_is_empty(positions: list[int]) -> None:
    cursor = Cursor(TimelineRequest(newest=2, backlog=True))
    assert batch(cursor, Posts(posts=at(*positions), cursor=9)) == positions
    assert cursor.request == TimelineRequest(after_position=9)


@pytest.mark.parametrize("positions", [[], [7]])
def test_a_skipped_backlog_only_sets_the_start(positions: list[int]) -> None:
    cursor = Cursor(TimelineRequest(newest=1, backlog=True), skips_backlog=True)
    assert not batch(cursor, Posts(posts=at(*positions), cursor=9))
    assert batch(cursor, Posts(posts=at(10))) == [10]
    assert cursor.start_position == 9


def test_deletions_come_first_and_have_their_own_cursor() -> None:
    cursor = Cursor(TimelineRequest(after_position=4, deletions=True))
    assert batch(cursor, Posts(posts=at(5), deleted=at(1), deletions_cursor=6)) == [-1, 5]
    assert batch(cursor, Posts(deleted=at(2), deletions_cursor=7, caught_up=True)) == [-2]
    assert batch(cursor, Posts(posts=at(8))) == [8]
    assert cursor.request == TimelineRequest(after_position=8, deletions=True, deletions_cursor=7)


def test_a_history_keeps_the_end_of_its_first_opening() -> None:
    cursor = Cursor(TimelineRequest(until_now=True))
    for position, end_position in (1, 3), (2, 8), (3, 9):
        assert not cursor.is_at_end
        cursor.advance(Posts(posts=at(position), end_position=end_position))
    assert cursor.is_at_end


@pytest.mark.parametrize("from_now", [False, True])
def test_skipped_posts_do_not_move_the_start_past_unread_deletions(from_now: bool) -> None:
    request = TimelineRequest(after_position=4, newest=1, backlog=from_now, deletions=True)
    cursor = Cursor(request, skips_backlog=from_now)
    cursor.advance(Posts(posts=at(8), deleted=at(1, 2), cursor=9, deletions_cursor=6))
    assert (cursor.start_position, request.after_position) == (4, 9)
