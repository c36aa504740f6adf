"""A timeline that resumes misses no deletion, and gets none from before its start."""

import pytest

from tinysns.domain.positions import end_of, position_at
from tinysns.service.timelines.progress import Progress
from tinysns.wire.v1.sns_pb2 import TimelineRequest


@pytest.mark.parametrize("position", [position_at(7, 0), position_at(7, 3), end_of(7)])
def test_a_stored_position_does_not_pass_the_deletions_of_its_own_entry(position: int) -> None:
    progress = Progress.of_request(TimelineRequest(after_position=position, deletions=True), applied_index=20)
    assert progress.deletions_cursor == 6


def test_a_stored_cursor_for_deletions_wins_over_the_position() -> None:
    request = TimelineRequest(after_position=position_at(7, 0), deletions=True, deletions_cursor=12)
    assert Progress.of_request(request, applied_index=20).deletions_cursor == 12


def test_a_new_timeline_gets_only_later_deletions() -> None:
    assert Progress.of_request(TimelineRequest(deletions=True), applied_index=20).deletions_cursor == 20
