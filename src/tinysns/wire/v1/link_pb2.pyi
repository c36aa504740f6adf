from tinysns.wire.v1 import log_pb2 as _log_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LinkStage(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LINK_STAGE_LINE: _ClassVar[LinkStage]
    LINK_STAGE_LOG: _ClassVar[LinkStage]
    LINK_STAGE_STATE: _ClassVar[LinkStage]
LINK_STAGE_LINE: LinkStage
LINK_STAGE_LOG: LinkStage
LINK_STAGE_STATE: LinkStage

class LinkFrame(_message.Message):
    __slots__ = ("hello", "raft", "forward", "log_end", "pulse")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    RAFT_FIELD_NUMBER: _ClassVar[int]
    FORWARD_FIELD_NUMBER: _ClassVar[int]
    LOG_END_FIELD_NUMBER: _ClassVar[int]
    PULSE_FIELD_NUMBER: _ClassVar[int]
    hello: LinkHello
    raft: bytes
    forward: LinkForward
    log_end: LinkLogEnd
    pulse: LinkPulse
    def __init__(self, hello: _Optional[_Union[LinkHello, _Mapping]] = ..., raft: _Optional[bytes] = ..., forward: _Optional[_Union[LinkForward, _Mapping]] = ..., log_end: _Optional[_Union[LinkLogEnd, _Mapping]] = ..., pulse: _Optional[_Union[LinkPulse, _Mapping]] = ...) -> None: ...

class LinkHello(_message.Message):
    __slots__ = ("cluster_id", "node", "incarnation", "format", "purpose", "listen", "life", "to", "heard", "start")
    class Purpose(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        LINK: _ClassVar[LinkHello.Purpose]
        LIFELINE: _ClassVar[LinkHello.Purpose]
    LINK: LinkHello.Purpose
    LIFELINE: LinkHello.Purpose
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    PURPOSE_FIELD_NUMBER: _ClassVar[int]
    LISTEN_FIELD_NUMBER: _ClassVar[int]
    LIFE_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    HEARD_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    node: int
    incarnation: int
    format: int
    purpose: LinkHello.Purpose
    listen: str
    life: int
    to: int
    heard: int
    start: LinkDiskPosition
    def __init__(self, cluster_id: _Optional[str] = ..., node: _Optional[int] = ..., incarnation: _Optional[int] = ..., format: _Optional[int] = ..., purpose: _Optional[_Union[LinkHello.Purpose, str]] = ..., listen: _Optional[str] = ..., life: _Optional[int] = ..., to: _Optional[int] = ..., heard: _Optional[int] = ..., start: _Optional[_Union[LinkDiskPosition, _Mapping]] = ...) -> None: ...

class LinkDiskPosition(_message.Message):
    __slots__ = ("term", "index")
    TERM_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    term: int
    index: int
    def __init__(self, term: _Optional[int] = ..., index: _Optional[int] = ...) -> None: ...

class LinkForward(_message.Message):
    __slots__ = ("term", "items")
    TERM_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    term: int
    items: _containers.RepeatedCompositeFieldContainer[_log_pb2.Item]
    def __init__(self, term: _Optional[int] = ..., items: _Optional[_Iterable[_Union[_log_pb2.Item, _Mapping]]] = ...) -> None: ...

class LinkLogEnd(_message.Message):
    __slots__ = ("lost_leader", "lost_term", "last_term", "last_index")
    LOST_LEADER_FIELD_NUMBER: _ClassVar[int]
    LOST_TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    lost_leader: int
    lost_term: int
    last_term: int
    last_index: int
    def __init__(self, lost_leader: _Optional[int] = ..., lost_term: _Optional[int] = ..., last_term: _Optional[int] = ..., last_index: _Optional[int] = ...) -> None: ...

class LinkPulse(_message.Message):
    __slots__ = ("probe", "lag")
    PROBE_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    probe: LinkProbe
    lag: LinkLag
    def __init__(self, probe: _Optional[_Union[LinkProbe, _Mapping]] = ..., lag: _Optional[_Union[LinkLag, _Mapping]] = ...) -> None: ...

class LinkProbe(_message.Message):
    __slots__ = ("sent_at_us", "commit", "aside")
    SENT_AT_US_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    ASIDE_FIELD_NUMBER: _ClassVar[int]
    sent_at_us: int
    commit: int
    aside: _containers.RepeatedCompositeFieldContainer[LinkAside]
    def __init__(self, sent_at_us: _Optional[int] = ..., commit: _Optional[int] = ..., aside: _Optional[_Iterable[_Union[LinkAside, _Mapping]]] = ...) -> None: ...

class LinkAside(_message.Message):
    __slots__ = ("node", "stage")
    NODE_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    node: int
    stage: LinkStage
    def __init__(self, node: _Optional[int] = ..., stage: _Optional[_Union[LinkStage, str]] = ...) -> None: ...

class LinkLag(_message.Message):
    __slots__ = ("sent_at_us", "lag_us", "stage")
    SENT_AT_US_FIELD_NUMBER: _ClassVar[int]
    LAG_US_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    sent_at_us: int
    lag_us: int
    stage: LinkStage
    def __init__(self, sent_at_us: _Optional[int] = ..., lag_us: _Optional[int] = ..., stage: _Optional[_Union[LinkStage, str]] = ...) -> None: ...
