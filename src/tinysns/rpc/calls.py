"""The client's gRPC calls with their types, which the generated stubs lack."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from google.protobuf.message import Message
from grpc.aio import Channel, StreamStreamMultiCallable, UnaryStreamMultiCallable, UnaryUnaryMultiCallable

from tinysns.wire.v1 import master_pb2, router_pb2, slave_pb2, sns_pb2

Q = TypeVar("Q", bound=Message)
A = TypeVar("A", bound=Message)

SHORTEST_READ = sns_pb2.UsersRequest(limit=1)
"""The library's health check of a master. It waits for no other reads."""
OVERLOAD_REPORT = ("tinysns-overload", "1")
"""In the metadata of a health check: reads keep queueing in the client (client/_links/read_limit.py)."""


def _unary(name: str, request: type[Q], reply: type[A]) -> Callable[[Channel], UnaryUnaryMultiCallable[Q, A]]:
    return lambda channel: channel.unary_unary(f"/tinysns.v1.{name}", request.SerializeToString, reply.FromString)


def _stream(name: str, request: type[Q], reply: type[A]) -> Callable[[Channel], UnaryStreamMultiCallable[Q, A]]:
    return lambda channel: channel.unary_stream(f"/tinysns.v1.{name}", request.SerializeToString, reply.FromString)


def _duplex(name: str, request: type[Q], reply: type[A]) -> Callable[[Channel], StreamStreamMultiCallable[Q, A]]:
    return lambda channel: channel.stream_stream(f"/tinysns.v1.{name}", request.SerializeToString, reply.FromString)


write = _duplex("Sns/Write", sns_pb2.Command, sns_pb2.Answers)
writes = _duplex("Sns/Writes", sns_pb2.Commands, sns_pb2.Answers)
timeline = _stream("Sns/Timeline", sns_pb2.TimelineRequest, sns_pb2.Posts)
timelines = _duplex("Sns/Timelines", sns_pb2.TimelineOrder, sns_pb2.TimelineNews)
post_page = _unary("Sns/GetPosts", sns_pb2.PostsRequest, sns_pb2.PostPage)
user_page = _unary("Sns/GetUsers", sns_pb2.UsersRequest, sns_pb2.UserPage)
list_users = _unary("Sns/List", sns_pb2.ListRequest, sns_pb2.ListReply)
verify_token = _unary("Sns/VerifyToken", sns_pb2.VerifyTokenRequest, sns_pb2.VerifyTokenReply)
delete_post = _unary("Sns/DeletePost", sns_pb2.DeletePostRequest, sns_pb2.DeletePostReply)
has_timeline = _unary("Sns/HasTimeline", sns_pb2.HasTimelineRequest, sns_pb2.HasTimelineReply)
route = _unary("Router/GetRoute", router_pb2.RouteRequest, router_pb2.Route)
watch_route = _stream("Router/Watch", router_pb2.RouteRequest, router_pb2.Route)
known_masters = _unary("Router/GetMasters", router_pb2.MastersRequest, router_pb2.Masters)
master_status = _unary("Master/GetStatus", master_pb2.StatusRequest, master_pb2.MasterStatus)
master_digest = _unary("Master/GetDigest", master_pb2.DigestRequest, master_pb2.StateDigest)
master_log = _unary("Master/GetLog", master_pb2.LogRequest, master_pb2.LogPage)
transfer_leadership = _unary(
    "Master/TransferLeadership", master_pb2.TransferLeadershipRequest, master_pb2.TransferLeadershipReply
)
change_member = _unary("Master/ChangeMember", master_pb2.ChangeMemberRequest, master_pb2.ChangeMemberReply)
raise_level = _unary("Master/RaiseLevel", master_pb2.RaiseLevelRequest, master_pb2.RaiseLevelReply)
slave_status = _unary("Slave/GetStatus", slave_pb2.SlaveStatusRequest, slave_pb2.SlaveStatus)
slave_recent_log = _unary("Slave/GetDiary", slave_pb2.DiaryRequest, slave_pb2.Diary)
call_back = _unary("Slave/CallBack", slave_pb2.CallBackRequest, slave_pb2.CallBackReply)


def health(channel: Channel) -> UnaryUnaryMultiCallable[bytes, bytes]:
    """Ask for the health of the whole server. Replies are not parsed, because any reply shows that it is alive."""
    return channel.unary_unary("/grpc.health.v1.Health/Check")
