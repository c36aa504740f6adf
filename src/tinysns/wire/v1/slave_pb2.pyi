from tinysns.wire.v1 import problem_pb2 as _problem_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Heartbeat(_message.Message):
    __slots__ = ("pid", "incarnation", "serving", "problem", "stuck_seconds", "cause")
    PID_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    SERVING_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    STUCK_SECONDS_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    pid: int
    incarnation: int
    serving: bool
    problem: str
    stuck_seconds: float
    cause: _problem_pb2.Problem
    def __init__(self, pid: _Optional[int] = ..., incarnation: _Optional[int] = ..., serving: _Optional[bool] = ..., problem: _Optional[str] = ..., stuck_seconds: _Optional[float] = ..., cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ...) -> None: ...

class SlaveStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SlaveStatus(_message.Message):
    __slots__ = ("name", "pid", "state", "master_pid", "master_incarnation", "adopted", "restarts", "last_exit", "next_start_in_seconds", "started_unix_ns", "release", "master_problem", "master_cause", "backup_router_cause")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    MASTER_PID_FIELD_NUMBER: _ClassVar[int]
    MASTER_INCARNATION_FIELD_NUMBER: _ClassVar[int]
    ADOPTED_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    LAST_EXIT_FIELD_NUMBER: _ClassVar[int]
    NEXT_START_IN_SECONDS_FIELD_NUMBER: _ClassVar[int]
    STARTED_UNIX_NS_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    MASTER_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    MASTER_CAUSE_FIELD_NUMBER: _ClassVar[int]
    BACKUP_ROUTER_CAUSE_FIELD_NUMBER: _ClassVar[int]
    name: str
    pid: int
    state: str
    master_pid: int
    master_incarnation: int
    adopted: bool
    restarts: int
    last_exit: str
    next_start_in_seconds: float
    started_unix_ns: int
    release: str
    master_problem: str
    master_cause: _problem_pb2.Problem
    backup_router_cause: _problem_pb2.Problem
    def __init__(self, name: _Optional[str] = ..., pid: _Optional[int] = ..., state: _Optional[str] = ..., master_pid: _Optional[int] = ..., master_incarnation: _Optional[int] = ..., adopted: _Optional[bool] = ..., restarts: _Optional[int] = ..., last_exit: _Optional[str] = ..., next_start_in_seconds: _Optional[float] = ..., started_unix_ns: _Optional[int] = ..., release: _Optional[str] = ..., master_problem: _Optional[str] = ..., master_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ..., backup_router_cause: _Optional[_Union[_problem_pb2.Problem, _Mapping]] = ...) -> None: ...

class DiaryRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Diary(_message.Message):
    __slots__ = ("entries",)
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[DiaryEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[DiaryEntry, _Mapping]]] = ...) -> None: ...

class DiaryEntry(_message.Message):
    __slots__ = ("at", "kind", "pid", "level", "text", "leader", "term")
    AT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    at: float
    kind: str
    pid: int
    level: str
    text: str
    leader: str
    term: int
    def __init__(self, at: _Optional[float] = ..., kind: _Optional[str] = ..., pid: _Optional[int] = ..., level: _Optional[str] = ..., text: _Optional[str] = ..., leader: _Optional[str] = ..., term: _Optional[int] = ...) -> None: ...

class CallBackRequest(_message.Message):
    __slots__ = ("addresses",)
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class CallBackReply(_message.Message):
    __slots__ = ("closed",)
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    closed: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, closed: _Optional[_Iterable[str]] = ...) -> None: ...
