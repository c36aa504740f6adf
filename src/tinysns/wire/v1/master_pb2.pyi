from tinysns.wire.v1 import problem_pb2 as _problem_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Role(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FOLLOWER: _ClassVar[Role]
    PRE_CANDIDATE: _ClassVar[Role]
    CANDIDATE: _ClassVar[Role]
    LEADER: _ClassVar[Role]

class Part(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    NONE: _ClassVar[Part]
    LEARNER: _ClassVar[Part]
    VOTER: _ClassVar[Part]
FOLLOWER: Role
PRE_CANDIDATE: Role
CANDIDATE: Role
LEADER: Role
NONE: Part
LEARNER: Part
VOTER: Part

class FetchStateRequest(_message.Message):
    __slots__ = ("cluster_id", "at_least_index", "copy_id", "offset_bytes")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    COPY_ID_FIELD_NUMBER: _ClassVar[int]
    OFFSET_BYTES_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    at_least_index: int
    copy_id: str
    offset_bytes: int
    def __init__(self, cluster_id: _Optional[str] = ..., at_least_index: _Optional[int] = ..., copy_id: _Optional[str] = ..., offset_bytes: _Optional[int] = ...) -> None: ...

class StateChunk(_message.Message):
    __slots__ = ("applied_index", "size_bytes", "data", "copy_id", "offset_bytes", "sources")
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    COPY_ID_FIELD_NUMBER: _ClassVar[int]
    OFFSET_BYTES_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    applied_index: int
    size_bytes: int
    data: bytes
    copy_id: str
    offset_bytes: int
    sources: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, applied_index: _Optional[int] = ..., size_bytes: _Optional[int] = ..., data: _Optional[bytes] = ..., copy_id: _Optional[str] = ..., offset_bytes: _Optional[int] = ..., sources: _Optional[_Iterable[int]] = ...) -> None: ...

class StatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class MasterStatus(_message.Message):
    __slots__ = ("name", "address", "node", "cluster_id", "incarnation", "pid", "serving", "problem", "role", "leader", "leader_address", "term", "first_index", "last_index", "commit_index", "applied_index", "users", "posts_delivered", "open_streams", "local_reads", "forwarded_writes", "local_writes", "snapshots_installed", "free_bytes", "resident_bytes", "release", "started_unix_ns", "free_inodes", "fsyncs", "turns", "wakes", "pending_writes", "fsync_usual_ms", "log_bytes", "voters", "learners", "router_problems", "short_of_space", "retention_posts", "reader", "listed", "next_node", "level", "release_level", "aside", "cause", "router_causes", "link_cause", "load_cause", "data_cause", "compared_seconds_ago", "has_checksums", "checksum_cause", "recent_repairs", "repair_cause")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    SERVING_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    FIRST_INDEX_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    COMMIT_INDEX_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    POSTS_DELIVERED_FIELD_NUMBER: _ClassVar[int]
    OPEN_STREAMS_FIELD_NUMBER: _ClassVar[int]
    LOCAL_READS_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_WRITES_FIELD_NUMBER: _ClassVar[int]
    LOCAL_WRITES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOTS_INSTALLED_FIELD_NUMBER: _ClassVar[int]
    FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    RESIDENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    STARTED_UNIX_NS_FIELD_NUMBER: _ClassVar[int]
    FREE_INODES_FIELD_NUMBER: _ClassVar[int]
    FSYNCS_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    WAKES_FIELD_NUMBER: _ClassVar[int]
    PENDING_WRITES_FIELD_NUMBER: _ClassVar[int]
    FSYNC_USUAL_MS_FIELD_NUMBER: _ClassVar[int]
    LOG_BYTES_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    LEARNERS_FIELD_NUMBER: _ClassVar[int]
    ROUTER_PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    SHORT_OF_SPACE_FIELD_NUMBER: _ClassVar[int]
    RETENTION_POSTS_FIELD_NUMBER: _ClassVar[int]
    READER_FIELD_NUMBER: _ClassVar[int]
    LISTED_FIELD_NUMBER: _ClassVar[int]
    NEXT_NODE_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    RELEASE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    ASIDE_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    ROUTER_CAUSES_FIELD_NUMBER: _ClassVar[int]
    LINK_CAUSE_FIELD_NUMBER: _ClassVar[int]
    LOAD_CAUSE_FIELD_NUMBER: _ClassVar[int]
    DATA_CAUSE_FIELD_NUMBER: _ClassVar[int]
    COMPARED_SECONDS_AGO_FIELD_NUMBER: _ClassVar[int]
    HAS_CHECKSUMS_FIELD_NUMBER: _ClassVar[int]
    CHECKSUM_CAUSE_FIELD_NUMBER: _ClassVar[int]
    RECENT_REPAIRS_FIELD_NUMBER: _ClassVar[int]
    REPAIR_CAUSE_FIELD_NUMBER: _ClassVar[int]
    name: str
    address: str
    node: int
    cluster_id: str
    incarnation: int
    pid: int
    serving: bool
    problem: str
    role: Role
    leader: int
    leader_address: str
    term: int
    first_index: int
    last_index: int
    commit_index: int
    applied_index: int
    users: int
    posts_delivered: int
    open_streams: int
    local_reads: int
    forwarded_writes: int
    local_writes: int
    snapshots_installed: int
    free_bytes: int
    resident_bytes: int
    release: str
    started_unix_ns: int
    free_inodes: int
    fsyncs: int
    turns: int
    wakes: int
    pending_writes: int
    fsync_usual_ms: float
    log_bytes: int
    voters: _containers.RepeatedScalarFieldContainer[int]
    learners: _containers.RepeatedScalarFieldContainer[int]
    router_problems: _containers.RepeatedScalarFieldContainer[str]
    short_of_space: bool
    retention_posts: int
    reader: bool
    listed: _containers.RepeatedCompositeFieldContainer[ListedMember]
    next_node: int
    level: int
    release_level: int
    aside: bool
    cause: _problem_pb2.Problem
    router_causes: _containers.RepeatedCompositeFieldContainer[_problem_pb2.Problem]
    link_cause: _problem_pb2.Problem
    load_cause: _problem_pb2.Problem
    data_cause: _problem_pb2.Problem
    compared_seconds_ago: float
    has_checksums: bool
    checksum_cause: _problem_pb2.Problem
    recent_repairs: int
    repair_cause: _problem_pb2.Problem
    def __init__(self, name: _Optional[str] = ..., address: _Optional[str] = ..., node: _Optional[int] = ..., cluster_id: _Optional[str] = ..., incarnation: _Optional[int] = ..., pid: _Optional[int] = ..., serving: _Optional[bool] = ..., problem: _Optional[str] = ..., role: _Optional[_Union[Role, str]] = ..., leader: _Optional[int] = ..., leader_address: _Optional[str] = ..., term: _Optional[int] = ..., first_index: _Optional[int] = ..., last_index: _Optional[int] = ..., commit_index: _Optional[int] = ..., applied_index: _Optional[int] = ..., users: _Optional[int] = ..., posts_delivered: _Optional[int] = ..., open_streams: _Optional[int] = ..., local_reads: _Optional[int] = ..., forwarded_writes: _Optional[int] = ..., local_writes: _Optional[int] = ..., snapshots_installed: _Optional[int] = ..., free_bytes: _Optional[int] = ..., resident_bytes: _Optional[int] = ..., release: _Optional[str] = ..., started_unix_ns: _Optional[int] = ..., free_inodes: _Optional[int] = ..., fsyncs: _Optional[int] = ..., turns: _Optional[int] = ..., wakes: _Optional[int] = ..., pending_writes: _Optional[int] = ..., fsync_usual_ms: _Optional[float] = ..., log_bytes: _Optional[int] = ..., voters: _Optional[_Iterable[int]] = ..., learners: _Optional[_Iterable[int]] = ..., router_problems: _Optional[_Iterable[str]] = ..., short_of_space: _Optional[bool] = ..., retention_posts: _Optional[int] = ..., reader: _Optional[bool] = ..., listed: _Optional[_Iterable[_Union[ListedMember, _Mapping]]] = ..., next_node: _Optional[int] = ..., level: _Optional[int] = ..., release_level: _Optional[int] = ..., aside: _Optional[bool] = ..., cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ..., router_causes: _Optional[_Iterable[_Union[_problem_pb2.Problem, _Mapping]]] = ..., link_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ..., load_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ..., data_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ..., compared_seconds_ago: _Optional[float] = ..., has_checksums: _Optional[bool] = ..., checksum_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ..., recent_repairs: _Optional[int] = ..., repair_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ...) -> None: ...

class ListedMember(_message.Message):
    __slots__ = ("name", "node", "reader")
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    READER_FIELD_NUMBER: _ClassVar[int]
    name: str
    node: int
    reader: bool
    def __init__(self, name: _Optional[str] = ..., node: _Optional[int] = ..., reader: _Optional[bool] = ...) -> None: ...

class DigestRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StateDigest(_message.Message):
    __slots__ = ("applied_index", "sha256")
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    applied_index: int
    sha256: str
    def __init__(self, applied_index: _Optional[int] = ..., sha256: _Optional[str] = ...) -> None: ...

class SliceRequest(_message.Message):
    __slots__ = ("cluster_id", "index", "cursor", "rows")
    class CursorEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    index: int
    cursor: _containers.ScalarMap[str, str]
    rows: int
    def __init__(self, cluster_id: _Optional[str] = ..., index: _Optional[int] = ..., cursor: _Optional[_Mapping[str, str]] = ..., rows: _Optional[int] = ...) -> None: ...

class SliceDigests(_message.Message):
    __slots__ = ("node", "applied_index", "is_read", "digests", "is_too_slow", "cpu_seconds", "differs", "utilization", "sources")
    class DigestsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: PartDigest
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[PartDigest, _Mapping]] = ...) -> None: ...
    NODE_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    IS_READ_FIELD_NUMBER: _ClassVar[int]
    DIGESTS_FIELD_NUMBER: _ClassVar[int]
    IS_TOO_SLOW_FIELD_NUMBER: _ClassVar[int]
    CPU_SECONDS_FIELD_NUMBER: _ClassVar[int]
    DIFFERS_FIELD_NUMBER: _ClassVar[int]
    UTILIZATION_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    node: int
    applied_index: int
    is_read: bool
    digests: _containers.MessageMap[str, PartDigest]
    is_too_slow: bool
    cpu_seconds: float
    differs: bool
    utilization: float
    sources: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, node: _Optional[int] = ..., applied_index: _Optional[int] = ..., is_read: _Optional[bool] = ..., digests: _Optional[_Mapping[str, PartDigest]] = ..., is_too_slow: _Optional[bool] = ..., cpu_seconds: _Optional[float] = ..., differs: _Optional[bool] = ..., utilization: _Optional[float] = ..., sources: _Optional[_Iterable[int]] = ...) -> None: ...

class PartDigest(_message.Message):
    __slots__ = ("sha256", "last_key")
    SHA256_FIELD_NUMBER: _ClassVar[int]
    LAST_KEY_FIELD_NUMBER: _ClassVar[int]
    sha256: bytes
    last_key: str
    def __init__(self, sha256: _Optional[bytes] = ..., last_key: _Optional[str] = ...) -> None: ...

class SliceReport(_message.Message):
    __slots__ = ("cluster_id", "index", "cursor", "next_cursor", "compared", "wrong", "disputed", "sides", "is_undecided")
    class CursorEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class NextCursorEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class WrongEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: str
        def __init__(self, key: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    COMPARED_FIELD_NUMBER: _ClassVar[int]
    WRONG_FIELD_NUMBER: _ClassVar[int]
    DISPUTED_FIELD_NUMBER: _ClassVar[int]
    SIDES_FIELD_NUMBER: _ClassVar[int]
    IS_UNDECIDED_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    index: int
    cursor: _containers.ScalarMap[str, str]
    next_cursor: _containers.ScalarMap[str, str]
    compared: _containers.RepeatedScalarFieldContainer[int]
    wrong: _containers.ScalarMap[int, str]
    disputed: str
    sides: _containers.RepeatedCompositeFieldContainer[Side]
    is_undecided: bool
    def __init__(self, cluster_id: _Optional[str] = ..., index: _Optional[int] = ..., cursor: _Optional[_Mapping[str, str]] = ..., next_cursor: _Optional[_Mapping[str, str]] = ..., compared: _Optional[_Iterable[int]] = ..., wrong: _Optional[_Mapping[int, str]] = ..., disputed: _Optional[str] = ..., sides: _Optional[_Iterable[_Union[Side, _Mapping]]] = ..., is_undecided: _Optional[bool] = ...) -> None: ...

class Side(_message.Message):
    __slots__ = ("names",)
    class NamesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: str
        def __init__(self, key: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...
    NAMES_FIELD_NUMBER: _ClassVar[int]
    names: _containers.ScalarMap[int, str]
    def __init__(self, names: _Optional[_Mapping[int, str]] = ...) -> None: ...

class SliceReportReply(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class TransferLeadershipRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class TransferLeadershipReply(_message.Message):
    __slots__ = ("leader", "term")
    LEADER_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    leader: int
    term: int
    def __init__(self, leader: _Optional[int] = ..., term: _Optional[int] = ...) -> None: ...

class ChangeMemberRequest(_message.Message):
    __slots__ = ("node", "part")
    NODE_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    node: int
    part: Part
    def __init__(self, node: _Optional[int] = ..., part: _Optional[_Union[Part, str]] = ...) -> None: ...

class ChangeMemberReply(_message.Message):
    __slots__ = ("voters", "learners")
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    LEARNERS_FIELD_NUMBER: _ClassVar[int]
    voters: _containers.RepeatedScalarFieldContainer[int]
    learners: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, voters: _Optional[_Iterable[int]] = ..., learners: _Optional[_Iterable[int]] = ...) -> None: ...

class RaiseLevelRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RaiseLevelReply(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class LogRequest(_message.Message):
    __slots__ = ("after_index",)
    AFTER_INDEX_FIELD_NUMBER: _ClassVar[int]
    after_index: int
    def __init__(self, after_index: _Optional[int] = ...) -> None: ...

class LogPage(_message.Message):
    __slots__ = ("entries", "last_index")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[EntrySummary]
    last_index: int
    def __init__(self, entries: _Optional[_Iterable[_Union[EntrySummary, _Mapping]]] = ..., last_index: _Optional[int] = ...) -> None: ...

class EntrySummary(_message.Message):
    __slots__ = ("index", "term", "committed", "kind", "more_writes", "write_hash", "text_hash")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    MORE_WRITES_FIELD_NUMBER: _ClassVar[int]
    WRITE_HASH_FIELD_NUMBER: _ClassVar[int]
    TEXT_HASH_FIELD_NUMBER: _ClassVar[int]
    index: int
    term: int
    committed: bool
    kind: str
    more_writes: int
    write_hash: int
    text_hash: int
    def __init__(self, index: _Optional[int] = ..., term: _Optional[int] = ..., committed: _Optional[bool] = ..., kind: _Optional[str] = ..., more_writes: _Optional[int] = ..., write_hash: _Optional[int] = ..., text_hash: _Optional[int] = ...) -> None: ...
