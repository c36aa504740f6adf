"""The table of course interfaces. To add one, add its proto file, its texts (texts.py) and a row in `interfaces`."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from types import ModuleType
from typing import Protocol, cast

from tinysns.course.texts import EDITION2026, FALL2023, MESSENGER, SPRING2019, UNFOLLOW, Dialect
from tinysns.domain.writes import Follow, Login, Unfollow, Write
from tinysns.rpc.raw import parse_replacing
from tinysns.wire.csce438 import sns_pb2 as csce438
from tinysns.wire.csce662 import sns_pb2 as csce662
from tinysns.wire.csce_dsc import sns_pb2 as csce_dsc
from tinysns.wire.hw2 import messenger_pb2 as hw2
from tinysns.wire.hw4 import messenger_pb2 as hw4


class ShownPost(Protocol):
    """The fields of a post that messages contain."""

    @property
    def author(self) -> str: ...

    @property
    def text(self) -> str: ...

    @property
    def time_unix_ns(self) -> int: ...


@dataclass(frozen=True, slots=True, eq=False)
class Interface:
    """One course interface. Its messages Request, Reply, ListReply and Message have the wire format of csce438."""

    proto: ModuleType
    """the generated module, with one service"""
    texts: Dialect
    login: str = "Login"
    follow: str = "Follow"
    unfollow: str = "UnFollow"
    other_unfollows: Mapping[str, Dialect] = field(default_factory=dict)
    """more names of the unfollow method, each with its own reply texts"""
    timeline: str = "Timeline"
    reads: tuple[str, ...] = ("List",)
    """unary methods that a master answers from its state"""
    ignored: tuple[str, ...] = ()
    """unary methods that get an empty reply at once, even without a leader"""
    lists_following: bool = False
    """List returns the users that the caller follows, instead of the caller's followers"""
    line_end: str = ""
    """ends each post in the state, but is not part of the messages of this interface"""

    @property
    def service(self) -> str:
        """The full name of the gRPC service."""
        (service,) = self.proto.DESCRIPTOR.services_by_name.values()
        return str(service.full_name)

    @property
    def writes(self) -> Mapping[str, tuple[Callable[[str, str], Write], Dialect]]:
        """The unary methods that write. Each has a function from user and target to the write, and its reply texts."""
        return {
            self.login: (lambda user, _: Login(user), self.texts),
            self.follow: (Follow, self.texts),
            self.unfollow: (Unfollow, self.texts),
            **{name: (Unfollow, texts) for name, texts in self.other_unfollows.items()},
        }

    def parse_request(self, raw: bytes) -> csce438.Request:
        return cast(csce438.Request, parse_replacing(self.proto.Request, raw))

    def parse_message(self, raw: bytes) -> csce438.Message:
        return cast(csce438.Message, parse_replacing(self.proto.Message, raw))

    def message_of(self, post: ShownPost) -> bytes:
        """Return the post as a serialised message."""
        message = csce438.Message(username=post.author, msg=post.text.removesuffix(self.line_end))
        message.timestamp.FromNanoseconds(post.time_unix_ns)
        return message.SerializeToString()


def interfaces(dialect: Dialect) -> Sequence[Interface]:
    """Return all course interfaces, with the texts of `dialect`. With the default one, each has those of its year."""

    def texts(own: Dialect) -> Dialect:
        return own if dialect is SPRING2019 else dialect

    chat = partial(Interface, follow="Join", unfollow="Leave", timeline="Chat", lists_following=True, line_end="\n")
    return (
        chat(hw2, texts(MESSENGER)),
        chat(hw4, texts(MESSENGER)),
        Interface(csce438, dialect, other_unfollows={"Unfollow": UNFOLLOW}, reads=("List", "GetFollowerInfo", "Ping")),
        Interface(csce662, texts(FALL2023)),
        Interface(csce_dsc, texts(EDITION2026), login="Connect", ignored=("Heartbeat",)),
    )
