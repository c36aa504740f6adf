"""The items that wait for streams: batches of posts, and deletions.

All timelines share an item, so it is serialised at most once for each interface. Its *weight* is its approximate size
in a message. It needs several times as much memory.
"""

import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import filterfalse
from typing import NamedTuple, TypeAlias

from tinysns.codec import serialised_with_posts
from tinysns.domain.posts import StoredPost
from tinysns.storage.lookups import StoredDeletion
from tinysns.wire.v1 import sns_pb2

_OVERHEAD_BYTES = 96  # the weight of a post without its text
_POST_MEMORY_BYTES = 450  # the objects of a post, without the characters of its text
_TEXT_COPIES = 3  # the string, and two serialised forms
_BATCH_MEMORY_BYTES = 600  # the objects of a batch, without its posts


def weight_bytes(text: str) -> int:
    """Return the weight of a post with this text."""
    return _OVERHEAD_BYTES + (len(text) if text.isascii() else len(text.encode()))


class Size(NamedTuple):
    weight_bytes: int
    memory_bytes: int  # once the posts are serialised for the library and for course clients


def size_of(posts: Sequence[StoredPost]) -> Size:
    texts = [post.text for post in posts]
    utf8_bytes = sum(map(len, texts))
    wide_bytes = 0
    for text in filterfalse(str.isascii, texts):
        utf8_bytes += len(text.encode()) - len(text)
        wide_bytes += sys.getsizeof(text)  # beside the UTF-8, Python keeps up to four bytes for every character
    return Size(
        weight_bytes=len(posts) * _OVERHEAD_BYTES + utf8_bytes,
        memory_bytes=_BATCH_MEMORY_BYTES + len(posts) * _POST_MEMORY_BYTES + _TEXT_COPIES * utf8_bytes + wide_bytes,
    )


class Batch:
    """One or more posts in log order. Do not change them: many timelines share a batch."""

    def __init__(self, posts: Sequence[StoredPost]) -> None:
        self.posts = posts
        self.first_position = posts[0].position
        self.last_position = posts[-1].position
        self.weight_bytes, self.memory_bytes = size_of(posts)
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
        return serialised_with_posts(sns_pb2.Posts(), self.posts)

    def serialised(self, message_of: Callable[[StoredPost], bytes]) -> tuple[bytes, ...]:
        """Return a serialised message for each post. The batch caches them by `message_of`."""
        if (messages := self._serialised.get(message_of)) is None:
            messages = self._serialised[message_of] = tuple(map(message_of, self.posts))
        return messages


class Deleted:
    """The deletion of one post."""

    __slots__ = ("author", "entry_index", "native", "place", "position")
    weight_bytes = _OVERHEAD_BYTES
    memory_bytes = 320

    def __init__(self, deletion: StoredDeletion) -> None:
        self.entry_index, self.position, self.author = deletion
        self.place = (deletion.entry_index, deletion.position)  # see progress.py
        post = sns_pb2.TimelinePost(position=deletion.position, author=deletion.author)
        self.native = sns_pb2.Posts(deleted=[post]).SerializeToString()


Item: TypeAlias = Batch | Deleted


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
