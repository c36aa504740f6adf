"""Turn a master's messages into those of course clients, once for all followers who get the same one."""

from collections.abc import Callable, Sequence
from typing import TypeAlias

from tinysns.course.interfaces import ShownPost
from tinysns.wire.v1.sns_pb2 import Posts

MAX_KEPT_BYTES = 1024 * 1024  # beyond that, all results are dropped, and later followers need them made again
_OBJECT_BYTES = 200  # Python's objects around a message

MessageOf: TypeAlias = Callable[[ShownPost], bytes]
_Key: TypeAlias = tuple[bytes, MessageOf]
_Messages: TypeAlias = Sequence[tuple[int, bytes]]  # each with the position of its post


class CourseMessages:
    """The recent results. Followers get a live post at nearly the same time, so a few are enough."""

    def __init__(self) -> None:
        self._kept: dict[_Key, _Messages] = {}
        self._kept_bytes = 0

    def of(self, raw: bytes, after_position: int, message_of: MessageOf) -> list[bytes]:
        """Return a message for each post after this position. `raw`: a serialised Posts."""
        if (messages := self._kept.get((raw, message_of))) is None:
            messages = [(post.position, message_of(post)) for post in Posts.FromString(raw).posts]
            self._keep((raw, message_of), messages)
        return [message for position, message in messages if position > after_position]

    def _keep(self, key: _Key, messages: _Messages) -> None:
        size_bytes = 2 * len(key[0]) + _OBJECT_BYTES * (1 + len(messages))
        if size_bytes > MAX_KEPT_BYTES:  # a long backlog
            return
        if self._kept_bytes + size_bytes > MAX_KEPT_BYTES:
            self._kept.clear()
            self._kept_bytes = 0
        self._kept[key] = messages
        self._kept_bytes += size_bytes
