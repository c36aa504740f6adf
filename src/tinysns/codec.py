"""Convert writes between the `Command` of domain/writes.py and the one of sns.proto.

The client library and the masters' storage both need this, and neither imports the other.
"""

from tinysns.domain.names import Refused
from tinysns.domain.writes import Command, Deletion, Follow, Login, Post, Register, Unfollow, Write, check_write
from tinysns.wire.v1 import sns_pb2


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
    match write:
        case Post(author, texts):
            message.post.author = author
            message.post.texts.extend(texts)
        case Login(user):
            message.login.user = user
        case Follow(user, target):
            message.follow.user, message.follow.target = user, target
        case Unfollow(user, target):
            message.unfollow.user, message.unfollow.target = user, target
        case Register(user, token_sha256):
            message.register.user, message.register.token_sha256 = user, token_sha256
        case Deletion(author, position):
            message.deletion.author, message.deletion.position = author, position


def command_from_wire(message: sns_pb2.Command) -> Command:
    """Convert and validate a command. Raise Refused if it must not enter the log."""
    if message.session == 0:
        raise Refused("a write needs a session: a random number that is not 0")
    if message.number == 0:
        raise Refused("a write needs a number: 1, 2, 3 and so on within its session")
    command = read_command(message)
    if command is None:
        raise Refused("the command holds no write; it must be a login, follow, unfollow, post, register or deletion")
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
    return Command(
        message.session,
        message.number,
        write,
        message.since,
        message.proof,
        message.keep_posts,
        message.by_operator,
        key_session,
    )


def write_from_wire(message: sns_pb2.Command) -> Write | None:
    """Convert a write without validation. Return None for a kind of write that this version does not know."""
    match message.WhichOneof("write"):
        case "post":
            post = message.post
            return Post(post.author, tuple(post.texts[:]))  # an iterator over the field is slower
        case "login":
            return Login(message.login.user)
        case "follow":
            return Follow(message.follow.user, message.follow.target)
        case "unfollow":
            return Unfollow(message.unfollow.user, message.unfollow.target)
        case "register":
            return Register(message.register.user, message.register.token_sha256)
        case "deletion":
            return Deletion(message.deletion.author, message.deletion.position)
        case _:
            return None
