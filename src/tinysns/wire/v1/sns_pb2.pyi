from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_UNSPECIFIED: _ClassVar[Outcome]
    DONE: _ClassVar[Outcome]
    WELCOME_BACK: _ClassVar[Outcome]
    UNKNOWN_USER: _ClassVar[Outcome]
    ALREADY_FOLLOWING: _ClassVar[Outcome]
    NOT_FOLLOWING: _ClassVar[Outcome]
    INVALID_TARGET: _ClassVar[Outcome]
    GAP: _ClassVar[Outcome]
    SESSION_EXPIRED: _ClassVar[Outcome]
    INVALID: _ClassVar[Outcome]
    DENIED: _ClassVar[Outcome]
    NO_SPACE: _ClassVar[Outcome]
    NO_SUCH_POST: _ClassVar[Outcome]
OUTCOME_UNSPECIFIED: Outcome
DONE: Outcome
WELCOME_BACK: Outcome
UNKNOWN_USER: Outcome
ALREADY_FOLLOWING: Outcome
NOT_FOLLOWING: Outcome
INVALID_TARGET: Outcome
GAP: Outcome
SESSION_EXPIRED: Outcome
INVALID: Outcome
DENIED: Outcome
NO_SPACE: Outcome
NO_SUCH_POST: Outcome

class LoginRequest(_message.Message):
    __slots__ = ("user", "key")
    USER_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    user: str
    key: str
    def __init__(self, user: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class LoginReply(_message.Message):
    __slots__ = ("is_new",)
    IS_NEW_FIELD_NUMBER: _ClassVar[int]
    is_new: bool
    def __init__(self, is_new: _Optional[bool] = ...) -> None: ...

class SignUpRequest(_message.Message):
    __slots__ = ("user", "token_sha256", "key")
    USER_FIELD_NUMBER: _ClassVar[int]
    TOKEN_SHA256_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    user: str
    token_sha256: bytes
    key: str
    def __init__(self, user: _Optional[str] = ..., token_sha256: _Optional[bytes] = ..., key: _Optional[str] = ...) -> None: ...

class SignUpReply(_message.Message):
    __slots__ = ("is_protected",)
    IS_PROTECTED_FIELD_NUMBER: _ClassVar[int]
    is_protected: bool
    def __init__(self, is_protected: _Optional[bool] = ...) -> None: ...

class VerifyTokenRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class VerifyTokenReply(_message.Message):
    __slots__ = ("is_protected",)
    IS_PROTECTED_FIELD_NUMBER: _ClassVar[int]
    is_protected: bool
    def __init__(self, is_protected: _Optional[bool] = ...) -> None: ...

class RegisterRequest(_message.Message):
    __slots__ = ("user", "token_sha256", "key", "revoke")
    USER_FIELD_NUMBER: _ClassVar[int]
    TOKEN_SHA256_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REVOKE_FIELD_NUMBER: _ClassVar[int]
    user: str
    token_sha256: bytes
    key: str
    revoke: bool
    def __init__(self, user: _Optional[str] = ..., token_sha256: _Optional[bytes] = ..., key: _Optional[str] = ..., revoke: _Optional[bool] = ...) -> None: ...

class RegisterReply(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class FollowRequest(_message.Message):
    __slots__ = ("user", "target", "key")
    USER_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    user: str
    target: str
    key: str
    def __init__(self, user: _Optional[str] = ..., target: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class FollowReply(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: int
    def __init__(self, position: _Optional[int] = ...) -> None: ...

class UnfollowRequest(_message.Message):
    __slots__ = ("user", "target", "key")
    USER_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    user: str
    target: str
    key: str
    def __init__(self, user: _Optional[str] = ..., target: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class UnfollowReply(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: int
    def __init__(self, position: _Optional[int] = ...) -> None: ...

class CreatePostRequest(_message.Message):
    __slots__ = ("author", "texts", "key")
    AUTHOR_FIELD_NUMBER: _ClassVar[int]
    TEXTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    author: str
    texts: _containers.RepeatedScalarFieldContainer[str]
    key: str
    def __init__(self, author: _Optional[str] = ..., texts: _Optional[_Iterable[str]] = ..., key: _Optional[str] = ...) -> None: ...

class CreatePostReply(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: int
    def __init__(self, position: _Optional[int] = ...) -> None: ...

class Command(_message.Message):
    __slots__ = ("session", "number", "login", "follow", "unfollow", "post", "register", "deletion", "sign_up", "keyed", "since", "proof", "keep_posts", "by_operator")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    LOGIN_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    UNFOLLOW_FIELD_NUMBER: _ClassVar[int]
    POST_FIELD_NUMBER: _ClassVar[int]
    REGISTER_FIELD_NUMBER: _ClassVar[int]
    DELETION_FIELD_NUMBER: _ClassVar[int]
    SIGN_UP_FIELD_NUMBER: _ClassVar[int]
    KEYED_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    PROOF_FIELD_NUMBER: _ClassVar[int]
    KEEP_POSTS_FIELD_NUMBER: _ClassVar[int]
    BY_OPERATOR_FIELD_NUMBER: _ClassVar[int]
    session: int
    number: int
    login: Login
    follow: Follow
    unfollow: Unfollow
    post: Post
    register: Register
    deletion: DeletePostRequest
    sign_up: SignUpRequest
    keyed: Command
    since: int
    proof: bytes
    keep_posts: int
    by_operator: bool
    def __init__(self, session: _Optional[int] = ..., number: _Optional[int] = ..., login: _Optional[_Union[Login, _Mapping]] = ..., follow: _Optional[_Union[Follow, _Mapping]] = ..., unfollow: _Optional[_Union[Unfollow, _Mapping]] = ..., post: _Optional[_Union[Post, _Mapping]] = ..., register: _Optional[_Union[Register, _Mapping]] = ..., deletion: _Optional[_Union[DeletePostRequest, _Mapping]] = ..., sign_up: _Optional[_Union[SignUpRequest, _Mapping]] = ..., keyed: _Optional[_Union[Command, _Mapping]] = ..., since: _Optional[int] = ..., proof: _Optional[bytes] = ..., keep_posts: _Optional[int] = ..., by_operator: _Optional[bool] = ...) -> None: ...

class Commands(_message.Message):
    __slots__ = ("commands", "with_tokens", "tokens")
    COMMANDS_FIELD_NUMBER: _ClassVar[int]
    WITH_TOKENS_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    commands: _containers.RepeatedCompositeFieldContainer[Command]
    with_tokens: _containers.RepeatedCompositeFieldContainer[Command]
    tokens: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, commands: _Optional[_Iterable[_Union[Command, _Mapping]]] = ..., with_tokens: _Optional[_Iterable[_Union[Command, _Mapping]]] = ..., tokens: _Optional[_Iterable[str]] = ...) -> None: ...

class Login(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class Follow(_message.Message):
    __slots__ = ("user", "target")
    USER_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    user: str
    target: str
    def __init__(self, user: _Optional[str] = ..., target: _Optional[str] = ...) -> None: ...

class Unfollow(_message.Message):
    __slots__ = ("user", "target")
    USER_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    user: str
    target: str
    def __init__(self, user: _Optional[str] = ..., target: _Optional[str] = ...) -> None: ...

class Post(_message.Message):
    __slots__ = ("author", "texts")
    AUTHOR_FIELD_NUMBER: _ClassVar[int]
    TEXTS_FIELD_NUMBER: _ClassVar[int]
    author: str
    texts: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, author: _Optional[str] = ..., texts: _Optional[_Iterable[str]] = ...) -> None: ...

class Register(_message.Message):
    __slots__ = ("user", "token_sha256", "revoke")
    USER_FIELD_NUMBER: _ClassVar[int]
    TOKEN_SHA256_FIELD_NUMBER: _ClassVar[int]
    REVOKE_FIELD_NUMBER: _ClassVar[int]
    user: str
    token_sha256: bytes
    revoke: bool
    def __init__(self, user: _Optional[str] = ..., token_sha256: _Optional[bytes] = ..., revoke: _Optional[bool] = ...) -> None: ...

class Answer(_message.Message):
    __slots__ = ("number", "outcome", "position", "expected", "detail", "level")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    number: int
    outcome: Outcome
    position: int
    expected: int
    detail: str
    level: int
    def __init__(self, number: _Optional[int] = ..., outcome: _Optional[_Union[Outcome, str]] = ..., position: _Optional[int] = ..., expected: _Optional[int] = ..., detail: _Optional[str] = ..., level: _Optional[int] = ...) -> None: ...

class Answers(_message.Message):
    __slots__ = ("answers",)
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    answers: _containers.RepeatedCompositeFieldContainer[Answer]
    def __init__(self, answers: _Optional[_Iterable[_Union[Answer, _Mapping]]] = ...) -> None: ...

class TimelineRequest(_message.Message):
    __slots__ = ("user", "after_position", "heartbeat_ms", "until_now", "newest", "backlog", "quiet", "token", "deletions", "deletions_cursor", "open_within_ms")
    USER_FIELD_NUMBER: _ClassVar[int]
    AFTER_POSITION_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_NOW_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIELD_NUMBER: _ClassVar[int]
    BACKLOG_FIELD_NUMBER: _ClassVar[int]
    QUIET_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    DELETIONS_FIELD_NUMBER: _ClassVar[int]
    DELETIONS_CURSOR_FIELD_NUMBER: _ClassVar[int]
    OPEN_WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    user: str
    after_position: int
    heartbeat_ms: int
    until_now: bool
    newest: int
    backlog: bool
    quiet: bool
    token: str
    deletions: bool
    deletions_cursor: int
    open_within_ms: int
    def __init__(self, user: _Optional[str] = ..., after_position: _Optional[int] = ..., heartbeat_ms: _Optional[int] = ..., until_now: _Optional[bool] = ..., newest: _Optional[int] = ..., backlog: _Optional[bool] = ..., quiet: _Optional[bool] = ..., token: _Optional[str] = ..., deletions: _Optional[bool] = ..., deletions_cursor: _Optional[int] = ..., open_within_ms: _Optional[int] = ...) -> None: ...

class TimelinePost(_message.Message):
    __slots__ = ("position", "author", "text", "time_unix_ns")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    AUTHOR_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TIME_UNIX_NS_FIELD_NUMBER: _ClassVar[int]
    position: int
    author: str
    text: str
    time_unix_ns: int
    def __init__(self, position: _Optional[int] = ..., author: _Optional[str] = ..., text: _Optional[str] = ..., time_unix_ns: _Optional[int] = ...) -> None: ...

class Posts(_message.Message):
    __slots__ = ("posts", "cursor", "caught_up", "end_position", "deleted", "deletions_cursor")
    POSTS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    CAUGHT_UP_FIELD_NUMBER: _ClassVar[int]
    END_POSITION_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    DELETIONS_CURSOR_FIELD_NUMBER: _ClassVar[int]
    posts: _containers.RepeatedCompositeFieldContainer[TimelinePost]
    cursor: int
    caught_up: bool
    end_position: int
    deleted: _containers.RepeatedCompositeFieldContainer[TimelinePost]
    deletions_cursor: int
    def __init__(self, posts: _Optional[_Iterable[_Union[TimelinePost, _Mapping]]] = ..., cursor: _Optional[int] = ..., caught_up: _Optional[bool] = ..., end_position: _Optional[int] = ..., deleted: _Optional[_Iterable[_Union[TimelinePost, _Mapping]]] = ..., deletions_cursor: _Optional[int] = ...) -> None: ...

class TimelineOrder(_message.Message):
    __slots__ = ("timeline", "open", "heartbeats", "is_counted_elsewhere", "shared_messages", "more")
    TIMELINE_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    IS_COUNTED_ELSEWHERE_FIELD_NUMBER: _ClassVar[int]
    SHARED_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    timeline: int
    open: bytes
    heartbeats: bool
    is_counted_elsewhere: bool
    shared_messages: bool
    more: _containers.RepeatedCompositeFieldContainer[TimelineOrder]
    def __init__(self, timeline: _Optional[int] = ..., open: _Optional[bytes] = ..., heartbeats: _Optional[bool] = ..., is_counted_elsewhere: _Optional[bool] = ..., shared_messages: _Optional[bool] = ..., more: _Optional[_Iterable[_Union[TimelineOrder, _Mapping]]] = ...) -> None: ...

class TimelineNews(_message.Message):
    __slots__ = ("timeline", "posts", "end", "heartbeat_ms", "more", "max_more_orders")
    TIMELINE_FIELD_NUMBER: _ClassVar[int]
    POSTS_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    MAX_MORE_ORDERS_FIELD_NUMBER: _ClassVar[int]
    timeline: int
    posts: bytes
    end: TimelineEnd
    heartbeat_ms: int
    more: _containers.RepeatedCompositeFieldContainer[TimelineNews]
    max_more_orders: int
    def __init__(self, timeline: _Optional[int] = ..., posts: _Optional[bytes] = ..., end: _Optional[_Union[TimelineEnd, _Mapping]] = ..., heartbeat_ms: _Optional[int] = ..., more: _Optional[_Iterable[_Union[TimelineNews, _Mapping]]] = ..., max_more_orders: _Optional[int] = ...) -> None: ...

class TimelineEnd(_message.Message):
    __slots__ = ("code", "sentence", "status")
    CODE_FIELD_NUMBER: _ClassVar[int]
    SENTENCE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    code: int
    sentence: str
    status: bytes
    def __init__(self, code: _Optional[int] = ..., sentence: _Optional[str] = ..., status: _Optional[bytes] = ...) -> None: ...

class PostsRequest(_message.Message):
    __slots__ = ("timeline_of", "author", "cursor", "limit", "forwards")
    TIMELINE_OF_FIELD_NUMBER: _ClassVar[int]
    AUTHOR_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    FORWARDS_FIELD_NUMBER: _ClassVar[int]
    timeline_of: str
    author: str
    cursor: int
    limit: int
    forwards: bool
    def __init__(self, timeline_of: _Optional[str] = ..., author: _Optional[str] = ..., cursor: _Optional[int] = ..., limit: _Optional[int] = ..., forwards: _Optional[bool] = ...) -> None: ...

class PostPage(_message.Message):
    __slots__ = ("posts", "more", "timeline_cursor")
    POSTS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    TIMELINE_CURSOR_FIELD_NUMBER: _ClassVar[int]
    posts: _containers.RepeatedCompositeFieldContainer[TimelinePost]
    more: bool
    timeline_cursor: int
    def __init__(self, posts: _Optional[_Iterable[_Union[TimelinePost, _Mapping]]] = ..., more: _Optional[bool] = ..., timeline_cursor: _Optional[int] = ...) -> None: ...

class UsersRequest(_message.Message):
    __slots__ = ("followers_of", "followed_by", "cursor", "limit", "prefix", "count")
    FOLLOWERS_OF_FIELD_NUMBER: _ClassVar[int]
    FOLLOWED_BY_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    followers_of: str
    followed_by: str
    cursor: str
    limit: int
    prefix: str
    count: bool
    def __init__(self, followers_of: _Optional[str] = ..., followed_by: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ..., prefix: _Optional[str] = ..., count: _Optional[bool] = ...) -> None: ...

class UserPage(_message.Message):
    __slots__ = ("users", "more", "total")
    USERS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    more: bool
    total: int
    def __init__(self, users: _Optional[_Iterable[str]] = ..., more: _Optional[bool] = ..., total: _Optional[int] = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class ListReply(_message.Message):
    __slots__ = ("users", "followers", "following")
    USERS_FIELD_NUMBER: _ClassVar[int]
    FOLLOWERS_FIELD_NUMBER: _ClassVar[int]
    FOLLOWING_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    followers: _containers.RepeatedScalarFieldContainer[str]
    following: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, users: _Optional[_Iterable[str]] = ..., followers: _Optional[_Iterable[str]] = ..., following: _Optional[_Iterable[str]] = ...) -> None: ...

class DeletePostRequest(_message.Message):
    __slots__ = ("author", "position", "key")
    AUTHOR_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    author: str
    position: int
    key: str
    def __init__(self, author: _Optional[str] = ..., position: _Optional[int] = ..., key: _Optional[str] = ...) -> None: ...

class DeletePostReply(_message.Message):
    __slots__ = ("found",)
    FOUND_FIELD_NUMBER: _ClassVar[int]
    found: bool
    def __init__(self, found: _Optional[bool] = ...) -> None: ...

class HasTimelineRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class HasTimelineReply(_message.Message):
    __slots__ = ("is_open",)
    IS_OPEN_FIELD_NUMBER: _ClassVar[int]
    is_open: bool
    def __init__(self, is_open: _Optional[bool] = ...) -> None: ...
