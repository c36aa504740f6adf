"""Batches of posts. All timelines share them, so each batch is serialised at most once for each interface."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property

from tinysns.storage.lookups import StoredPost
from tinysns.wire.v1 import sns_pb2

# Approximate size of a post without its text.
_OVERHEAD_BYTES = 96


def weight_bytes(text: str) -> int:
    """Return the approximate size of a post with this text, in a queue or a message."""
    return _OVERHEAD_BYTES + (len(text) if text.isascii() else len(text.encode()))


class Batch:
    """One or more posts in log order. Do not change them: many timelines share a batch."""

    def __init__(self, posts: Sequence[StoredPost]) -> None:
        self.posts = posts
        self.first_position = posts[0].position
        self.last_position = posts[-1].position
        self.weight_bytes = sum(weight_bytes(post.text) for post in posts)
        self._serialised: dict[Callable[[StoredPost], bytes], tuple[bytes, ...]] = {}

    def after(self, position: int) -> "Batch | None":
        """Return the posts after `position`, or None if there are none."""
        if position < self.first_position:
            return self
        if position >= self.last_position:
            return None
        return Batch([post for post in self.posts if post.position > position])

    @cached_property
    def native(self) -> bytes:
        """The posts as a serialised tinysns.v1.Posts. You can concatenate several of these into one message."""
        return sns_pb2.Posts(
            posts=[
                sns_pb2.TimelinePost(
                    position=post.position, author=post.author, text=post.text, time_unix_ns=post.time_unix_ns
                )
                for post in self.posts
            ]
        ).SerializeToString()

    def serialised(self, message_of: Callable[[StoredPost], bytes]) -> tuple[bytes, ...]:
        """Return a serialised message for each post. The batch caches them by `message_of`."""
        if (messages := self._serialised.get(message_of)) is None:
            messages = self._serialised[message_of] = tuple(map(message_of, self.posts))
        return messages


def split(posts: Iterable[StoredPost], max_bytes: int) -> Iterator[Batch]:
    """Yield the posts in batches of `max_bytes` at most. A longer post is a batch of its own."""
    chunk: list[StoredPost] = []
    size = 0
    for post in posts:
        weight = weight_bytes(post.text)
        if chunk and size + weight > max_bytes:
            yield Batch(chunk)
            chunk, size = [], 0
        chunk.append(post)
        size += weight
    if chunk:
        yield Batch(chunk)
