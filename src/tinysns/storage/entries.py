"""Encode the commands in the log, and decode its entries.

The native member packs encoded commands into entries, and adds the leader's time to each entry (log.proto). Entries of
release 0.1.0 hold their commands in another field.

Every member skips the same commands and entries that it cannot decode, so bad data cannot stop the cluster. If you
extend what a command can express, raise FORMAT (native/node/src/link/greeting.rs) and SCHEMA_VERSION (schema.py) to the
same number. Members with different values do not connect, and do not open each other's state. A deployment uses the
number to decide whether it can replace masters one by one (plugins/plugin_utils/preflight/hosts.py).

Expiries and deletions need no new number: they enter the log only while all members know them (replication/survey.py).
"""

from dataclasses import asdict
from typing import NamedTuple

from google.protobuf.message import DecodeError

from tinysns.codec import command_to_wire, write_from_wire
from tinysns.domain.writes import Command, Deletion
from tinysns.storage.retention import Expiry
from tinysns.wire.v1 import log_pb2, retention_pb2, sns_pb2


class Decoded(NamedTuple):
    """A decoded log entry."""

    time_unix_ns: int  # the leader's clock
    commands: list[Command]  # not validated
    unreadable: int = 0  # the number of skipped commands; 1 if the whole entry was skipped
    removals: tuple[Expiry | Deletion, ...] = ()  # they take effect after the commands


def encode_command(command: Command) -> bytes:
    return command_to_wire(command).SerializeToString()


def encode_expiry(expiry: Expiry) -> bytes:
    return retention_pb2.Expiry(**asdict(expiry)).SerializeToString()


def encode_deletion(deletion: Deletion) -> bytes:
    return retention_pb2.Deletion(**asdict(deletion)).SerializeToString()


def decode_entry(data: bytes) -> Decoded:
    """Decode a log entry. Skip commands that cannot be decoded, and count them in `unreadable`. Never raise."""
    try:
        entry = log_pb2.Entry.FromString(data)
    except DecodeError:
        return Decoded(0, [], unreadable=1)
    read = [*map(_read, entry.commands), *(_parse(item.command) for item in entry.items)]
    commands = [item for item in read if isinstance(item, Command)]
    removals = tuple(item for item in read if isinstance(item, Expiry | Deletion)) if len(commands) < len(read) else ()
    return Decoded(entry.time_unix_ns, commands, len(read) - len(commands) - len(removals), removals)


def _parse(data: bytes) -> Command | Expiry | Deletion | None:
    try:
        return _read(sns_pb2.Command.FromString(data)) or _read_expiry(data) or _read_deletion(data)
    except DecodeError:
        return None


def _read_deletion(data: bytes) -> Deletion | None:
    message = retention_pb2.Deletion.FromString(data)
    return Deletion(message.author, message.position) if message.position else None


def _read_expiry(data: bytes) -> Expiry | None:
    message = retention_pb2.Expiry.FromString(data)
    if not message.keep_posts:
        return None
    return Expiry(message.keep_posts, message.gone_position, message.mark_position)


def _read(message: sns_pb2.Command) -> Command | None:
    write = write_from_wire(message)
    if write is None:
        return None
    return Command(message.session, message.number, write, message.since, message.proof, message.keep_posts)
