"""Convert writes and posts between the values of domain/ and the messages of sns.proto.

The client library and the masters both need this, and neither imports the other. Fields are matched by their names.
"""

from collections.abc import Callable, Iterable
from typing import get_origin, get_type_hints

from google.protobuf.message import Message

from tinysns.domain.names import Refused
from tinysns.domain.posts import PostRow, StoredPost
from tinysns.domain.writes import KINDS, Command, Write, check_write
from tinysns.wire.v1 import sns_pb2


def reader_of(kind: type[Write]) -> Callable[[Message], Write]:
    """Return a function that takes a write of this kind from any message with its fields, without validation."""
    fields = [(name, get_origin(hint) is tuple) for name, hint in get_type_hints(kind).items()]
    create: Callable[..., Write] = kind

    def read(message: Message) -> Write:
        values = []
        for name, is_repeated in fields:
            value = getattr(message, name)
            values.append(tuple(value[:]) if is_repeated else value)  # an iterator over the field is slower
        return create(*values)

    return read


_READERS = {row.field: reader_of(kind) for kind, row in KINDS.items()}


def command_to_wire(command: Command) -> sns_pb2.Command:
    message = sns_pb2.Command(
        session=command.session,
        number=command.number,
        since=command.since,
        proof=command.proof,
        keep_posts=command.keep_posts,
        by_operator=command.by_operator,
    )
    if command.key_session:
        message.keyed.session = command.key_session
        _set_write(message.keyed, command.write)
    else:
        _set_write(message, command.write)
    return message


def _set_write(message: sns_pb2.Command, write: Write) -> None:
    inner = getattr(message, KINDS[type(write)].field)
    for name in write.__match_args__:
        if isinstance(value := getattr(write, name), tuple):
            getattr(inner, name).extend(value)
        else:
            setattr(inner, name, value)


def command_from_wire(message: sns_pb2.Command) -> Command:
    """Convert and validate a command. Raise Refused if it must not enter the log."""
    if message.session == 0:
        raise Refused("a write needs a session: a random number that is not 0")
    if message.number == 0:
        raise Refused("a write needs a number: 1, 2, 3 and so on within its session")
    command = read_command(message)
    if command is None:
        raise Refused(f"the command holds no write; set one of {', '.join(_READERS)}")
    check_write(command.write)
    return command._replace(keep_posts=0) if command.keep_posts else command


def read_command(message: sns_pb2.Command) -> Command | None:
    """Convert a command without validation. Return None if this version does not know its kind of write."""
    key_session = 0
    write = write_from_wire(message)
    if write is None:
        key_session = message.keyed.session
        write = write_from_wire(message.keyed)
        if write is None or not key_session:
            return None
    values = (
        message.session,
        message.number,
        write,
        message.since,
        message.proof,
        message.keep_posts,
        message.by_operator,
        key_session,
    )
    return tuple.__new__(Command, values)  # twice as fast as a call


def write_from_wire(message: sns_pb2.Command) -> Write | None:
    """Convert a write without validation. Return None for a kind of write that this version does not know."""
    field = message.WhichOneof("write") or ""
    return read(getattr(message, field)) if (read := _READERS.get(field)) else None


def serialised_with_posts(message: sns_pb2.Posts | sns_pb2.PostPage, posts: Iterable[PostRow]) -> bytes:
    """Add the posts to the message, and return it serialised."""
    add, names = message.posts.add, StoredPost._fields
    for post in posts:
        added = add()
        for name, value in zip(names, post):  # noqa: B905  # with a keyword, zip would cost a tenth of each page
            setattr(added, name, value)
    return message.SerializeToString()
