"""The differences between the course interfaces: names of methods, messages and reply texts."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol, TypeAlias

from google.protobuf.message import Message

from tinysns.course.texts import FALL2023, MESSENGER, UNFOLLOW, Dialect
from tinysns.domain.writes import Follow, Login, Unfollow, Write
from tinysns.wire.csce438 import sns_pb2
from tinysns.wire.csce662 import sns_pb2 as sns662_pb2
from tinysns.wire.hw2 import messenger_pb2
from tinysns.wire.hw4 import messenger_pb2 as messenger4_pb2

# Messages with the same name have the same wire format.
Request: TypeAlias = sns_pb2.Request | sns662_pb2.Request | messenger_pb2.Request | messenger4_pb2.Request
Reply: TypeAlias = sns_pb2.Reply | sns662_pb2.Reply | messenger_pb2.Reply | messenger4_pb2.Reply
PostMessage: TypeAlias = sns_pb2.Message | sns662_pb2.Message | messenger_pb2.Message | messenger4_pb2.Message


class Post(Protocol):
    """The fields of a post that messages contain."""

    @property
    def author(self) -> str: ...

    @property
    def text(self) -> str: ...

    @property
    def time_unix_ns(self) -> int: ...


class Lists(Protocol):
    """The sorted names for a reply to List. `followers` includes the user, `following` does not."""

    @property
    def followers(self) -> Sequence[str]: ...

    @property
    def following(self) -> Sequence[str]: ...


@dataclass(frozen=True, slots=True, eq=False)
class Interface:
    """One course interface. The methods Login and List have the same names in all of them."""

    service: str
    """full name of the gRPC service"""
    follow: str
    unfollows: Mapping[str, Dialect]
    """names of the unfollow method, each with its reply texts"""
    timeline: str
    reads: tuple[str, ...]
    """names of the unary methods that only read"""
    request: type[Request]
    reply: type[Reply]
    message: type[PostMessage]
    listed: Callable[[str, Lists], Sequence[str]]
    """selects the names for a reply to List, from a user and the user's lists"""
    list_reply: Callable[[Sequence[str]], Message]
    """makes a reply to List from these names, without all users: those are field 1 in each interface"""
    line_end: str
    """ends each post in the state, but is not part of the messages of this interface"""
    texts: Dialect
    """reply texts of all methods except `unfollows`"""

    @property
    def writes(self) -> Mapping[str, tuple[Callable[[str, str], Write], Dialect]]:
        """The unary methods that write. Each has a function from user and target to the write, and its reply texts."""
        unfollows = {name: (Unfollow, texts) for name, texts in self.unfollows.items()}
        return {"Login": (lambda user, _: Login(user), self.texts), self.follow: (Follow, self.texts), **unfollows}

    def message_of(self, post: Post) -> bytes:
        """Return the post as a serialised message."""
        message = self.message(username=post.author, msg=post.text.removesuffix(self.line_end))
        message.timestamp.FromNanoseconds(post.time_unix_ns)
        return message.SerializeToString()


def sns_service(texts: Dialect) -> Interface:
    """Return csce438.SNSService. Its messages include the newline that the user typed at the end of a post."""
    return Interface(
        service=sns_pb2.DESCRIPTOR.services_by_name["SNSService"].full_name,
        follow="Follow",
        unfollows={"UnFollow": texts, "Unfollow": UNFOLLOW},
        timeline="Timeline",
        reads=("List", "GetFollowerInfo", "Ping"),
        request=sns_pb2.Request,
        reply=sns_pb2.Reply,
        message=sns_pb2.Message,
        listed=lambda _, lists: lists.followers,
        list_reply=lambda names: sns_pb2.ListReply(followers=names),
        line_end="",
        texts=texts,
    )


CSCE662 = replace(
    sns_service(FALL2023),
    service=sns662_pb2.DESCRIPTOR.services_by_name["SNSService"].full_name,
    unfollows={"UnFollow": FALL2023},
    reads=("List",),
    request=sns662_pb2.Request,
    reply=sns662_pb2.Reply,
    message=sns662_pb2.Message,
    list_reply=lambda names: sns662_pb2.ListReply(followers=names),
)
"""csce662.SNSService: csce438.SNSService under the other number of the course. Its clients expect the 2023 texts."""

MESSENGER_SERVER = Interface(
    service=messenger_pb2.DESCRIPTOR.services_by_name["MessengerServer"].full_name,
    follow="Join",
    unfollows={"Leave": MESSENGER},
    timeline="Chat",
    reads=("List",),
    request=messenger_pb2.Request,
    reply=messenger_pb2.Reply,
    message=messenger_pb2.Message,
    listed=lambda user, lists: sorted((*lists.following, user)),
    list_reply=lambda names: messenger_pb2.ListReply(joined_rooms=names),
    line_end="\n",
    texts=MESSENGER,
)
"""hw2.MessengerServer. Its messages have no newline at the end of a post. An empty message is a valid post."""

HW4 = replace(
    MESSENGER_SERVER,
    service=messenger4_pb2.DESCRIPTOR.services_by_name["MessengerServer"].full_name,
    request=messenger4_pb2.Request,
    reply=messenger4_pb2.Reply,
    message=messenger4_pb2.Message,
    list_reply=lambda names: messenger4_pb2.ListReply(joined_rooms=names),
)
"""hw4.MessengerServer: hw2.MessengerServer in another protobuf package."""


def interfaces(texts: Dialect) -> tuple[Interface, ...]:
    """Return all course interfaces. `texts`: the dialect of csce438.SNSService; the others have fixed texts."""
    return (sns_service(texts), CSCE662, MESSENGER_SERVER, HW4)
