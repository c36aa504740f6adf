"""The client's gRPC calls with their types, which the generated stubs lack."""

from __future__ import annotations

from google.protobuf.message import Message
from grpc.aio import Channel, StreamStreamMultiCallable, UnaryStreamMultiCallable, UnaryUnaryMultiCallable

from tinysns.wire.v1.master_pb2 import (
    ChangeMemberReply,
    ChangeMemberRequest,
    DigestRequest,
    MasterStatus,
    StateDigest,
    StatusRequest,
    TransferLeadershipReply,
    TransferLeadershipRequest,
)
from tinysns.wire.v1.router_pb2 import Masters, MastersRequest, Route, RouteRequest
from tinysns.wire.v1.slave_pb2 import Diary, DiaryRequest, SlaveStatus, SlaveStatusRequest
from tinysns.wire.v1.sns_pb2 import (
    Answers,
    Command,
    ListReply,
    ListRequest,
    Posts,
    TimelineNews,
    TimelineOrder,
    TimelineRequest,
)


def _serialize(message: Message) -> bytes:
    return message.SerializeToString()


def write(channel: Channel) -> StreamStreamMultiCallable[Command, Answers]:
    return channel.stream_stream("/tinysns.v1.Sns/Write", _serialize, Answers.FromString)


def timeline(channel: Channel) -> UnaryStreamMultiCallable[TimelineRequest, Posts]:
    return channel.unary_stream("/tinysns.v1.Sns/Timeline", _serialize, Posts.FromString)


def timelines(channel: Channel) -> StreamStreamMultiCallable[TimelineOrder, TimelineNews]:
    return channel.stream_stream("/tinysns.v1.Sns/Timelines", _serialize, TimelineNews.FromString)


def list_users(channel: Channel) -> UnaryUnaryMultiCallable[ListRequest, ListReply]:
    return channel.unary_unary("/tinysns.v1.Sns/List", _serialize, ListReply.FromString)


def route(channel: Channel) -> UnaryUnaryMultiCallable[RouteRequest, Route]:
    return channel.unary_unary("/tinysns.v1.Router/GetRoute", _serialize, Route.FromString)


def watch_route(channel: Channel) -> UnaryStreamMultiCallable[RouteRequest, Route]:
    return channel.unary_stream("/tinysns.v1.Router/Watch", _serialize, Route.FromString)


def known_masters(channel: Channel) -> UnaryUnaryMultiCallable[MastersRequest, Masters]:
    return channel.unary_unary("/tinysns.v1.Router/GetMasters", _serialize, Masters.FromString)


def master_status(channel: Channel) -> UnaryUnaryMultiCallable[StatusRequest, MasterStatus]:
    return channel.unary_unary("/tinysns.v1.Master/GetStatus", _serialize, MasterStatus.FromString)


def master_digest(channel: Channel) -> UnaryUnaryMultiCallable[DigestRequest, StateDigest]:
    return channel.unary_unary("/tinysns.v1.Master/GetDigest", _serialize, StateDigest.FromString)


def transfer_leadership(
    channel: Channel,
) -> UnaryUnaryMultiCallable[TransferLeadershipRequest, TransferLeadershipReply]:
    return channel.unary_unary("/tinysns.v1.Master/TransferLeadership", _serialize, TransferLeadershipReply.FromString)


def change_member(channel: Channel) -> UnaryUnaryMultiCallable[ChangeMemberRequest, ChangeMemberReply]:
    return channel.unary_unary("/tinysns.v1.Master/ChangeMember", _serialize, ChangeMemberReply.FromString)


def slave_status(channel: Channel) -> UnaryUnaryMultiCallable[SlaveStatusRequest, SlaveStatus]:
    return channel.unary_unary("/tinysns.v1.Slave/GetStatus", _serialize, SlaveStatus.FromString)


def slave_diary(channel: Channel) -> UnaryUnaryMultiCallable[DiaryRequest, Diary]:
    return channel.unary_unary("/tinysns.v1.Slave/GetDiary", _serialize, Diary.FromString)


def health(channel: Channel) -> UnaryUnaryMultiCallable[bytes, bytes]:
    """Ask for the health of the whole server. Replies are not parsed, because any reply shows that it is alive."""
    return channel.unary_unary("/grpc.health.v1.Health/Check")
