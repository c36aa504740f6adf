"""Encode the commands in the log, and decode its entries.

The native member packs encoded commands into entries, and adds the leader's time to each entry (log.proto). Entries of
release 0.1.0 hold their commands in another field.

Every member skips the same commands and entries that it cannot decode, so bad data cannot stop the cluster. An earlier
release skips more. So a new item or rule needs a new level (domain/levels.py), and is used only at that level.

FORMAT (native/node/src/link/greeting.rs) and SCHEMA_VERSION (schema.py) are for changes that need a full stop.
Members with different values do not connect, and a deploy does not replace them one by one
(plugins/plugin_utils/preflight/hosts.py). Raise both to the same number, above the newest level.
"""

from dataclasses import asdict, dataclass
from typing import NamedTuple

from google.protobuf.message import DecodeError

from tinysns.codec import command_to_wire, read_command
from tinysns.domain import levels
from tinysns.domain.writes import Command, Deletion
from tinysns.storage.retention import Expiry
from tinysns.storage.ticks import Tick
from tinysns.wire.v1 import log_pb2, retention_pb2, sns_pb2


@dataclass(frozen=True, slots=True)
class LevelRise:
    """A higher level of the cluster. retention.proto describes the fields."""

    level: int
    limit_posts: int


Item = Expiry | Deletion | LevelRise | Tick
"""A log item that is no command. It has no session, because a second one does no harm.

Only releases up to 0.9.0 have written a Deletion in this form.
"""

_MESSAGES = {Expiry: retention_pb2.Expiry, LevelRise: retention_pb2.LevelRise, Tick: retention_pb2.Tick}


class Decoded(NamedTuple):
    """A decoded log entry."""

    time_unix_ns: int  # the leader's clock
    commands: list[Command]  # not validated
    unreadable: int = 0  # the number of skipped commands; 1 if the whole entry was skipped
    items: tuple[Item, ...] = ()  # they take effect after the commands


def encode_command(command: Command) -> bytes:
    return command_to_wire(command).SerializeToString()


def encode_item(item: Expiry | LevelRise | Tick) -> bytes:
    encoded: bytes = _MESSAGES[type(item)](**asdict(item)).SerializeToString()
    return encoded


def decode_entry(data: bytes) -> Decoded:
    """Decode a log entry. Skip commands that cannot be decoded, and count them in `unreadable`. Never raise."""
    try:
        entry = log_pb2.Entry.FromString(data)
    except DecodeError:
        return Decoded(0, [], unreadable=1)
    # An iterator over a field is slower than a slice.
    read = [*map(read_command, entry.commands[:]), *[_parse(item.command) for item in entry.items[:]]]
    commands = [item for item in read if isinstance(item, Command)]
    items = tuple(item for item in read if isinstance(item, Item)) if len(commands) < len(read) else ()
    return Decoded(entry.time_unix_ns, commands, len(read) - len(commands) - len(items), items)


def _parse(data: bytes) -> Command | Item | None:
    try:
        command = read_command(sns_pb2.Command.FromString(data))
        return command or _read_expiry(data) or _read_deletion(data) or _read_rise(data) or _read_tick(data)
    except DecodeError:
        return None


def _read_deletion(data: bytes) -> Deletion | None:
    message = retention_pb2.Deletion.FromString(data)
    return Deletion(message.author, message.position) if message.position else None


def _read_rise(data: bytes) -> LevelRise | None:
    message = retention_pb2.LevelRise.FromString(data)
    is_known = levels.ONE_LIMIT <= message.level <= levels.NEWEST
    return LevelRise(message.level, message.limit_posts) if is_known else None


def _read_tick(data: bytes) -> Tick | None:
    number = retention_pb2.Tick.FromString(data).number
    return Tick(number) if number else None


def _read_expiry(data: bytes) -> Expiry | None:
    message = retention_pb2.Expiry.FromString(data)
    if not message.keep_posts:
        return None
    return Expiry(message.keep_posts, message.gone_position, message.mark_position)
