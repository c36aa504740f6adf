from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class Expiry(_message.Message):
    __slots__ = ("keep_posts", "gone_position", "mark_position")
    KEEP_POSTS_FIELD_NUMBER: _ClassVar[int]
    GONE_POSITION_FIELD_NUMBER: _ClassVar[int]
    MARK_POSITION_FIELD_NUMBER: _ClassVar[int]
    keep_posts: int
    gone_position: int
    mark_position: int
    def __init__(self, keep_posts: _Optional[int] = ..., gone_position: _Optional[int] = ..., mark_position: _Optional[int] = ...) -> None: ...

class Deletion(_message.Message):
    __slots__ = ("author", "position")
    AUTHOR_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    author: str
    position: int
    def __init__(self, author: _Optional[str] = ..., position: _Optional[int] = ...) -> None: ...

class LevelRise(_message.Message):
    __slots__ = ("level", "limit_posts")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    LIMIT_POSTS_FIELD_NUMBER: _ClassVar[int]
    level: int
    limit_posts: int
    def __init__(self, level: _Optional[int] = ..., limit_posts: _Optional[int] = ...) -> None: ...

class Tick(_message.Message):
    __slots__ = ("number",)
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    number: int
    def __init__(self, number: _Optional[int] = ...) -> None: ...
