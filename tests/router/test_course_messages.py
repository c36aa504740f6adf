"""Course clients share the messages of a post only if they need equal ones, and the router keeps few."""

import tracemalloc

import pytest

from tinysns.course.interfaces import ShownPost
from tinysns.router.course_messages import MAX_KEPT_BYTES, CourseMessages
from tinysns.wire.v1.sns_pb2 import Posts, TimelinePost


def raw_posts(first_position: int, *texts: str) -> bytes:
    posts = [TimelinePost(position=position, text=text) for position, text in enumerate(texts, first_position)]
    return Posts(posts=posts).SerializeToString()


def plain(post: ShownPost) -> bytes:
    return post.text.encode()


def test_each_client_gets_its_own_interface_and_only_new_posts() -> None:
    messages, raw = CourseMessages(), raw_posts(1, "a", "b")
    messages.of(raw, 0, plain).clear()
    assert messages.of(raw, 0, plain) == [b"a", b"b"]
    assert messages.of(raw, 1, plain) == [b"b"]
    assert messages.of(raw, 0, lambda post: plain(post).upper()) == [b"A", b"B"]


@pytest.mark.parametrize(("count", "texts"), [(6000, ["x"]), (100, ["x" * 1000] * 20), (2, ["x" * 60_000] * 20)])
def test_the_kept_messages_stay_within_their_limit(count: int, texts: list[str]) -> None:
    messages = CourseMessages()
    tracemalloc.start()
    try:
        for number in range(count):
            messages.of(raw_posts(1000 * number + 1, *texts), 0, plain)
            assert tracemalloc.get_traced_memory()[0] < 1.1 * MAX_KEPT_BYTES
    finally:
        tracemalloc.stop()
